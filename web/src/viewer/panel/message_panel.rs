//! The message inspector, which shows why a message was sent, what it contains and whether it was delivered.

use crate::format::{bytes, seconds};
use crate::protocol::MessageLine;
use crate::ui::{Button, ButtonKind, Empty, IconName, Panel, close, fact_list, message_ends};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::panel::inspector::carried_words;
use crate::viewer::panel::statistics_panel::bytes_note;
use rumormill_core::event::DropReason;
use yew::prelude::*;

pub fn message(view: &Viewer, on_drop: Option<Callback<()>>, on: &Callback<ViewAction>) -> Html {
    let close = close("Close", "message-close".into(), on.reform(|()| ViewAction::Message(None)));
    let Some(line) = view.selection.message_line.as_deref() else {
        return html! {
            <Panel key="message" title="Message" testid="message" actions={close} class="lab-node">
                <Empty title="Message unavailable">
                    if view.is_recording() {
                        { "The recording does not contain both ends of this message at this time." }
                    } else {
                        { "Only the latest 2,000 messages are retained. Step back, or select a newer one." }
                    }
                </Empty>
            </Panel>
        };
    };
    let flight = &line.flight;
    let is_in_transit =
        line.fate.is_none() && flight.sent_us + u64::from(flight.transit_us) > view.latest.now_us;
    let end = |node| Some((view.display_name(node), on.reform(move |()| ViewAction::Select(Some(node)))));
    let facts = vec![
        ("Sent", seconds(flight.sent_us)),
        ("Cause", line.cause.as_str().to_owned()),
        ("Status", fate(line, view.latest.now_us)),
        ("Size", bytes(line.bytes.into())),
    ];
    html! {
        <Panel key="message" title={format!("Message: {}", line.kind.as_str())} testid="message" actions={close} scrolls=true class="lab-node">
            <div class="stack">
                { message_ends("", [flight.from, flight.to].map(|node| end(node.into()))) }
                if let (true, Some(onclick)) = (is_in_transit, on_drop) {
                    <div class="buttons">
                        <Button label="Drop message" icon={IconName::Close} kind={ButtonKind::Danger} shortcut="x" testid="message-drop"
                            title="Discard the message before it arrives" {onclick} />
                    </div>
                }
                { fact_list("message-facts", facts) }
                { bytes_note() }
                <section aria-label="Contents">
                    <h3>{ "Contents" }</h3>
                    { carried_words(line, view.is_recording()) }
                </section>
            </div>
        </Panel>
    }
}

/// Describes a message's delivery status at `now_us`.
fn fate(line: &MessageLine, now_us: u64) -> String {
    let arrives_us = line.flight.sent_us + u64::from(line.flight.transit_us);
    match line.fate {
        Some(DropReason::Loss) => "lost: message loss".to_owned(),
        Some(DropReason::Cut) => "lost: partition".to_owned(),
        Some(DropReason::Gone) => "lost: link closed".to_owned(),
        Some(DropReason::Dropped) => "lost: dropped manually".to_owned(),
        None if arrives_us <= now_us => ["delivered at ", &seconds(arrives_us)].concat(),
        None => ["in flight, arrives at ", &seconds(arrives_us)].concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Flight;
    use rumormill_core::{Cause, MessageKind};

    #[test]
    fn delivery_status_is_described() {
        let flight =
            Flight { from: 0, to: 1, sent_us: 1_000, transit_us: 9_000, payload: true, lost: false, id: 3 };
        let kind = MessageKind::Rumor;
        let cause = Cause::Tree;
        let mut line = MessageLine {
            flight,
            kind,
            cause,
            number: 1,
            bytes: 9,
            carried_writes: Vec::new(),
            writes: 0,
            fate: None,
        };
        assert_eq!(fate(&line, 5_000), "in flight, arrives at 0.010 s");
        assert_eq!(fate(&line, 10_000), "delivered at 0.010 s");
        line.fate = Some(DropReason::Cut);
        assert_eq!(fate(&line, 10_000), "lost: partition");
    }
}

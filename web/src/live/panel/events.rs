//! The events panel: incidents and live events, with filtering, search, pause and message details. The events
//! themselves are stored in the model's feed.

use crate::format::{age, counted, group, listed, time_of_day, when};
use crate::live::component::Live;
use crate::live::model::feed::{Feed, LINES_MAX, Line, What};
use crate::live::model::message::Message;
use crate::live::model::state::View;
use crate::live::model::time::Turn;
use crate::live::model::words;
use crate::live::msg::Msg;
use crate::live::panel::message_panel::message;
use crate::ui::event_text::{self, Filter, FilterEdit, Topic};
use crate::ui::events::{EventList, SHOWN_MAX, row, switch};
use crate::ui::{Button, ButtonKind, IconName};
use rumormill_core::{Event, TraceEvent};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of lines read from the feed before duplicates are merged.
const FOLDED_MAX: usize = 400;

/// The event topics that Live offers. Faults and message losses are excluded, because only the simulator
/// records them.
const TOPICS: [Topic; 6] =
    [Topic::Change, Topic::Member, Topic::Limit, Topic::Link, Topic::Message, Topic::Round];

/// Returns the initial event filter. It includes link events, because in a real cluster a failed link is the
/// first sign of a fault.
pub(in crate::live) fn first_filter() -> Filter {
    let mut filter = Filter::default();
    filter.edit(FilterEdit::Toggle(Topic::Link));
    filter
}

impl Live {
    pub(in crate::live) fn events(&self, ctx: &Context<Self>, present: &View, back: Html) -> Html {
        let (link, model, from_all) = (ctx.link(), self.shown_model(), self.from_all);
        let view = model.view.borrow();
        let earlier = view.around.remembered.events.clone().unwrap_or_default();
        let lines = view.feed.newest(&earlier, &self.filter, FOLDED_MAX);
        let on_message = link.callback(Msg::Message);
        let rows = folded(&lines)
            .into_iter()
            .take(SHOWN_MAX)
            .map(|(line, count)| line_row(line, count, &on_message));
        let behind = self.events_behind(present);
        let (label, icon) =
            if behind.is_some() { ("Back to live", IconName::Play) } else { ("Pause", IconName::Pause) };
        let pause = html! {
            <Button {label} {icon} icon_only=true kind={ButtonKind::Quiet} pressed={behind.is_some()} shortcut="Space"
                testid="live-events-pause" onclick={link.callback(|()| Msg::Turn(Turn::PauseOrFollow))} />
        };
        let looked = present
            .around
            .message
            .as_ref()
            .map(|looked| message(looked, &link.callback(Msg::Select), on_message.reform(|()| None)));
        let title = Some("Also what happens at the other members, asked through this node every two seconds");
        let on_all = link.callback(move |_| Msg::FromAll(!from_all));
        let incidents = incidents(&view, &self.filter, model.now_ms());
        EventList {
            prefix: "live-",
            filter: &self.filter,
            on_filter: link.callback(Msg::Filter),
            topics: &TOPICS,
            scope: switch("All members".into(), title, "live-events-all".into(), from_all, on_all),
            actions: Html::from_iter([pause, back]),
            notes: Html::from_iter([looked.unwrap_or(incidents), warnings(&view, behind)]),
            rows: rows.collect(),
            empty: match view.around.remembered.events {
                Some(_) => None,
                None if behind.is_some() => {
                    Some(("Not known", "At this moment the page had not been told yet."))
                }
                None => Some(("Not told yet", "Events stand here the moment the node tells them.")),
            },
        }
        .html()
    }
}

/// Renders the reasons why the event list is incomplete: a pause, a flood of events, or dropped events.
fn warnings(view: &View, behind: Option<u64>) -> Html {
    let (feed, events) = (&view.feed, |count| counted(count as usize, "event", "events"));
    let flood = feed.pace.flood().filter(|_| view.is_current()).map(|count| {
        format!(
            "{} a second: the newest {} are kept, and few are drawn",
            events(count),
            group(LINES_MAX as u64)
        )
    });
    let dropped = (feed.dropped() > 0).then(|| events(feed.dropped()) + " dropped at source");
    let behind = behind.map(|behind| paused_words(feed, behind));
    [("live-events-behind", behind), ("live-events-flood", flood), ("live-events-dropped", dropped)]
        .into_iter()
        .filter_map(|(testid, words)| {
            Some(html! { <p class="events-note" data-testid={testid}>{ words? }</p> })
        })
        .collect()
}

/// Renders the incidents that nodes have recorded, one group per line.
fn incidents(view: &View, filter: &Filter, now_ms: u64) -> Html {
    let remembered = &view.around.remembered;
    let (Some(status), Some(witnesses)) = (&view.status, remembered.witnesses()) else {
        return Html::default();
    };
    // While disconnected, freeze the durations of ongoing incidents at the node's last update.
    let now_us = if view.is_current() { view.node_clock_us(now_ms) } else { view.told_at().0 };
    let all = &remembered.troubles;
    let lines = all.iter().zip(0..).filter_map(|(trouble, key)| {
        let (time, text) = (when(trouble.first().since_us, now_us), trouble.sentence(now_us));
        let kind = if trouble.is_open() { "ongoing" } else { "over" };
        filter.finds(&text).then(|| row(key, kind, time, text, None))
    });
    html! {
        <div class="live-incidents" tabindex="0" role="region" aria-label="Incidents" data-testid="live-incidents">
            if all.is_empty() {
                <p class="muted">{ format!("{} has seen no member or service fail since it started, {} ago.", status.node, age(status.uptime_ms)) }</p>
            } else {
                <ol>{ for lines }</ol>
                <p class="sub">{ format!("From the memory of {}.", listed(&witnesses)) }</p>
            }
        </div>
    }
}

fn paused_words(feed: &Feed, behind: u64) -> String {
    let newest = feed.lines().rev().find_map(|line| line.record());
    let at = newest.map(|record| format!(" at {}", time_of_day(record.at))).unwrap_or_default();
    format!("Paused{at}, {} behind", counted(behind as usize, "event", "events"))
}

/// Merges consecutive identical events from the same node, and returns the newest line of each run with its
/// count. Identical link failures are merged even if other events are between them.
fn folded(lines: &[Rc<Line>]) -> Vec<(&Rc<Line>, u32)> {
    let mut folded: Vec<(&Rc<Line>, u32)> = Vec::new();
    for line in lines {
        let repeats =
            line.record().is_some_and(|it| matches!(it.event, TraceEvent::Node(Event::LinkDown { .. })));
        let mut newer = folded.iter_mut().rev().take(if repeats { usize::MAX } else { 1 });
        match newer.find(|(newer, _)| says_the_same(newer, line)) {
            Some((_, count)) => *count += 1,
            None => folded.push((line, 1)),
        }
    }
    folded
}

fn says_the_same(one: &Line, other: &Line) -> bool {
    match (&one.what, &other.what) {
        (What::Record(one), What::Record(other)) => one.node == other.node && one.event == other.event,
        _ => false,
    }
}

fn line_row(line: &Line, count: u32, on_message: &Callback<Option<Message>>) -> Html {
    let text = words::line(line);
    let Some(record) = line.record() else { return row(line.number, "break", String::new(), text, None) };
    let text = if count > 1 { format!("{text} · {count} times") } else { text };
    let inspect = Message::of(record).map(|message| on_message.reform(move |_| Some(message.clone())));
    row(line.number, event_text::topic(&record.event).as_str(), time_of_day(record.at), text, inspect)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::event::{Event, TraceEvent};
    use rumormill_core::{Instant, TraceRecord};

    #[test]
    fn consecutive_identical_events_are_merged() {
        let record = |at, number| {
            let event = TraceEvent::Node(Event::Round { number });
            TraceRecord { at: Instant::from_micros(at), node: None, event }
        };
        let mut feed = Feed::default();
        feed.add(vec![record(1, 7), record(2, 7), record(3, 8), record(4, 7), record(5, 7), record(6, 7)], 0);
        let lines = feed.newest(&[], &Filter::showing(&TOPICS), FOLDED_MAX);
        let folded: Vec<_> = folded(&lines).into_iter().map(|(line, count)| (line.number, count)).collect();
        assert_eq!(folded, [(6, 3), (3, 1), (2, 2)]);
    }
}

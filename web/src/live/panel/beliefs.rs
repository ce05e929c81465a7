//! The membership matrix. It has a row for each queried member and a column for each known member, and a cell
//! shows the column member's status according to the row member. A sentence above it summarises
//! any disagreement.

use crate::format::{age, counted, listed};
use crate::live::model::around::{Belief, asked, unasked};
use crate::live::model::knowledge::Health;
use crate::live::model::state::View;
use crate::live::picture::legend::{health_mark, of_members};
use crate::live::session::Model;
use rumormill_core::ordered::{Map, Set};
use rumormill_core::{NodeId, Status};
use std::rc::Rc;
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct BeliefsProps {
    pub model: Model,
    /// The revision counters of the members and of the query results, which trigger re-rendering.
    pub revision: (u64, u64),
    /// The displayed time in milliseconds on the browser's clock, used to compute ages.
    pub now_ms: u64,
}

/// Maximum length of a horizontal column header, in characters. Longer names are rotated to keep the
/// columns narrow.
const NAME_FLAT_MAX: usize = 4;

/// Maximum number of columns. A larger matrix is unreadable.
const COLUMNS_MAX: usize = 48;

/// Maximum number of horizontal column headers that fit on a phone. With more columns, the headers
/// are rotated.
const COLUMNS_FLAT_MAX: usize = 8;

#[component]
pub(in crate::live) fn BeliefsMatrix(props: &BeliefsProps) -> Html {
    let view = props.model.view.borrow();
    let known = known(&view);
    let columns = &known[..known.len().min(COLUMNS_MAX)];
    let rows: Vec<&NodeId> = asked(view.members.values()).map(|member| &member.view.id).collect();
    let is_upright =
        columns.len() > COLUMNS_FLAT_MAX || columns.iter().any(|id| id.as_str().len() > NAME_FLAT_MAX);
    html! {
        <div class="beliefs-view">
            <p data-testid="live-beliefs-words">{ verdict(&view.around.beliefs, &rows, &known) }</p>
            <table class={classes!("table", "beliefs", is_upright.then_some("is-upright"))} data-testid="live-beliefs">
                <caption class="sr-only">{ "Who holds whom for what" }</caption>
                <thead><tr>
                    <td class="belief-corner"></td>
                    { for columns.iter().map(|id| html! {
                        <th scope="col" class="belief-head" title={id.to_string()}><span>{ id.as_str() }</span></th>
                    }) }
                </tr></thead>
                <tbody>{ for rows.iter().map(|id| row(id, &view, columns, props.now_ms)) }</tbody>
            </table>
            { legend(&view.around.beliefs, &rows) }
            <p class="field-hint">{ "Each row is what one member believes of the others." }</p>
            { for rows.iter().filter_map(|id| silence(id, view.around.beliefs.get(*id)?, props.now_ms)).map(|words| html! {
                <p class="field-hint belief-silence">{ words }</p>
            }) }
            if columns.len() < known.len() {
                <p class="field-hint">{ format!("{} more have no column.", known.len() - columns.len()) }</p>
            }
            if let Some(words) = unasked(&view) {
                <p class="field-hint">{ words }</p>
            }
        </div>
    }
}

/// Returns every member that the observed node or any queried member knows, sorted by name.
fn known(view: &View) -> Vec<NodeId> {
    let mut ids: Set<NodeId> = view.members.keys().cloned().collect();
    ids.extend(view.around.beliefs.values().flat_map(|belief| belief.of.keys().cloned()));
    ids.into_iter().collect()
}

fn row(id: &NodeId, view: &View, columns: &[NodeId], now_ms: u64) -> Html {
    let width = columns.len().to_string();
    // A member's list always contains the member itself, so an empty list means that it has never responded.
    let Some(belief) = view.around.beliefs.get(id).filter(|belief| !belief.of.is_empty()) else {
        return html! {
            <tr key={id.as_str()}>
                <th scope="row">{ id.as_str() }{ has(id, view) }</th>
                <td colspan={width} class="muted">{ "has not answered yet" }</td>
            </tr>
        };
    };
    let age = age(now_ms.saturating_sub(belief.at_ms));
    html! {
            <tr key={id.as_str()} data-testid="live-belief-row" data-member={id.to_string()}
                class={belief.error.is_some().then_some("is-old")}>
                <th scope="row" title={format!("said {age} ago")}>{ id.as_str() }{ has(id, view) }</th>
                { for columns.iter().map(|of| cell(belief.of.get(of).copied(), of)) }
            </tr>
    }
}

/// Renders whether a member has the tracked key, if there is one. It uses text, because the matrix's symbols
/// show member status.
fn has(id: &NodeId, view: &View) -> Html {
    let sought = view.around.sought.as_deref().zip(view.members.get(id));
    let has = sought.map(|(sought, member)| sought.has(view, member));
    html! {
        if let Some(has) = has {
            <span class="sub belief-has" title={has.words()} data-testid="live-has">{ has.words() }</span>
        }
    }
}

/// If the latest query to a member failed, describes the error and the age of the member's row.
fn silence(id: &NodeId, belief: &Belief, now_ms: u64) -> Option<String> {
    let why = sentence(belief.error.as_ref()?);
    if belief.of.is_empty() {
        return Some(format!("{id} has not answered. {why}"));
    }
    let age = age(now_ms.saturating_sub(belief.at_ms));
    Some(format!("{id} does not answer; its row is what it said {age} ago. {why}"))
}

/// Capitalises an error message and adds a final full stop if needed.
fn sentence(why: &str) -> String {
    let mut letters = why.chars();
    let first: String = letters.next().map(|letter| letter.to_ascii_uppercase().into()).unwrap_or_default();
    let end = if why.ends_with(['.', '?', '!']) { "" } else { "." };
    format!("{first}{}{end}", letters.as_str())
}

fn cell(status: Option<Status>, of: &NodeId) -> Html {
    let Some(status) = status else {
        return html! { <td class="belief" data-of={of.to_string()} data-status="unknown" title="does not know it">{ "·" }</td> };
    };
    html! {
        <td class="belief" data-of={of.to_string()} data-status={status.as_str()} title={status.as_str()}>
            { health_mark(Health::of(status, None)) }
        </td>
    }
}

/// Renders the legend for the statuses that appear in the matrix.
fn legend(beliefs: &Map<NodeId, Rc<Belief>>, rows: &[&NodeId]) -> Html {
    let held: Set<Health> = rows
        .iter()
        .filter_map(|id| beliefs.get(*id))
        .flat_map(|belief| belief.of.values().map(|status| Health::of(*status, None)))
        .collect();
    of_members(&|health| held.contains(&health), false, &[])
}

/// Summarises whether the responding members agree, which members they disagree about, and which members do
/// not respond. Lists from unresponsive members and from members without a row are stale, and are ignored.
fn verdict(beliefs: &Map<NodeId, Rc<Belief>>, rows: &[&NodeId], known: &[NodeId]) -> String {
    let told = || rows.iter().filter_map(|id| Some((id.as_str(), &**beliefs.get(*id)?)));
    let answers: Vec<&Belief> =
        told().map(|(_, belief)| belief).filter(|belief| belief.error.is_none()).collect();
    let silent: Vec<&str> = told().filter(|(_, belief)| belief.error.is_some()).map(|(id, _)| id).collect();
    if answers.is_empty() && silent.is_empty() {
        return "Asking each member what it believes of the others…".to_owned();
    }
    let disputed = known.iter().filter(|of| {
        let held: Set<_> = answers.iter().map(|belief| belief.of.get(*of)).collect();
        held.len() > 1
    });
    let disputed: Vec<&str> = disputed.map(NodeId::as_str).collect();
    let answering = counted(answers.len(), "member", "members");
    let answering = match (answers.len(), disputed.as_slice()) {
        (0, _) => String::new(),
        (1, _) => format!("{answering} answers."),
        (_, []) => format!("All {answering} that answer agree."),
        (_, some) => format!("{answering} answer; they do not agree about {}.", listed(some)),
    };
    let silent = match silent.as_slice() {
        [] => String::new(),
        [one] => format!("{one} does not answer."),
        some => format!("{} do not answer.", listed(some)),
    };
    format!("{answering} {silent}").trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;

    #[test]
    fn summary_reports_agreement_and_disagreement() {
        let belief = |of: &[(&str, Status)]| {
            let of = Rc::new(of.iter().map(|(name, status)| (id(name), *status)).collect());
            Rc::new(Belief { of, linked: Rc::default(), at_ms: 0, error: None })
        };
        let columns = [id("a"), id("b")];
        let names = [id("a"), id("b"), id("c"), id("d")];
        let rows: Vec<&NodeId> = names.iter().collect();
        let mut beliefs = Map::new();
        assert!(verdict(&beliefs, &rows, &columns).starts_with("Asking"));
        beliefs.insert(id("a"), belief(&[("a", Status::Alive), ("b", Status::Alive)]));
        assert_eq!(verdict(&beliefs, &rows, &columns), "1 member answers.");
        beliefs.insert(id("b"), belief(&[("a", Status::Alive), ("b", Status::Alive)]));
        assert_eq!(verdict(&beliefs, &rows, &columns), "All 2 members that answer agree.");
        beliefs.insert(id("c"), belief(&[("a", Status::Alive), ("b", Status::Down)]));
        assert_eq!(verdict(&beliefs, &rows, &columns), "3 members answer; they do not agree about b.");
        assert_eq!(
            verdict(&beliefs, &rows[..2], &columns),
            "All 2 members that answer agree.",
            "the list of a member that is no longer queried is ignored"
        );
        beliefs.insert(id("d"), belief(&[("b", Status::Alive)]));
        assert!(
            verdict(&beliefs, &rows, &columns).ends_with("about a and b."),
            "a member that is missing from one list counts as a disagreement"
        );
    }

    #[test]
    fn unresponsive_member_is_named_and_its_stale_list_is_ignored() {
        let belief = |status, error: Option<&str>| {
            let of = Rc::new(Map::from_iter([(id("b"), status)]));
            Rc::new(Belief { of, linked: Rc::default(), at_ms: 0, error: error.map(str::to_owned) })
        };
        let names = [id("a"), id("b"), id("c")];
        let rows: Vec<&NodeId> = names.iter().collect();
        let mut beliefs = Map::from_iter([
            (id("a"), belief(Status::Suspect, None)),
            (id("b"), belief(Status::Alive, Some("nobody listens there"))),
            (id("c"), belief(Status::Suspect, None)),
        ]);
        assert_eq!(verdict(&beliefs, &rows, &names), "All 2 members that answer agree. b does not answer.");
        beliefs.retain(|name, _| *name == id("b"));
        assert_eq!(verdict(&beliefs, &rows, &names), "b does not answer.");
        assert_eq!(sentence("nobody listens there"), "Nobody listens there.");
    }
}

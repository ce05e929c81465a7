//! Describes the connection status in the top bar, in the failure notice, and in announcements for screen
//! readers. It only reads the connection and the view.

use crate::browser::page;
use crate::format::{age, counted};
use crate::live::dial::connection::{Connection, Phase};
use crate::live::model::knowledge::{self, Health, Knowledge, MemberRow, Spread};
use crate::live::model::state::View;
use crate::live::model::words::short;
use crate::ui::{Button, IconName, Notice, SourceBar, Tone, icon};
use rumormill_api::Protection;
use rumormill_core::{NodeId, Status};
use yew::prelude::*;

/// Age at which a member's status report counts as overdue, in milliseconds (three status requests).
const REPORT_DUE_MS: u64 = 3_000;

/// Returns a one-word name of the connection state, for tests and CSS.
pub(in crate::live) fn state_word(phase: &Phase) -> &'static str {
    match phase {
        Phase::Idle => "idle",
        Phase::Connecting { .. } | Phase::Probing { .. } => "connecting",
        Phase::Live { .. } => "live",
        Phase::Waiting { .. } => "waiting",
    }
}

/// Returns `true` if the user has requested a connection, whether or not it is established.
pub(in crate::live) fn is_wanted(phase: &Phase) -> bool {
    *phase != Phase::Idle
}

/// Returns the names and addresses of the members that have an address and whose status satisfies
/// `is_wanted`, sorted by name.
pub(in crate::live) fn addressed_members(
    view: &View,
    is_wanted: fn(Status) -> bool,
) -> Vec<(NodeId, AttrValue)> {
    let wanted = view.members.values().filter(|member| is_wanted(member.view.status));
    wanted.filter_map(|member| Some((member.view.id.clone(), member.view.address.clone()?.into()))).collect()
}

/// Renders the top bar: the observed node, the cluster's status, the age of stale data, and `controls`. If a
/// past moment is displayed, `past` provides its view and the text that says how far behind it is.
pub(in crate::live) fn source_bar(
    connection: &Connection,
    view: &View,
    past: Option<(&View, AttrValue)>,
    now_ms: u64,
    controls: Html,
) -> Html {
    let rows = knowledge::rows(view, now_ms);
    let (shown, (words, tone)) = match past {
        Some((shown, words)) => (shown, (words, Tone::Warn)),
        None => (view, chip(connection, view, &rows, now_ms)),
    };
    html! {
        <SourceBar badge="LIVE" facts={facts(shown)} status={words} {tone}>
            if let Some(age_ms) = view.age_ms(now_ms).filter(|_| !view.is_current()) {
                <span class="live-age num" data-testid="live-age">{ format!("last heard {} ago", age(age_ms)) }</span>
            }
            { controls }
        </SourceBar>
    }
}

/// Renders the notice for a connection failure, if there is one, with the time until the next attempt.
/// `shown` is the node whose stale data is still displayed.
pub(in crate::live) fn trouble(
    connection: &Connection,
    shown: Option<&NodeId>,
    now_ms: u64,
    on_now: &Callback<()>,
) -> Html {
    let (Some(trouble), Some(address)) = (connection.trouble(), connection.address()) else {
        return html! {};
    };
    let wait = match connection.retry_in_ms(now_ms) {
        Some(wait_ms) => format!("Trying again in {} s.", wait_ms.div_ceil(1_000)),
        None => "Trying again now.".to_owned(),
    };
    let kept = shown.map_or_else(String::new, |node| format!(" What {node} said last is kept below."));
    html! {
        <Notice tone={Tone::Warn} title={trouble.title()} testid="live-trouble">
            <p>{ trouble.explain(&address.label(), &page::origin()) }{ kept }</p>
            <p class="live-retry">
                { icon(IconName::Restart) }
                <span class="num" data-testid="live-retry">{ wait }</span>
                <Button label="Try now" testid="live-now" onclick={on_now.clone()}
                    disabled={connection.retry_in_ms(now_ms).is_none()} />
            </p>
        </Notice>
    }
}

/// Returns the status text for screen readers. It omits ages and countdowns, which would cause
/// constant announcements.
pub(in crate::live) fn announcement(connection: &Connection, view: &View, now_ms: u64) -> AttrValue {
    match (connection.phase(), connection.trouble(), view.node()) {
        (Phase::Waiting { .. }, Some(trouble), _) => format!("{}. Reconnecting.", trouble.title()).into(),
        (Phase::Live { .. }, _, Some(node)) => {
            let rows = knowledge::rows(view, now_ms);
            let alive = rows.iter().filter(|row| row.health.is_active() && row.health != Health::Suspect);
            let all = rows.iter().filter(|row| row.health != Health::Left);
            format!(
                "Live, as seen by {node}: {} of {} members alive{}.",
                alive.count(),
                all.count(),
                unwell(&rows)
            )
            .into()
        }
        (Phase::Idle, _, Some(_)) => "Disconnected.".into(),
        _ => AttrValue::Static(""),
    }
}

fn facts(view: &View) -> AttrValue {
    let Some(status) = &view.status else { return AttrValue::Static("Not connected to any node") };
    let present = view.members.values().filter(|member| member.view.status != Status::Left);
    let members = counted(present.count(), "member", "members");
    let keys = counted(view.entries.len(), "key", "keys");
    let strangers = match status.protection {
        Protection::None => " · insecure: no key keeps strangers out",
        Protection::Key | Protection::Loopback => "",
    };
    format!("as seen by {} · cluster {} · {members} · {keys}{strangers}", short(&status.node), status.cluster)
        .into()
}

fn chip(connection: &Connection, view: &View, rows: &[MemberRow], now_ms: u64) -> (AttrValue, Tone) {
    match connection.phase() {
        Phase::Idle if view.status.is_some() => ("Disconnected".into(), Tone::Still),
        Phase::Idle => ("Not connected".into(), Tone::Still),
        Phase::Connecting { .. } | Phase::Probing { .. } => match connection.trouble() {
            Some(_) => ("Reconnecting".into(), Tone::Warn),
            None => ("Connecting".into(), Tone::Busy),
        },
        Phase::Waiting { .. } => {
            let wait_s = connection.retry_in_ms(now_ms).unwrap_or_default().div_ceil(1_000);
            (format!("Reconnecting in {wait_s} s").into(), Tone::Warn)
        }
        Phase::Live { .. } => match connection.late_ms(now_ms) {
            Some(late_ms) => (format!("Live, but silent for {}", age(late_ms)).into(), Tone::Warn),
            None => live_chip(rows, view.around.services_not_up()),
        },
    }
}

/// Lists the members that are suspected or down, with a leading comma before each item.
fn unwell(rows: &[MemberRow]) -> String {
    let mut unwell = String::new();
    for (health, word) in [(Health::Suspect, "suspected"), (Health::Down, "down")] {
        let mut those = rows.iter().filter(|row| row.health == health);
        match (those.next(), those.count()) {
            (None, _) => {}
            (Some(row), 0) => unwell.push_str(&format!(", {} is {word}", short(&row.id))),
            (Some(_), more) => unwell.push_str(&format!(", {} {word}", more + 1)),
        }
    }
    unwell
}

fn live_chip(rows: &[MemberRow], services_not_up: usize) -> (AttrValue, Tone) {
    let mut unwell = unwell(rows);
    if services_not_up > 0 {
        unwell += &format!(", {} not up", counted(services_not_up, "service", "services"));
    }
    let tone = |good| if unwell.is_empty() { good } else { Tone::Warn };
    // Members report once per second, so an outdated report is expected shortly after a write.
    let is_in_time = |row: &MemberRow| match row.knowledge {
        Knowledge::Outdated => row.report_age_ms <= Some(REPORT_DUE_MS),
        other => other.agrees(),
    };
    match knowledge::spread(rows) {
        Spread::Unknown => (format!("Live{unwell}").into(), tone(Tone::Good)),
        Spread::Converged { of: 1 } => (format!("Live · alone{unwell}").into(), tone(Tone::Good)),
        Spread::Converged { of } => (format!("Live · all {of} in sync{unwell}").into(), tone(Tone::Good)),
        Spread::Spreading { .. } if rows.iter().filter(|row| row.health.is_active()).all(is_in_time) => {
            (format!("Live · a write is spreading{unwell}").into(), tone(Tone::Busy))
        }
        Spread::Spreading { informed, of } => {
            (format!("Live · {informed} of {of} known in sync{unwell}").into(), tone(Tone::Busy))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{member, own, reported, snapshot, status};

    #[test]
    fn status_is_good_only_if_all_members_and_services_are_up() {
        let chip = |others: &[Status], services_not_up| {
            let mut members = vec![own("a"), reported("b", 5, 0)];
            members.extend(["c", "d"].iter().zip(others).map(|(name, status)| member(name, *status)));
            let mut view = View::default();
            view.apply(snapshot(10_000_000, status("a", 5), members), 1_000);
            live_chip(&knowledge::rows(&view, 1_000), services_not_up)
        };
        assert_eq!(chip(&[], 0), ("Live · all 2 in sync".into(), Tone::Good));
        assert_eq!(chip(&[], 1), ("Live · all 2 in sync, 1 service not up".into(), Tone::Warn));
        assert_eq!(chip(&[Status::Down], 0), ("Live · all 2 in sync, c is down".into(), Tone::Warn));
        let (words, tone) = chip(&[Status::Suspect, Status::Down], 0);
        assert!(words.ends_with(", c is suspected, d is down") && tone == Tone::Warn, "{words}");
    }

    #[test]
    fn members_are_not_reported_out_of_sync_right_after_a_write() {
        let mut view = View::default();
        view.apply(snapshot(10_000_000, status("a", 5), vec![own("a"), reported("b", 5, 0)]), 1_000);
        let mut rows = knowledge::rows(&view, 1_000);
        let said = |rows: &mut [MemberRow], knowledge| {
            rows.iter_mut().filter(|row| !row.is_self).for_each(|row| row.knowledge = knowledge);
            live_chip(rows, 0).0
        };
        assert_eq!(
            said(&mut rows, Knowledge::Outdated),
            "Live · 1 of 2 known in sync",
            "the member's report is overdue"
        );
        rows.iter_mut().for_each(|row| row.report_age_ms = Some(500));
        assert_eq!(said(&mut rows, Knowledge::Outdated), "Live · a write is spreading");
        assert_eq!(
            said(&mut rows, Knowledge::Unknown),
            "Live · 1 of 2 known in sync",
            "a missing report does not imply a spreading write"
        );
        assert_eq!(said(&mut rows, Knowledge::Behind(1)), "Live · 1 of 2 known in sync");
    }
}

//! Describes the connection and the cluster's health in the status line, in the failure notice, and in
//! announcements for screen readers.

use crate::browser::page;
use crate::format::age;
use crate::live::dial::connection::{Connection, Phase};
use crate::live::dial::{failure::Failure, hints};
use crate::live::panel::cells::{tone, with_code};
use crate::live::panel::command::ShellCommand;
use crate::live::screen::Screen;
use crate::ui::{Button, Notice, SourceBar, Tone};
use rumormill_api::Protection;
use rumormill_core::NodeId;
use yew::prelude::*;

/// Returns the name of the connection state, for tests and CSS.
pub(in crate::live) fn state_name(connection: &Connection) -> &'static str {
    match connection.phase() {
        Phase::Idle if connection.challenge().is_some() => "sign-in",
        Phase::Idle => "idle",
        Phase::Connecting { .. } | Phase::Probing { .. } => "connecting",
        Phase::Live { .. } => "live",
        Phase::Waiting { .. } => "waiting",
    }
}

/// Renders the status line: the state of the connection, or the cluster's worst problem.
pub(in crate::live) fn source_bar(connection: &Connection, screen: &Screen, now_ms: u64) -> Html {
    let view = screen.view();
    let stale =
        view.age_ms(now_ms).map(|age_ms| format!(" · data is {} old", age(age_ms))).unwrap_or_default();
    let (status, tone) = match (connection.phase(), connection.failure()) {
        (Phase::Idle, Some(failure)) => (failure.title().to_owned(), Tone::Warn),
        (Phase::Idle, None) => (format!("Not connected{stale}"), Tone::Still),
        (Phase::Live { .. }, _) if connection.late_ms(now_ms).is_some() => {
            (format!("Node unresponsive{stale}"), Tone::Warn)
        }
        (Phase::Live { .. }, _) if view.status.is_some() => {
            let (severity, text) = screen.summary.status();
            let is_maintenance = screen.summary.open().next().is_some();
            (text, tone(severity, if is_maintenance { Tone::Still } else { Tone::Good }))
        }
        (_, Some(_)) => (format!("Reconnecting{stale}"), Tone::Warn),
        (_, None) => ("Connecting".to_owned(), Tone::Busy),
    };
    // A demo is disposable, so its name is omitted, and only the menu mentions a missing key.
    let cluster = if view.demo_kind().is_none() { view.status.as_deref() } else { None };
    let status = match cluster {
        Some(cluster) => format!("{}: {status}", cluster.cluster),
        None => status,
    };
    let is_insecure = cluster.is_some_and(|cluster| cluster.protection == Protection::None);
    let facts = if is_insecure { "Insecure (no cluster key)" } else { "" };
    let badge = if view.is_simulated() { "SIM" } else { "LIVE" };
    html! { <SourceBar {badge} {facts} {status} {tone} /> }
}

/// Renders the notice for a connection failure, if there is one, with the time until the next attempt.
/// `stale` is the node whose data is still displayed.
pub(in crate::live) fn failure(
    connection: &Connection,
    stale: Option<&NodeId>,
    now_ms: u64,
    on_retry: Callback<()>,
) -> Html {
    if connection.challenge().is_some() {
        return Html::default();
    }
    let Some((failure, address)) = connection.failure().zip(connection.address()) else {
        return Html::default();
    };
    let text = failure.explain(address, &page::origin());
    // The other failures can quote any text.
    let explanation = if matches!(failure, Failure::Stated(_)) { with_code(&text) } else { text.into() };
    let wait_ms = connection.retry_in_ms(now_ms);
    let retry =
        wait_ms.map_or("Retrying now.".to_owned(), |ms| format!("Retrying in {} s.", ms.div_ceil(1_000)));
    html! {
        <Notice tone={Tone::Warn} title={failure.title().to_owned()} testid="live-failure">
            <p>{ explanation }</p>
            if *failure == Failure::OriginNotAllowed {
                <ShellCommand testid="live-hint-origin" text={hints::allow_origin(address, &page::origin())} />
            }
            <p class="live-retry">
                { stale.map(|node| format!("Showing the last data from {node}. ")) }
                <span class="num" data-testid="live-retry">{ retry }</span>
                <Button label="Retry now" testid="live-now" onclick={on_retry} idle={wait_ms.is_none()} />
                if matches!(failure, Failure::Unreachable | Failure::OriginNotAllowed) && stale.is_none() {
                    <a href={address.page_url()} target="_blank" rel="noreferrer">{ "Open the address in a new tab" }</a>
                }
            </p>
        </Notice>
    }
}

/// Returns the status text for screen readers. It omits ages and countdowns, which would cause constant
/// announcements.
pub(in crate::live) fn announcement(connection: &Connection, screen: &Screen) -> String {
    match (connection.phase(), connection.failure(), screen.view().node()) {
        (Phase::Live { .. }, _, Some(node)) => format!("Connected to {node}. {}.", screen.summary.status().1),
        (_, Some(failure), _) => format!("{}.", failure.title()),
        (Phase::Idle, None, Some(_)) => "Disconnected.".to_owned(),
        _ => String::new(),
    }
}

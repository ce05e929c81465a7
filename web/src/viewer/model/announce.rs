//! The text of the status indicator, and the announcements for screen readers.

use super::state::Viewer;
use super::status::ClusterStatus;
use super::views::no_write;
use crate::draw::views::ViewKind;
use crate::format::group;
use crate::protocol::paths::blocked_paths_label;
use crate::protocol::{Spread, Suspect};
use crate::ui::Tone;

/// Returns the colour and text of the cluster status indicator. For a recording, the text only counts the
/// nodes that have the write, because recordings do not show whether the cluster has converged.
pub fn status(view: &Viewer) -> (Tone, String) {
    // A converged cluster can be broken everywhere, so a failure takes precedence.
    if let failing @ 1.. = view.failing_count() {
        return (Tone::Bad, format!("Service failing on {failing} of {}", view.nodes()));
    }
    let cluster_status = view.cluster_status();
    let Spread { since_us, informed, up, is_partitioned, paths_cut, .. } = view.latest.spread;
    if !view.is_recording() || up == 0 {
        return (cluster_status.tone(), cluster_status.label(&view.latest.spread));
    }
    let away = view.nodes().saturating_sub(up);
    let parted = if is_partitioned { "Partitioned, " } else { "" };
    let tone = match (since_us, informed == up) {
        _ if is_partitioned || away > 0 => Tone::Warn,
        (None, _) => Tone::Still,
        (_, true) => Tone::Good,
        _ => Tone::Busy,
    };
    let words = match since_us {
        None if is_partitioned => "Partitioned".to_owned(),
        None => no_write(true).to_owned(),
        Some(_) => {
            // Write "known to have" if the count is a lower bound, because nodes that were not recorded may
            // also have the write.
            let have = if (view.selection.write.is_none() && !view.latest.has_unknown) || informed == up {
                "have"
            } else {
                "known to have"
            };
            format!("{parted}{} of {} {have} the write", group(u64::from(informed)), group(u64::from(up)))
        }
    };
    let words = if away > 0 { format!("{words}, {away} not running") } else { words };
    match paths_cut {
        0 => (tone, words),
        count => (tone, format!("{words}, {}", blocked_paths_label(count))),
    }
}

/// Returns the text that screen readers announce: the cluster status, the gossip round, the node that the
/// most peers suspect, and any automatic change of visualisation.
pub fn announcement(view: &Viewer, words: String) -> String {
    let words = spoken_status(view, words);
    let is_switched =
        view.is_fresh() && view.display.view_kind == ViewKind::Grid && !view.display.view_kind_is_own;
    match view.caption(0) {
        Some(caption) if is_switched => format!("{words}. {caption}"),
        _ => words,
    }
}

/// Returns the status text for screen readers. It includes the gossip round only while a write spreads and
/// when it completes, so that an idle cluster causes no repeated announcements.
fn spoken_status(view: &Viewer, words: String) -> String {
    let Spread { informed, up, complete_us, .. } = view.latest.spread;
    let round = |us: u64| us / view.interval_us().max(1);
    let counts = || format!("{} of {} have the write", group(u64::from(informed)), group(u64::from(up)));
    let stands = match view.cluster_status() {
        _ if view.is_recording() => words,
        ClusterStatus::Spreading => format!("Round {}: {}", round(view.latest.now_us), counts()),
        ClusterStatus::Settling | ClusterStatus::Converged => match complete_us {
            Some(us) => format!("Round {}: {}. {words}", round(us), counts()),
            None => words,
        },
        _ => words,
    };
    match &view.latest.suspect {
        Some(Suspect { node, peers }) => {
            format!("{stands}; {node} suspected by {}", group(u64::from(*peers)))
        }
        None => stands,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Setup;
    use crate::viewer::model::state::Source;

    #[test]
    fn announcement_includes_round_and_most_suspected_node() {
        let scenario = Setup::default().scenario().expect("the default setup is valid");
        let mut view = Viewer { source: Some(Source::Simulation(Box::new(scenario))), ..Viewer::default() };
        let text_of = |view: &Viewer| spoken_status(view, status(view).1);
        view.latest.run = view.run;
        view.latest.spread.up = 100;
        assert_eq!(text_of(&view), "No writes yet");
        view.latest.now_us = 6_400_000;
        view.latest.spread = Spread {
            since_us: Some(500_000),
            informed: 74,
            up: 100,
            pending: true,
            has_anti_entropy: true,
            ..Spread::default()
        };
        assert_eq!(text_of(&view), "Round 6: 74 of 100 have the write");
        view.latest.suspect = view.name(12).map(|node| Suspect { node, peers: 3 });
        assert_eq!(text_of(&view), "Round 6: 74 of 100 have the write; n12 suspected by 3");
        view.latest.spread.informed = 100;
        view.latest.spread.converged = true;
        view.latest.spread.complete_us = Some(7_100_000);
        view.latest.suspect = None;
        view.latest.now_us = 60_000_000;
        assert_eq!(text_of(&view), "Round 7: 100 of 100 have the write. Converged, 100 of 100");
    }
}

//! The shortcuts for the timeline of a recording.

use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::model::zoom::Zoom;

/// The shortcuts for the timeline of a recording. They replace the Lab's shortcuts for the same keys.
pub(super) const HELP: [(&str, &str); 4] = [
    ("w s", "Zoom in, zoom out (or use the wheel)"),
    ("a d", "Pan left, pan right (or Shift and the wheel)"),
    ("0", "Show the whole recording"),
    ("n N", "Next incident, previous incident"),
];

/// Returns the action of one of the keys in [`HELP`], if a recording is open.
pub(super) fn action(key: &str, viewer: &Viewer) -> Option<ViewAction> {
    let mut incidents = viewer.recording()?.incidents.iter().map(|incident| incident.at_us);
    let now_us = viewer.latest.now_us;
    Some(match key {
        "w" => ViewAction::Zoom(Zoom::IN),
        "s" => ViewAction::Zoom(Zoom::OUT),
        "a" => ViewAction::Zoom(Zoom::EARLIER),
        "d" => ViewAction::Zoom(Zoom::LATER),
        "0" => ViewAction::Zoom(Zoom::Reset),
        "n" => ViewAction::Seek(incidents.find(|at_us| *at_us > now_us).unwrap_or(now_us)),
        "N" => ViewAction::Seek(incidents.rfind(|at_us| *at_us < now_us).unwrap_or(now_us)),
        _ => return None,
    })
}

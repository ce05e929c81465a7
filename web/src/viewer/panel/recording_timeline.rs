//! Replay's additions to the time bar: incident marks, and controls that zoom and pan.

use crate::format::span;
use crate::protocol::recording_summary::Incident;
use crate::ui::time_bar::time_marker;
use crate::ui::{Button, ButtonKind, IconName};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::zoom::{TimeRange, Zoom};
use yew::prelude::*;

/// The wheel distance in pixels that doubles or halves the visible range. One notch is about 100 pixels.
const WHEEL_ZOOM_PX: f64 = 150.0;

/// The wheel distance in pixels that moves the visible range by its own length.
const WHEEL_PAN_PX: f64 = 800.0;

/// The distance of one line, for browsers that report wheel movement in lines.
const LINE_PX: f64 = 33.0;

/// Renders a mark for each incident in `range`.
pub fn incident_marks(incidents: &[Incident], range: TimeRange) -> Html {
    let marks = incidents.iter().filter_map(|incident| {
        let class = if incident.is_critical { "mark-incident is-critical" } else { "mark-incident" };
        Some(time_marker(class, range.position(incident.at_us)? * 100.0, None))
    });
    marks.collect()
}

/// Handles a wheel event at `position` in the timeline. Vertical movement zooms. Horizontal movement, or any
/// movement with Shift, pans.
pub fn on_wheel((event, position): (WheelEvent, f64)) -> ViewAction {
    event.prevent_default();
    let unit = if event.delta_mode() == WheelEvent::DOM_DELTA_PIXEL { 1.0 } else { LINE_PX };
    let right = event.delta_x() * unit;
    let down = event.delta_y() * unit;
    ViewAction::Zoom(if event.shift_key() || right.abs() > down.abs() {
        Zoom::Pan((right + down) / WHEEL_PAN_PX)
    } else {
        Zoom::Scale { factor: crate::browser::math::pow(2.0, down / WHEEL_ZOOM_PX), around: Some(position) }
    })
}

/// Renders the buttons that zoom and pan `range` in a recording of length `total_us`.
pub fn zoom_controls(range: TimeRange, total_us: u64, on: &Callback<ViewAction>) -> Html {
    let is_zoomed = range.span_us < total_us;
    let button =
        |label: &'static str, icon, shortcut: &'static str, testid: &'static str, zoom, is_possible: bool| {
            html! {
                <Button {label} {icon} icon_only=true {shortcut} {testid} idle={!is_possible}
                    onclick={on.reform(move |()| ViewAction::Zoom(zoom))} />
            }
        };
    html! {
        <>
            <div class="zoom" role="group" aria-label="Zoom">
                { button("Zoom out", IconName::ZoomOut, "s", "zoom-out", Zoom::OUT, is_zoomed) }
                { button("Zoom in", IconName::ZoomIn, "w", "zoom-in", Zoom::IN, range.can_zoom_in()) }
            </div>
            if is_zoomed {
                <div class="zoom pan" role="group" aria-label="Visible range">
                    { button("Pan left", IconName::Left, "a", "pan-left", Zoom::EARLIER, range.start_us > 0) }
                    <Button label={format!("{} of {} · Reset", span(range.span_us), span(total_us))} kind={ButtonKind::Quiet}
                        title="Show the whole recording" shortcut="0" testid="zoom-reset"
                        onclick={on.reform(|()| ViewAction::Zoom(Zoom::Reset))} />
                    { button("Pan right", IconName::Right, "d", "pan-right", Zoom::LATER, range.end_us() < total_us) }
                </div>
            }
        </>
    }
}

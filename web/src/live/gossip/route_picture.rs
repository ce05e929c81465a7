//! Draws the route of a write as a tree with one row for each hop, above a bar for its duration.

use crate::draw::layout::{Point, Segment};
use crate::draw::nodes::{State, WriteState};
use crate::draw::picture::{Area, Picture};
use crate::draw::shapes::{Color, Ink};
use crate::live::model::sources::write_route::{HOP_MS, Measurement, Stop, milliseconds};
use rumormill_core::NodeId;

const RADIUS_MAX: f32 = 21.0;

/// Minimum radius of a node that contains its name, in pixels.
const NAMED_RADIUS_MIN: f32 = 9.0;

/// Draws a measurement. `scale_us` is the length of the time axis, and `replay_ms` the position of a running replay.
pub(super) fn draw(picture: &mut Picture, measurement: &Measurement, scale_us: u64, replay_ms: Option<u64>) {
    let stops = measurement.stops();
    if measurement.ended_ms.is_none() {
        return draw_progress(picture, measurement);
    }
    let position_ms = replay_ms.unwrap_or(u64::MAX);
    let is_reached = |stop: &Stop| stop.replay_ms() <= position_ms;
    let mut area = picture.area;
    if scale_us > 0 {
        let elapsed_us =
            stops.iter().filter(|stop| is_reached(stop)).map(|stop| stop.delay_us).max().unwrap_or(0);
        area = picture.time_bar(
            area,
            elapsed_us as f32 / scale_us as f32,
            &format!("{} ms", milliseconds(scale_us)),
        );
    }
    let area = draw_unreached(picture, area, measurement, &stops);

    let mut columns = vec![0.0; stops.len()];
    let column_count = assign_columns(&stops, 0, 0, &mut columns) as f32;
    let row_count = stops.iter().map(|stop| stop.hops + 1).max().unwrap_or(1) as f32;
    let radius =
        (area.width() / column_count * 0.46).min(area.height() / row_count * 0.33).clamp(2.0, RADIUS_MAX);
    let place =
        |index: usize| area.at(columns[index] / column_count, (stops[index].hops as f32 + 0.5) / row_count);
    for (index, stop) in stops.iter().enumerate() {
        let remaining_ms = stop.replay_ms().saturating_sub(position_ms);
        if let Some(parent) = stop.parent
            && remaining_ms < HOP_MS
        {
            let ink = if stop.is_indirect { Ink::Dashed(1.0) } else { Ink::Stroke(2.0) };
            let progress = 1.0 - remaining_ms as f32 / HOP_MS as f32;
            picture.arrow(Segment::new(place(parent), place(index)), radius, progress, Color::Fresh, ink);
        }
    }
    for (index, stop) in stops.iter().enumerate() {
        picture.node(
            name(&stop.node, radius),
            place(index),
            radius,
            is_reached(stop).then_some(Color::Fresh),
        );
    }
}

/// Draws the queried members on a ring, because the shape of the route is not known yet.
fn draw_progress(picture: &mut Picture, measurement: &Measurement) {
    let count = measurement.members.len() as u32;
    let radius = (picture.area.side() * 1.2 / count as f32).clamp(2.0, RADIUS_MAX);
    for (member, at) in measurement.members.iter().zip(picture.area.ring(count, radius + 4.0)) {
        draw_member(picture, measurement, member, at, radius);
    }
}

/// Draws the members without a stop in a row at the bottom of `area`. Returns the rest of the area.
fn draw_unreached(picture: &mut Picture, area: Area, measurement: &Measurement, stops: &[Stop]) -> Area {
    let unqueried_down = measurement.down.iter().filter(|member| !measurement.members.contains(member));
    let candidates = measurement.members.iter().chain(unqueried_down);
    let members: Vec<&NodeId> =
        candidates.filter(|member| stops.iter().all(|stop| stop.node != **member)).collect();
    if members.is_empty() {
        return area;
    }
    let radius = (area.width() / members.len() as f32 * 0.4).clamp(2.0, RADIUS_MAX * 0.7);
    let row = area.above(radius + 2.0);
    for (index, member) in members.iter().enumerate() {
        draw_member(
            picture,
            measurement,
            member,
            row.at((index as f32 + 0.5) / members.len() as f32, 1.0),
            radius,
        );
    }
    row.above(radius)
}

fn draw_member(picture: &mut Picture, measurement: &Measurement, member: &NodeId, at: Point, radius: f32) {
    match measurement.propagation.responses.get(member) {
        Some(Ok(arrival)) => {
            picture.node(name(member, radius), at, radius, arrival.is_some().then_some(Color::Fresh))
        }
        _ if measurement.down.contains(member) => picture.cross(at, radius, Color::Down),
        _ => picture.symbol(State::Alive, WriteState::Unknown, at, radius),
    }
}

/// Gives each leaf below the stop `index` a column from `first` on, and centres each stop above its leaves. Returns the next
/// free column.
fn assign_columns(stops: &[Stop], index: usize, first: usize, columns: &mut [f32]) -> usize {
    let mut next = first;
    for child in (0..stops.len()).filter(|child| stops[*child].parent == Some(index)) {
        next = assign_columns(stops, child, next, columns);
    }
    let end = next.max(first + 1);
    columns[index] = (first + end) as f32 / 2.0;
    end
}

/// Returns as much of the end of a name as fits into its node. Names are ASCII, and usually differ at the end.
fn name(node: &NodeId, radius: f32) -> &str {
    if radius < NAMED_RADIUS_MIN {
        return "";
    }
    let name = node.as_str();
    &name[name.len().saturating_sub((radius / 3.4) as usize)..]
}

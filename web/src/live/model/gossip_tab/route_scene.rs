//! The scene of one write: its replay, its lasting trail, and its result.

use super::cast::{Cast, Hop, all_nodes};
use super::value_scene::{describe_value, label};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look};
use crate::format::{capitalized, counted, span};
use crate::live::model::labels::short;
use crate::live::model::sources::propagation::is_notable_error;
use crate::live::model::sources::write_route::Measurement;
use crate::live::model::values::shown_key;

/// The label of the node at which a route starts.
pub(super) const WRITER_MARK: &str = "•";

/// Draws the route of a write. With `shows_values`, the nodes that it has reached contain their values.
pub(super) fn draw(cast: &mut Cast<'_>, route: &Measurement, shows_values: bool) {
    for index in 0..cast.rows.len() {
        if cast.is_running(index) {
            draw_node(cast, route, index, route.shown_ms(&cast.rows[index].id), shows_values);
        }
    }
    for stop in &route.stops {
        let arrival = route.propagation.arrival(&stop.node);
        let (Some(from), Some(arrival), Some(arrival_ms)) =
            (&stop.sender, arrival, route.shown_ms(&stop.node))
        else {
            continue;
        };
        let recorded_us = arrival.recorded_us;
        cast.add_hop(&Hop {
            from,
            to: &stop.node,
            color: Color::Fresh,
            arrival_ms,
            recorded_us,
            leaves_trail: true,
        });
    }
    cast.scene.is_playing = !route.is_over(0, cast.shown_ms);
    if cast.scene.is_playing && route.replay.as_ref().is_some_and(|replay| replay.stretched_us.is_some()) {
        cast.scene.note = match route.duration_us() {
            Some(duration_us) if duration_us > 0 => format!("Slow motion: this took {}", span(duration_us)),
            _ => "Slow motion".to_owned(),
        };
    }
    let key = &route.propagation.key;
    let is_applied = cast.view.node().is_some_and(|own| route.propagation.arrival(own).is_some());
    let is_gone = is_applied && route.has_ended && cast.view.entries_of(key).next().is_none();
    let text = format!("{} {}", if is_gone { "deleted or expired:" } else { "write to" }, shown_key(key));
    cast.scene.legend.push(LegendItem::new(Look::Filled(Color::Fresh), text));
}

fn draw_node(
    cast: &mut Cast<'_>,
    route: &Measurement,
    index: usize,
    arrival_ms: Option<u64>,
    shows_values: bool,
) {
    let member = &cast.rows[index].id;
    let write = &route.propagation;
    let is_reached = arrival_ms.is_some_and(|arrival_ms| arrival_ms <= cast.shown_ms);
    let response = write.responses.get(member);
    let is_pending = response.is_none() && !route.has_ended && route.members.contains(member);
    if !is_reached && !is_pending && !matches!(response, Some(Ok(_))) {
        cast.mark_unknown(index, response.and_then(|response| response.as_ref().err()));
        return;
    }
    let reading = cast.state.reading(member);
    let node = &mut cast.scene.nodes[index];
    if is_reached {
        node.look = Look::Filled(Color::Fresh);
        if member == route.writer() && !write.has_joined_later(member) {
            node.label = WRITER_MARK.to_owned();
        }
        node.description = write.describe(member);
    } else if write.has_joined_later(member) {
        node.look = Look::Outlined(Color::Fresh);
        node.remark = "joined later";
        node.description = write.describe(member);
    } else if matches!(response, Some(Ok(Some(_)))) && route.is_over(0, cast.shown_ms) {
        node.look = Look::Outlined(Color::Fresh);
        node.description = write.describe(member);
    } else if matches!(response, Some(Ok(Some(_)))) {
        node.description = "has the write, but the replay has not reached it".to_owned();
    } else if response.is_some() {
        node.description = "has not received the write".to_owned();
    }
    if let Some(reading) = reading
        && let Some(entry) = &reading.sample.entry
        && (is_reached || route.is_over(0, cast.shown_ms))
    {
        node.description += &format!("; {}", describe_value(&write.key, Some(entry)));
        if shows_values {
            node.label = label(&write.key, entry);
        }
    }
    if let Some(arrival_ms) = arrival_ms {
        cast.add_ripple(index, arrival_ms);
    }
}

/// States how far the write has come, or its result.
pub(super) fn narrate(cast: &mut Cast<'_>, route: &Measurement) {
    let reached = cast.count(Look::Filled(Color::Fresh));
    let checked = reached + cast.count(Look::Hollow);
    let unknown = cast.count(Look::Unknown);
    let noun = if unknown > 0 { "checked nodes" } else { "nodes" };
    if cast.scene.is_playing {
        cast.scene.headline = format!("{reached} of {checked}");
        cast.scene.detail = format!("{noun} have the write");
        return;
    }
    let extent = if reached == cast.rows.len() {
        capitalized(&all_nodes(reached))
    } else if reached == checked && unknown == 0 {
        counted(reached, "node", "nodes")
    } else {
        format!("{reached} of {checked} {noun}")
    };
    // These nodes have the write, but are not on its route.
    let late = cast.count(Look::Outlined(Color::Fresh));
    cast.scene.headline = match route.duration_us() {
        Some(duration_us) if route.stops.len() > 1 => {
            let qualifier = if has_notable_error(route) { "about " } else { "" };
            format!("{extent} in {qualifier}{}", span(duration_us))
        }
        _ if late > 0 => {
            let verb = if reached + late == 1 { "has" } else { "have" };
            format!("{} of {} {noun} {verb} the write", reached + late, checked + late)
        }
        _ if checked == 1 => format!("{extent} has the write"),
        _ => format!("{extent} have the write"),
    };
    cast.scene.detail = describe_route(cast, route, unknown);
}

fn describe_route(cast: &Cast<'_>, route: &Measurement, unknown: usize) -> String {
    let writer = short(route.writer());
    let hops = counted(route.stops.iter().map(|stop| stop.hops).max().unwrap_or(0), "hop", "hops");
    let bound = if route.stops.iter().any(|stop| stop.is_indirect) { "at least " } else { "" };
    let mut parts: Vec<String> = route.strategy_title().map(str::to_owned).into_iter().collect();
    parts.push(if route.stops.len() > 1 {
        format!("{bound}{hops} from {writer}")
    } else {
        format!("written on {writer}")
    });
    if route.propagation.has_joined_later(route.writer()) {
        parts.push("which has restarted since".to_owned());
    }
    let joined_later = cast.scene.nodes.iter().filter(|node| node.remark == "joined later").count();
    for (count, state) in
        [(cast.count(Look::Down), "down"), (joined_later, "joined later"), (unknown, "unknown")]
    {
        if count > 0 {
            parts.push(format!("{count} {state}"));
        }
    }
    if has_notable_error(route) {
        parts.push(format!("clocks ± {}", span(route.error_us())));
    }
    capitalized(&parts.join(", "))
}

fn has_notable_error(route: &Measurement) -> bool {
    route.duration_us().is_some_and(|duration_us| is_notable_error(duration_us, route.error_us()))
}

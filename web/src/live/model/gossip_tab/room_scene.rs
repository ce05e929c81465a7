//! The scene of a room: the nodes, the phones around them, and the latest rumor. All facts about a phone come from its own reports.

use super::cast::Cast;
use super::route_scene::{self, WRITER_MARK};
use crate::draw::shapes::Color;
use crate::draw::stage::{Arrangement, Device, LegendItem, Look, Moment, Scene, StageNode};
use crate::format::counted;
use crate::live::model::nodes_tab::members::MemberRow;
use crate::live::model::sources::write_route::Measurement;
use crate::live::model::state::View;
use rumormill_api::room::{Audience, Phone, RUMOR_KEY};
use rumormill_core::NodeId;
use rumormill_core::sort::sort_by;

const HEARD: Look = Look::Filled(Color::Fresh);

pub(super) fn scene(view: &View, rows: &[MemberRow], moment: Moment) -> Scene {
    let mut cast = Cast::new(view, rows, moment);
    cast.scene.arrangement = Arrangement::Room;
    let state = cast.state;
    let node_count = cast.rows.len();
    let phones = add_phones(&mut cast);
    // Beyond a split, a rumor spreads although the connected node has no value.
    let has_value = view.entries_of(RUMOR_KEY).next().is_some()
        || state.readings.values().flatten().any(|reading| reading.sample.entry.is_some());
    let route = state.latest.as_ref().filter(|route| has_value || !route.has_ended);
    if let Some(route) = route {
        route_scene::draw(&mut cast, route, false);
        for (index, phone) in (node_count..).zip(&phones) {
            draw_phone(&mut cast, route, index, phone);
        }
        cast.scene.legend = vec![LegendItem::new(HEARD, "has the rumor")];
        // The times of the reports include the phones' delay in sending them.
        if !cast.scene.note.is_empty() {
            cast.scene.note = "Slow motion".to_owned();
        }
    }
    for (node, row) in cast.scene.nodes.iter_mut().zip(&cast.rows).filter(|(node, _)| node.look != Look::Down)
    {
        node.label.clone_from(&node.name);
        node.remark = "";
        if matches!(node.look, Look::Outlined(_)) {
            node.look = HEARD;
        }
        if let Some(sender) = route.and_then(|route| route.propagation.arrival(&row.id)?.from.as_ref()) {
            let phone = state.audience.as_ref().and_then(|audience| audience.phone(sender));
            let sender = phone.map_or_else(|| sender.to_string(), |phone| phone.number.name());
            node.description = format!("has the rumor from {sender}");
        }
    }
    // The hops from before a split would look like a leak.
    let ids: Vec<&NodeId> =
        cast.rows.iter().map(|row| &row.id).chain(phones.iter().map(|phone| &phone.id)).collect();
    cast.scene.trails.retain(|trail| !state.are_separated(ids[trail.from], ids[trail.to]));
    cast.scene.dots.retain(|dot| !state.are_separated(ids[dot.from], ids[dot.to]));
    narrate(&mut cast, route, node_count);
    cast.finish()
}

/// Adds the phones that still report, by host, and returns them. A report can contain any name, so its host must be a node.
fn add_phones<'a>(cast: &mut Cast<'a>) -> Vec<&'a Phone> {
    let now_us = cast.view.node_clock_us(cast.now_ms());
    let present =
        cast.state.audience.iter().flat_map(Audience::phones).filter(|phone| phone.is_present(now_us));
    let mut phones: Vec<(usize, &Phone)> =
        present.filter_map(|phone| Some((cast.index(phone.host.as_ref()?)?, phone))).collect();
    sort_by(&mut phones, |(a, _), (b, _)| a.cmp(b));
    for &(host, phone) in &phones {
        let node = StageNode {
            name: phone.number.name(),
            device: Device::Phone { host },
            look: Look::Hollow,
            description: format!("connected to {}", cast.rows[host].id),
            ..StageNode::default()
        };
        cast.add_phone(&phone.id, node);
    }
    phones.into_iter().map(|(_, phone)| phone).collect()
}

fn draw_phone(cast: &mut Cast<'_>, route: &Measurement, index: usize, phone: &Phone) {
    let reported = phone.arrival_of(&route.propagation.write);
    let Some((reported, shown_ms)) =
        reported.zip(route.shown_ms(&phone.id)).filter(|(_, at_ms)| *at_ms <= cast.shown_ms)
    else {
        cast.scene.nodes[index].description = "has not heard the rumor".to_owned();
        return;
    };
    cast.add_ripple(index, shown_ms);
    let sender = reported.arrival.from.as_ref().filter(|sender| cast.index(sender).is_some());
    let node = &mut cast.scene.nodes[index];
    node.look = HEARD;
    if phone.id == *route.writer() {
        node.label = WRITER_MARK.to_owned();
        node.description = "has started the rumor".to_owned();
    } else {
        node.description = sender.map_or_else(
            || "has heard the rumor".to_owned(),
            |sender| format!("has heard the rumor from {sender}"),
        );
    }
}

fn narrate(cast: &mut Cast<'_>, route: Option<&Measurement>, node_count: usize) {
    let phones = &cast.scene.nodes[node_count..];
    let heard_count = phones.iter().filter(|phone| phone.look == HEARD).count();
    let all_phones = counted(phones.len(), "phone", "phones");
    let awaits_reports =
        cast.state.audience.is_none() && cast.state.demo.as_ref().is_none_or(|demo| demo.has_room);
    let (headline, detail) = match route {
        _ if awaits_reports => ("Reading the nodes…".to_owned(), String::new()),
        _ if phones.is_empty() => ("No phone is connected".to_owned(), "Scan the code to join".to_owned()),
        None => (
            format!("{} and {all_phones}", counted(node_count, "node", "nodes")),
            "Tap a rumor on your phone".to_owned(),
        ),
        Some(route) => {
            let verb = if heard_count == 1 { "has" } else { "have" };
            (format!("{heard_count} of {all_phones} {verb} heard it"), describe_rumor(cast, route))
        }
    };
    cast.scene.headline = headline;
    cast.scene.detail = detail;
}

fn describe_rumor(cast: &Cast<'_>, route: &Measurement) -> String {
    let audience = cast.state.audience.as_ref();
    let phones = audience.into_iter().flat_map(Audience::phones);
    let mut reports = phones.filter_map(|phone| phone.arrival_of(&route.propagation.write));
    let quote = reports.find_map(|reported| reported.arrival.rumor?.quote());
    let starter = audience.and_then(|audience| audience.phone(route.writer()));
    match (quote, starter.map(|phone| phone.number.name())) {
        (Some(quote), Some(name)) => format!("{quote}, from {name}"),
        // The starter's report follows its write.
        (None, Some(name)) => format!("A rumor from {name}"),
        (_, None) => format!("A write from {}", route.writer()),
    }
}

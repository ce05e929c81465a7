//! The scene of a room: the nodes, the phones around them, and the latest rumor. A phone has the rumor only if it has reported that.

use super::cast::Cast;
use super::route_scene::{self, WRITER_MARK};
use crate::draw::shapes::Color;
use crate::draw::stage::{Arrangement, Device, LegendItem, Look, Moment, Scene};
use crate::format::counted;
use crate::live::model::nodes_tab::members::{self, MemberRow};
use crate::live::model::sources::write_route::Measurement;
use crate::live::model::state::View;
use rumormill_api::room::{Audience, Phone, RUMOR_KEY};
use rumormill_core::sort::sort_by;

const HEARD: Look = Look::Filled(Color::Fresh);

pub(super) fn scene(view: &View, moment: Moment) -> Scene {
    // These rows include the phones that the connected node has marked as down.
    let rows = members::rows(view, moment.now_ms as u64);
    let now_us = view.node_clock_us(moment.now_ms as u64);
    let state = &view.queries.gossip;
    let mut members: Vec<&MemberRow> =
        rows.iter().filter(|row| row.is_expected() && !row.is_browser_tab).collect();
    let node_count = members.len();
    let mut phones: Vec<(&Phone, &MemberRow)> = Vec::new();
    for phone in state.audience.iter().flat_map(Audience::phones) {
        phones.extend(
            rows.iter().find(|row| row.id == phone.id && phone.is_present(now_us)).map(|row| (phone, row)),
        );
    }
    sort_by(&mut phones, |(a, _), (b, _)| (&a.host, a.number.0).cmp(&(&b.host, b.number.0)));
    members.extend(phones.iter().map(|(_, row)| *row));

    let mut cast = Cast::of(view, members, moment);
    cast.scene.arrangement = Arrangement::Room;
    for phone in &mut cast.scene.nodes[node_count..] {
        phone.look = Look::Hollow;
    }
    // Beyond a split, a rumor spreads although the connected node has no value.
    let has_value = view.entries_of(RUMOR_KEY).next().is_some()
        || state.readings.values().flatten().any(|reading| reading.sample.entry.is_some());
    let route = state.latest.as_ref().filter(|route| has_value || !route.has_ended);
    if let Some(route) = route {
        route_scene::draw(&mut cast, route, false);
        cast.scene.legend = vec![LegendItem::new(HEARD, "has the rumor")];
        // The times of the reports include the phones' delay in sending them.
        if !cast.scene.note.is_empty() {
            cast.scene.note = "Slow motion".to_owned();
        }
    }
    for (node, row) in cast.scene.nodes[..node_count].iter_mut().zip(&cast.rows) {
        if node.look == Look::Down {
            continue;
        }
        node.label.clone_from(&node.name);
        if let Some(sender) = route.and_then(|route| route.propagation.arrival(&row.id)?.from.as_ref()) {
            let phone = state.audience.as_ref().and_then(|audience| audience.phone(sender));
            let sender = phone.map_or_else(|| sender.to_string(), |phone| phone.number.name());
            node.description = format!("has the rumor from {sender}");
        }
    }
    for (index, (phone, _)) in (node_count..).zip(&phones) {
        let host = cast.index(&phone.host).filter(|host| *host < node_count);
        let sender = route.and_then(|route| route.propagation.arrival(&phone.id)?.from.as_ref());
        // A report can contain any name, so only those of the nodes are shown.
        let is_sender_known = sender.is_some_and(|sender| cast.index(sender).is_some());
        let node = &mut cast.scene.nodes[index];
        node.name = phone.number.name();
        node.device = Device::Phone { host };
        node.description = match sender {
            _ if node.label == WRITER_MARK => "has started the rumor".to_owned(),
            Some(sender) if is_sender_known => format!("has heard the rumor from {sender}"),
            Some(_) => "has heard the rumor".to_owned(),
            None if route.is_some() => "has not reported the rumor".to_owned(),
            None if host.is_some() => format!("connected to {}", phone.host),
            None => "connected".to_owned(),
        };
    }
    narrate(&mut cast, route, node_count);
    cast.finish()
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

//! The scene of an application's own state. The page cannot interpret that state, so it compares hashes.

use super::cast::{Cast, Hop, all_nodes};
use super::value_scene::LABEL_CHARS_MAX;
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look};
use crate::format::{capitalized, counted};
use rumormill_api::sample::{SampledEntry, SampledValue};
use rumormill_core::sort::sort_by;

/// The looks of the different states, from the one with the most writes. Further states share the last look.
const LOOKS: [Look; 6] = [
    Look::Filled(Color::Fresh),
    Look::Hollow,
    Look::Filled(Color::Rival),
    Look::Outlined(Color::Fresh),
    Look::Outlined(Color::Rival),
    Look::Outlined(Color::Muted),
];

/// Number of the digits of a hash that the page shows.
const HASH_DIGITS: usize = 4;

pub(super) fn draw(cast: &mut Cast<'_>) {
    let shown = read_states(cast);
    let mut states: Vec<&SampledEntry> = shown.iter().map(|(_, entry)| *entry).collect();
    sort_by(&mut states, |a, b| (b.writes, &a.version).cmp(&(a.writes, &b.version)));
    states.dedup_by_key(|entry| &entry.version);
    let look_at = |rank: usize| LOOKS[rank.min(LOOKS.len() - 1)];
    for &(index, entry) in &shown {
        let rank = states.iter().position(|state| state.version == entry.version).unwrap_or_default();
        let node = &mut cast.scene.nodes[index];
        node.look = look_at(rank);
        node.label = text(entry)
            .filter(|text| text.chars().count() <= LABEL_CHARS_MAX)
            .unwrap_or_else(|| short_hash(entry));
        node.description = describe(entry);
    }

    let history = &cast.state.history;
    for change in history.changes() {
        let Some(from) = &change.from else { continue };
        cast.add_hop(&Hop {
            from,
            to: &change.member,
            color: Color::Fresh,
            arrival_ms: change.shown_ms,
            recorded_us: change.at_us,
            leaves_trail: false,
        });
    }
    cast.scene.is_playing = history.is_pending(cast.shown_ms);
    cast.scene.note = "Messages in slow motion".to_owned();
    let legend = states.iter().enumerate().take(LOOKS.len() - 1);
    cast.scene.legend = legend
        .map(|(rank, entry)| LegendItem::new(look_at(rank), format!("hash {}", short_hash(entry))))
        .collect();
    (cast.scene.headline, cast.scene.detail) = narrate(&states, &shown, cast.rows.len());
}

/// Returns the state that the stage shows on each node that has responded, by the node's index.
fn read_states<'a>(cast: &mut Cast<'a>) -> Vec<(usize, &'a SampledEntry)> {
    let state = cast.state;
    let mut shown = Vec::new();
    for index in 0..cast.rows.len() {
        let member = &cast.rows[index].id;
        if !cast.is_running(index) {
            continue;
        }
        let change = state.reading(member).and(state.history.shown(member, cast.shown_ms));
        match change.and_then(|change| Some((change.shown_ms, change.entry.as_ref()?))) {
            Some((changed_ms, entry)) => {
                cast.add_ripple(index, changed_ms);
                shown.push((index, entry));
            }
            None => cast
                .mark_unknown(index, state.readings.get(member).and_then(|reading| reading.as_ref().err())),
        }
    }
    shown
}

fn narrate(
    states: &[&SampledEntry],
    shown: &[(usize, &SampledEntry)],
    node_count: usize,
) -> (String, String) {
    let Some(first) = states.first() else { return ("Reading the nodes…".to_owned(), String::new()) };
    let count = shown.iter().filter(|(_, entry)| entry.version == first.version).count();
    let headline = match states.len() {
        1 if node_count == 1 => "One node".to_owned(),
        1 if count == node_count => format!("{} have the same state", capitalized(&all_nodes(count))),
        1 => format!(
            "{count} of {node_count} nodes {} this state",
            if count == 1 { "reports" } else { "report" }
        ),
        different => {
            let verb = if count == 1 { "has" } else { "have" };
            let writes = counted(first.writes.unwrap_or(0) as usize, "write", "writes");
            let detail =
                format!("{count} of {node_count} nodes {verb} the hash {}, with {writes}", short_hash(first));
            return (format!("{different} different states"), detail);
        }
    };
    (headline, describe(first))
}

/// Returns the application's description of a state, if it has one.
fn text(entry: &SampledEntry) -> Option<String> {
    let SampledValue::Json(json) = &entry.value else { return None };
    serde_json::from_str::<String>(json.0.get()).ok().filter(|text| !text.is_empty())
}

fn short_hash(entry: &SampledEntry) -> String {
    entry.version.chars().take(HASH_DIGITS).collect()
}

fn describe(entry: &SampledEntry) -> String {
    let writes = counted(entry.writes.unwrap_or(0) as usize, "write", "writes");
    let facts = format!("{writes} · hash {}", short_hash(entry));
    text(entry).map_or_else(|| facts.clone(), |text| format!("{text} · {facts}"))
}

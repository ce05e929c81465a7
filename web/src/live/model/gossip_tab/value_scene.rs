//! The scenes in which each node contains its own value of a key: the token bucket, the counter and the configuration.

use super::cast::{Cast, Hop, all_nodes};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look};
use crate::format::{bytes, capitalized, counted, listed};
use crate::live::model::labels::short;
use crate::live::model::sources::key_history::Change;
use crate::live::model::sources::write_route::HOP_MS;
use crate::live::model::values::summary_text;
use rumormill_api::demo::gossip::{Experiment, FIRST_VALUE, LAST_VALUE, Topic};
use rumormill_api::sample::{SampledEntry, SampledValue};

/// Maximum length of a value that is drawn inside its node, and of one in a text.
pub(super) const LABEL_CHARS_MAX: usize = 5;
const TEXT_CHARS_MAX: usize = 40;

/// Maximum number of different values that a headline lists.
const LISTED_MAX: usize = 3;

/// The nodes that show the same value.
struct Group<'a> {
    entry: &'a SampledEntry,
    text: String,
    count: usize,
}

/// The values on the stage at one moment.
struct Values<'a> {
    key: &'a str,
    topic: Option<Topic>,
    /// The demo's latest experiment, if it belongs to the topic.
    experiment: Option<&'a Experiment>,
    /// The change that each responding node shows, by the node's index.
    shown: Vec<(usize, Option<&'a Change>)>,
    groups: Vec<Group<'a>>,
    is_playing: bool,
    is_split: bool,
}

/// Draws the values of `key`, and states what is happening to them.
pub(super) fn draw<'a>(cast: &mut Cast<'a>, key: &'a str, topic: Option<Topic>) {
    let values = Values::read(cast, key, topic);
    for &(index, change) in &values.shown {
        let entry = change.and_then(|change| change.entry.as_ref());
        let node = &mut cast.scene.nodes[index];
        node.look = entry.map_or(Look::Hollow, |entry| values.look(entry));
        node.label = match entry {
            Some(entry) if topic == Some(Topic::Bucket) && values.progress(entry) == Some(0) => {
                "0".to_owned()
            }
            Some(entry) => label(key, entry),
            None => String::new(),
        };
        node.description = describe_value(key, entry);
        if let Some(change) = change {
            cast.add_ripple(index, change.shown_ms);
        }
        if topic == Some(Topic::Bucket) {
            cast.add_tokens(index);
        }
    }
    values.draw_hops(cast);
    cast.scene.is_playing = values.is_playing;
    if topic.is_some() && cast.state.history.is_pending(cast.shown_ms) {
        cast.scene.note = "Messages in slow motion".to_owned();
    }
    let (headline, detail) = match topic {
        _ if let Some(reason) = &cast.state.key_error => {
            ("The key cannot be read".to_owned(), capitalized(reason))
        }
        _ if values.shown.is_empty() => ("Reading the nodes…".to_owned(), String::new()),
        None if values.groups.is_empty()
            && let Some(doubt) = cast.view.doubt() =>
        {
            ("The value is unknown".to_owned(), doubt)
        }
        Some(Topic::Bucket) => values.narrate_bucket(cast),
        Some(Topic::Counter) => values.narrate_counter(),
        Some(Topic::Config) => values.narrate_config(),
        _ => values.narrate_any(),
    };
    cast.scene.headline = headline;
    cast.scene.detail = detail;
    cast.scene.legend = values.legend();
}

impl<'a> Values<'a> {
    fn read(cast: &mut Cast<'a>, key: &'a str, topic: Option<Topic>) -> Self {
        let state = cast.state;
        let experiment = state.experiment().filter(|experiment| Topic::of(experiment.action) == topic);
        let mut shown = Vec::new();
        let mut groups: Vec<Group<'a>> = Vec::new();
        for index in 0..cast.rows.len() {
            let member = &cast.rows[index].id;
            if !cast.is_running(index) {
                continue;
            }
            if state.reading(member).is_none() || state.key_error.is_some() {
                let error = state.readings.get(member).and_then(|reading| reading.as_ref().err());
                cast.mark_unknown(index, error.or(state.key_error.as_ref()));
                continue;
            }
            // The results of an experiment's preparations appear without their hops.
            let prepared_ms = state
                .history
                .shown_before_ms(member, experiment.and_then(|experiment| experiment.started_us));
            let change = state.history.shown(member, cast.shown_ms.max(prepared_ms));
            shown.push((index, change));
            let Some(entry) = change.and_then(|change| change.entry.as_ref()) else { continue };
            match groups.iter_mut().find(|group| group.entry.version == entry.version) {
                Some(group) => group.count += 1,
                None => groups.push(Group { entry, text: text(key, entry), count: 1 }),
            }
        }
        let is_running = experiment.is_some_and(|experiment| experiment.is_running);
        let is_playing = is_running || state.history.is_pending(cast.shown_ms);
        Self {
            key,
            topic,
            experiment,
            shown,
            groups,
            is_playing,
            is_split: cast.scene.split_before.is_some(),
        }
    }

    /// Returns the value that all nodes show, if they agree.
    fn agreed(&self) -> Option<&Group<'a>> {
        self.groups.first().filter(|group| group.count == self.shown.len())
    }

    /// Returns the number with which the latest experiment ends, unless other writes have exceeded it.
    fn goal(&self) -> Option<i64> {
        let experiment = self.experiment?;
        let goal = experiment.initial_sum.unwrap_or(0).checked_add_unsigned(experiment.write_count)?;
        self.groups.iter().all(|group| to_number(group.entry) <= Some(goal)).then_some(goal)
    }

    /// Returns the number in an entry. A register that an earlier burst has written contains none of the latest one's writes.
    fn progress(&self, entry: &SampledEntry) -> Option<i64> {
        let is_earlier =
            |experiment: &Experiment| experiment.started_us.is_none_or(|us| entry.stamp_us < Some(us));
        if self.topic == Some(Topic::Bucket) && self.experiment.is_some_and(is_earlier) {
            Some(0)
        } else {
            to_number(entry)
        }
    }

    /// Returns the number of increments that no running node has after an experiment, if there are any.
    fn lost_count(&self) -> Option<usize> {
        let missing = self.goal()? - to_number(self.agreed()?.entry)?;
        usize::try_from(missing).ok().filter(|count| *count > 0 && !self.is_playing)
    }

    fn count_with(&self, number: i64) -> usize {
        let matching = self.groups.iter().filter(|group| self.progress(group.entry) == Some(number));
        matching.map(|group| group.count).sum()
    }

    fn look(&self, entry: &SampledEntry) -> Look {
        let is_final = match self.topic {
            Some(Topic::Bucket | Topic::Counter) if self.is_playing && self.goal().is_some() => {
                self.progress(entry) == self.goal()
            }
            // Equal sums on both sides of a split can consist of different increments.
            Some(Topic::Counter) if self.is_split && self.goal().is_some() => to_number(entry) == self.goal(),
            // Only registers are ordered, so other kinds must be equal.
            _ => self
                .groups
                .iter()
                .all(|other| other.entry.version == entry.version || other.entry.stamp_us < entry.stamp_us),
        };
        match self.topic {
            Some(Topic::Config) if !is_final => Look::Filled(Color::Rival),
            _ if is_final => Look::Filled(self.color(entry)),
            _ => Look::Hollow,
        }
    }

    fn color(&self, entry: &SampledEntry) -> Color {
        let is_first = self.topic == Some(Topic::Config) && text(self.key, entry) == FIRST_VALUE;
        if is_first { Color::Rival } else { Color::Fresh }
    }

    /// Returns `true` if a change precedes the current experiment, or belongs to its preparations.
    fn is_outdated(&self, change: &Change) -> bool {
        self.experiment.is_some_and(|experiment| experiment.started_us.is_none_or(|us| change.at_us < us))
    }

    fn draw_hops(&self, cast: &mut Cast<'a>) {
        for change in cast.state.history.changes() {
            let (Some(from), Some(entry)) = (&change.from, &change.entry) else { continue };
            if self.is_outdated(change) {
                continue;
            }
            // Each node keeps the trail of its current value. The counter's value has many sources.
            let is_shown =
                self.shown.iter().any(|(_, shown)| shown.is_some_and(|shown| std::ptr::eq(shown, change)));
            let is_current = is_shown || change.shown_ms > cast.shown_ms;
            cast.add_hop(&Hop {
                from,
                to: &change.member,
                color: self.color(entry),
                arrival_ms: change.shown_ms,
                recorded_us: change.at_us,
                leaves_trail: is_current && self.topic == Some(Topic::Config),
            });
        }
    }

    fn legend(&self) -> Vec<LegendItem> {
        let fresh = |text: &str| LegendItem::new(Look::Filled(Color::Fresh), text);
        match self.topic {
            Some(Topic::Config) => {
                vec![LegendItem::new(Look::Filled(Color::Rival), "written first"), fresh("written last")]
            }
            Some(Topic::Counter) if self.lost_count().is_some() => {
                vec![fresh("has the remaining increments")]
            }
            Some(Topic::Counter) => vec![fresh("has every increment")],
            Some(Topic::Bucket) => {
                vec![LegendItem::new(Look::Hollow, "number of writes received"), fresh("has them all")]
            }
            _ => vec![fresh("has the last write")],
        }
    }

    fn narrate_bucket(&self, cast: &mut Cast<'a>) -> (String, String) {
        let changes = cast.state.history.changes().iter().filter(|change| !self.is_outdated(change));
        let writer = changes.clone().rfind(|change| change.from.is_none() && change.write.is_some());
        let writer = writer.and_then(|change| cast.index(&change.member));
        let number_on = |index: usize, shown_ms: u64| {
            self.progress(cast.state.history.shown(&cast.rows[index].id, shown_ms)?.entry.as_ref()?)
        };
        let others = self.shown.iter().filter(|(index, _)| Some(*index) != writer);
        // A write that is on its way has left the queue.
        let furthest =
            others.filter_map(|(index, _)| number_on(*index, cast.shown_ms.saturating_add(HOP_MS))).max();
        let written = writer.and_then(|index| number_on(index, cast.shown_ms));
        let node_count = self.shown.len();
        if let (Some(writer), Some(written), Some(furthest)) = (writer, written, furthest)
            && written > furthest
            && cast.scene.nodes[writer].tokens.is_some_and(|tokens| tokens.left <= 1)
        {
            let waiting = u32::try_from(written.abs_diff(furthest)).unwrap_or(u32::MAX);
            cast.scene.nodes[writer].waiting_count = waiting;
            let writes = counted(waiting as usize, "write waits", "writes wait");
            return (
                format!("{} is out of tokens", short(&cast.rows[writer].id)),
                format!("{writes}, and none is lost"),
            );
        }
        let Some(goal) = self.goal() else {
            return if self.groups.is_empty() {
                ("Each message costs a token".to_owned(), "The buckets refill over time".to_owned())
            } else {
                self.narrate_any()
            };
        };
        let complete = self.count_with(goal);
        if self.is_playing && (writer.is_none() || complete == 0) {
            return ("Each node has a few tokens".to_owned(), "Each message costs one".to_owned());
        }
        if complete < node_count {
            let lowest = self.shown.iter().map(|(index, _)| number_on(*index, cast.shown_ms)).min().flatten();
            let is_throttling = |(index, _): &(usize, _)| {
                let is_empty = cast.scene.nodes[*index].tokens.is_some_and(|tokens| tokens.left <= 1);
                is_empty && number_on(*index, cast.shown_ms) > lowest
            };
            let others = match cast.scene.split_before {
                Some(_) => ", which cannot cross the split",
                None if self.is_playing && self.shown.iter().any(is_throttling) => {
                    ", and some wait for tokens"
                }
                None => "",
            };
            return (format!("{complete} of {node_count}"), format!("nodes have write {goal}{others}"));
        }
        let deliveries = changes.filter(|change| change.from.is_some()).count();
        let separate = goal.unsigned_abs() as usize * (node_count - 1);
        let detail = if (1..separate).contains(&deliveries) {
            format!("Waiting writes were combined: {deliveries} deliveries instead of {separate}")
        } else {
            "No write had to wait".to_owned()
        };
        (format!("Write {goal} reached {}", all_nodes(node_count)), detail)
    }

    fn narrate_counter(&self) -> (String, String) {
        let node_count = self.shown.len();
        let increments = self.experiment.map(|experiment| experiment.write_count as usize);
        let is_first = self.experiment.is_none_or(|experiment| experiment.initial_sum == Some(0));
        let (one, many) =
            if is_first { ("increment", "increments") } else { ("more increment", "more increments") };
        let increments = counted(increments.unwrap_or(0), one, many);
        let goal = self.goal();
        match self.agreed() {
            Some(group) if goal.is_some() && to_number(group.entry) == goal => (
                format!("The sum is {} on {}", group.text, all_nodes(node_count)),
                format!("After {increments} without a leader, none was lost or counted twice"),
            ),
            _ if self.is_playing
                && let Some(goal) = goal =>
            {
                let complete = self.count_with(goal);
                (self.describe_sums(), format!("{complete} of {node_count} nodes have every increment"))
            }
            Some(group) => {
                let describe_loss = |count| {
                    let missing = counted(count, "increment is", "increments are");
                    format!("{missing} missing: lost unsent in a crash, or subtracted by a client")
                };
                let detail = self.lost_count().map(describe_loss).unwrap_or_default();
                (format!("The sum is {} on {}", group.text, all_nodes(node_count)), detail)
            }
            None if self.groups.is_empty() => {
                ("Nothing counted yet".to_owned(), "Each node keeps its own sum".to_owned())
            }
            None => ("The sums differ".to_owned(), self.list_groups()),
        }
    }

    fn describe_sums(&self) -> String {
        let sums = self.groups.iter().filter_map(|group| to_number(group.entry));
        match (sums.clone().min(), sums.max()) {
            (Some(least), Some(greatest)) if least < greatest => format!("Sums from {least} to {greatest}"),
            _ => "Each node counts for itself".to_owned(),
        }
    }

    fn narrate_config(&self) -> (String, String) {
        let is_split = self.is_split;
        let shows = |value: &str| self.groups.iter().any(|group| group.text == value);
        let headline = match self.agreed() {
            Some(group) if self.experiment.is_some() && group.text == LAST_VALUE => {
                let headline = format!("{LAST_VALUE} wins on {}", all_nodes(group.count));
                return (headline, format!("It was written last, so it replaces {FIRST_VALUE}"));
            }
            None if self.groups.is_empty() && is_split => "The network is split".to_owned(),
            None if shows(FIRST_VALUE) && shows(LAST_VALUE) && is_split => "Two values".to_owned(),
            None if shows(FIRST_VALUE) && shows(LAST_VALUE) => "The network has healed".to_owned(),
            None if shows(FIRST_VALUE) && is_split => format!("{FIRST_VALUE} spreads on one side"),
            _ => return self.narrate_any(),
        };
        (headline, self.list_groups())
    }

    fn narrate_any(&self) -> (String, String) {
        match (self.agreed(), self.groups.len()) {
            (Some(group), _) => {
                (format!("One value on {}", all_nodes(group.count)), format!("The value is {}", group.text))
            }
            (None, 0) => ("No value yet".to_owned(), String::new()),
            (None, 1) => ("Some nodes lack the value".to_owned(), self.list_groups()),
            (None, count) => (format!("{count} different values"), self.list_groups()),
        }
    }

    /// Returns a text such as "8 nodes have A and 7 have B".
    fn list_groups(&self) -> String {
        let describe = |(position, group): (usize, &Group<'_>)| {
            let (one, many) = if position == 0 { ("node has", "nodes have") } else { ("has", "have") };
            format!("{} {}", counted(group.count, one, many), group.text)
        };
        let mut parts: Vec<String> = self.groups.iter().take(LISTED_MAX).enumerate().map(describe).collect();
        if self.groups.len() > LISTED_MAX {
            parts.push("others differ".to_owned());
        }
        capitalized(&listed(&parts.iter().map(String::as_str).collect::<Vec<_>>()))
    }
}

/// Returns the value if it is short and not secret, or else an empty string.
pub(super) fn label(key: &str, entry: &SampledEntry) -> String {
    let text = text(key, entry);
    if text.chars().count() <= LABEL_CHARS_MAX { text } else { String::new() }
}

pub(super) fn describe_value(key: &str, entry: Option<&SampledEntry>) -> String {
    entry.map_or_else(|| "no value".to_owned(), |entry| format!("value {}", text(key, entry)))
}

fn text(key: &str, entry: &SampledEntry) -> String {
    let text = match &entry.value {
        SampledValue::Json(value) => summary_text(key, value),
        SampledValue::Large { bytes: count } => return bytes(*count),
    };
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

fn to_number(entry: &SampledEntry) -> Option<i64> {
    let SampledValue::Json(value) = &entry.value else { return None };
    value.0.get().parse().ok()
}

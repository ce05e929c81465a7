//! The timeline: a lane for each failing service, for nodes and for deployments, with changes and rollouts as pins.
//!
//! The lanes come from the same groups as the list of incidents, so the two cannot disagree.

mod lane;
mod services;

pub use self::lane::{Bar, Lane, Subject};

use self::lane::{LEVEL_MAX, LEVEL_MIN, known_since_us};
use self::services::service_lanes;
use crate::format::counted;
use crate::live::model::state::View;
use crate::live::model::values::shown_key;
use rumormill_api::causes::{Cause, Group};
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_core::sort::sort_by;

pub const MINUTE_US: u64 = 60_000_000;

/// The shortest and the longest period that the timeline shows, in microseconds.
const SPAN_MIN_US: u64 = MINUTE_US;
const SPAN_MAX_US: u64 = 60 * MINUTE_US;

/// The shortest period for nodes that have just started. It leaves a second between the labels of the axis.
const TRIMMED_SPAN_MIN_US: u64 = 3_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PinKind {
    Change,
    Rollout(RolloutState),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pin {
    pub at_us: u64,
    pub kind: PinKind,
    /// The key, or an empty string if only the number of changes is known.
    pub key: String,
    /// The number of changes or rollouts.
    pub count: usize,
}

/// The displayed period, in microseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    pub start_us: u64,
    pub end_us: u64,
}

impl Window {
    pub fn last(span_us: u64, now_us: u64) -> Self {
        Self { start_us: now_us.saturating_sub(span_us), end_us: now_us }
    }

    /// Returns a window that shows the start of every failure of the last hour, or else every pin, or else the recorded time.
    pub fn fitting(lanes: &[Lane], pins: &[Pin], now_us: u64) -> Self {
        let hour = Self::last(SPAN_MAX_US, now_us);
        let failure_us = lanes.iter().flat_map(|lane| lane.bars_in(hour)).map(|bar| bar.since_us).min();
        let pin_us = pins.iter().map(|pin| pin.at_us).filter(|at_us| *at_us >= hour.start_us).min();
        let Some(first_us) = failure_us.or(pin_us) else {
            let known_since_us = lanes.iter().map(|lane| lane.known_since_us).min().unwrap_or(0);
            return Self::last(now_us.saturating_sub(known_since_us).clamp(SPAN_MIN_US, SPAN_MAX_US), now_us);
        };
        // The margin leaves room for the change that preceded the failure.
        let span_us = now_us.saturating_sub(first_us) / 2 * 3;
        Self::last(span_us.clamp(SPAN_MIN_US, SPAN_MAX_US), now_us)
    }

    /// Removes the part before `started_us`, unless a pin or a failure is in it.
    pub fn trimmed(self, started_us: u64, lanes: &[Lane], pins: &[Pin]) -> Self {
        let failures_us = lanes.iter().flat_map(|lane| lane.bars_in(self)).map(|bar| bar.since_us);
        let pins_us = pins.iter().map(|pin| pin.at_us).filter(|at_us| *at_us >= self.start_us);
        if failures_us.chain(pins_us).any(|at_us| at_us < started_us) {
            return self;
        }
        let latest_start_us = self.end_us.saturating_sub(TRIMMED_SPAN_MIN_US);
        Self { start_us: started_us.min(latest_start_us).max(self.start_us), ..self }
    }

    pub fn span_us(self) -> u64 {
        self.end_us - self.start_us
    }

    /// Returns the position of a time, as a percentage of the window.
    pub fn position(self, at_us: u64) -> f64 {
        let offset_us = at_us.clamp(self.start_us, self.end_us) - self.start_us;
        offset_us as f64 * 100.0 / self.span_us().max(1) as f64
    }
}

impl Lane {
    pub fn bars_in(&self, window: Window) -> impl Iterator<Item = &Bar> {
        self.bars.iter().filter(move |bar| bar.until_us >= window.start_us)
    }
}

impl Pin {
    pub fn label(&self) -> String {
        let key = shown_key(&self.key);
        match self.kind {
            PinKind::Change if self.key.is_empty() => counted(self.count, "change", "changes"),
            PinKind::Change if self.count == 1 => key,
            PinKind::Change => format!("{key} +{}", self.count - 1),
            PinKind::Rollout(state) if self.count == 1 => format!("{key} {}", state.as_str()),
            PinKind::Rollout(state) => format!("{key} {} +{}", state.as_str(), self.count - 1),
        }
    }
}

/// Returns the lanes of the failing services with the worst first, that of the nodes, and that of the deployments if any has had an incident.
pub fn lanes(view: &View, groups: &[Group], now_us: u64) -> Vec<Lane> {
    let recorded_since_us = recorded_since_us(view);
    let mut lanes = service_lanes(view, groups, recorded_since_us, now_us);
    lanes.push(node_lane(groups, recorded_since_us, now_us));
    lanes.extend(deployment_lane(view, now_us));
    lanes
}

/// Returns the start time of the oldest running node, in microseconds since the Unix epoch.
pub fn started_us(view: &View) -> u64 {
    // The generation of a native node is its start time in milliseconds.
    let started_ms = view.queryable().map(|member| member.generation.0).min().unwrap_or(u64::MAX);
    started_ms.saturating_mul(1_000)
}

pub fn rollout_pins(rollouts: &[RolloutView]) -> Vec<Pin> {
    let pin = |rollout: &RolloutView| Pin {
        at_us: rollout.started_us,
        kind: PinKind::Rollout(rollout.state),
        key: rollout.key.clone(),
        count: 1,
    };
    rollouts.iter().map(pin).collect()
}

/// Returns the pins in a window from newest to oldest. A pin absorbs the older ones that it would cover.
pub fn visible_pins(mut pins: Vec<Pin>, window: Window) -> Vec<Pin> {
    /// The width of a pin, as a percentage of the window.
    const WIDTH: f64 = 1.5;
    pins.retain(|pin| pin.at_us >= window.start_us);
    sort_by(&mut pins, |a, b| b.at_us.cmp(&a.at_us));
    let mut visible: Vec<Pin> = Vec::new();
    for pin in pins {
        match visible.last_mut() {
            Some(newer) if window.position(newer.at_us) - window.position(pin.at_us) < WIDTH => {
                newer.count += pin.count;
            }
            _ => visible.push(pin),
        }
    }
    visible
}

/// Assigns the labels of the visible pins to `ROWS` rows. A label ends at its pin, and the newest pins have precedence. Returns `None` for a
/// label that has no room.
pub fn label_rows<const ROWS: usize>(pins: &[Pin], window: Window) -> Vec<Option<usize>> {
    /// The width of a label, as a percentage of the window. The stylesheet has the same value.
    const WIDTH: f64 = 28.0;
    let mut free_until = [100.0; ROWS];
    let mut rows = Vec::new();
    for pin in pins {
        let position = window.position(pin.at_us);
        let row = free_until.iter().position(|free_until| (WIDTH / 2.0..=*free_until).contains(&position));
        if let Some(row) = row {
            free_until[row] = position - WIDTH;
        }
        rows.push(row);
    }
    rows
}

/// Returns the time from which the queried nodes have recorded every incident.
fn recorded_since_us(view: &View) -> u64 {
    let Some(evicted_until_us) = view.queries.incidents.evicted_until_us() else { return u64::MAX };
    started_us(view).max(evicted_until_us)
}

fn node_lane(groups: &[Group], recorded_since_us: u64, now_us: u64) -> Lane {
    let mut bars = Vec::new();
    let mut symptoms = Vec::new();
    let is_about_nodes =
        |group: &&Group| !matches!(group.cause, Cause::Service(_) | Cause::Maintenance(_) | Cause::Rumor);
    for group in groups.iter().filter(is_about_nodes) {
        symptoms.extend(&group.symptoms);
        let since_us = group.since_us.unwrap_or(now_us);
        bars.push(Bar {
            since_us,
            until_us: group.until_us.unwrap_or(now_us).max(since_us),
            severity: group.peak,
            level: [100, LEVEL_MAX, LEVEL_MIN][group.peak as usize],
            text: group.title.clone(),
        });
    }
    // The worst bar is drawn last.
    sort_by(&mut bars, |a, b| b.severity.cmp(&a.severity));
    let known_since_us = known_since_us(&symptoms, recorded_since_us, now_us);
    Lane { subject: Subject::Nodes, name: "Nodes".to_owned(), known_since_us, bars }
}

fn deployment_lane(view: &View, now_us: u64) -> Option<Lane> {
    let incidents = &view.queries.inventory.incidents;
    if incidents.is_empty() {
        return None;
    }
    // Only the connected node is queried for these incidents.
    let mut known_since_us = view.status.as_ref()?.generation.0.saturating_mul(1_000);
    let mut bars = Vec::new();
    for incident in incidents {
        if incident.since_us.is_none() {
            known_since_us = now_us;
        }
        let since_us = incident.since_us.unwrap_or(now_us);
        let until_us = incident.until_us.unwrap_or(now_us).max(since_us);
        let text = incident.title.clone();
        bars.push(Bar { since_us, until_us, severity: incident.severity(), level: LEVEL_MAX, text });
    }
    sort_by(&mut bars, |a, b| b.severity.cmp(&a.severity));
    Some(Lane { subject: Subject::Deployments, name: "Deployments".to_owned(), known_since_us, bars })
}

#[cfg(test)]
mod tests;

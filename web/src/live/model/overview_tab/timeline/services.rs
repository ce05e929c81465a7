//! Derives the lanes of services from the symptoms of their instances and nodes.

use super::lane::{Bar, LEVEL_MAX, LEVEL_MIN, Lane, Subject, known_since_us};
use crate::format::counted;
use crate::live::model::labels::Severity;
use crate::live::model::state::View;
use rumormill_api::causes::{Group, State, Symptom};
use rumormill_core::ordered::{Map, Set};
use rumormill_core::sort::{sort, sort_by};
use rumormill_core::{Health, service_name};

/// Returns a lane for each service that has failed. Open failures come first, and then the worst and the latest.
pub(super) fn service_lanes(view: &View, groups: &[Group], recorded_since_us: u64, now_us: u64) -> Vec<Lane> {
    let mut symptoms: Map<&str, Vec<&Symptom>> = Map::new();
    for symptom in groups.iter().flat_map(|group| &group.symptoms).filter(|symptom| fails_instances(symptom))
    {
        for name in symptom.services.iter().collect::<Set<_>>().iter() {
            symptoms.or_default(name.as_str()).push(symptom);
        }
    }
    let mut sizes: Map<String, Size> = Map::new();
    for instance in view.instances() {
        let size = sizes.or_default(service_name::normalize(&instance.name));
        size.total += 1;
        size.usable += usize::from(instance.health != Health::Down);
    }
    let mut lanes = Vec::new();
    for (name, symptoms) in symptoms.iter() {
        let size = sizes.get(&service_name::normalize(name)).copied().unwrap_or_default();
        lanes.push(Lane {
            subject: Subject::Service,
            name: (*name).to_owned(),
            known_since_us: known_since_us(symptoms, recorded_since_us, now_us),
            bars: service_bars(name, symptoms, size, now_us),
        });
    }
    let rank = |lane: &Lane| {
        let end_us = lane.bars.last().map_or(0, |bar| bar.until_us);
        (end_us < now_us, lane.bars.iter().map(|bar| bar.severity).min(), now_us.saturating_sub(end_us))
    };
    sort_by(&mut lanes, |a, b| rank(a).cmp(&rank(b)));
    lanes
}

/// The present instances of a service.
#[derive(Debug, Clone, Copy, Default)]
struct Size {
    total: usize,
    usable: usize,
}

/// Returns `true` if a symptom takes instances out of service, or degrades them. Those of a suspected node are still in use.
fn fails_instances(symptom: &Symptom) -> bool {
    matches!(symptom.state, State::Down | State::Degraded | State::Left) && !symptom.is_refuted_rumor()
}

/// A period in which the same symptoms were present.
struct Step {
    since_us: u64,
    until_us: u64,
    counts: FailureCounts,
    has_recorded_outage: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct FailureCounts {
    /// The number of instances that fail their checks.
    failing: usize,
    /// The number of the service's nodes that are down or have left.
    absent: usize,
}

impl FailureCounts {
    fn total(self) -> usize {
        self.failing + self.absent
    }

    /// An absent node may be beyond a partition, where its instances still work.
    fn describe(self, name: &str, is_outage: bool) -> String {
        let failing = format!("failing on {}", counted(self.failing, "instance", "instances"));
        let absent = format!("unreachable on {}", counted(self.absent, "node", "nodes"));
        match self {
            Self { absent: 0, .. } if is_outage => format!("{name} down"),
            _ if is_outage => format!("{name} down or unreachable"),
            Self { absent: 0, .. } => format!("{name} {failing}"),
            Self { failing: 0, .. } => format!("{name} {absent}"),
            _ => format!("{name} {failing}, and {absent}"),
        }
    }
}

fn service_bars(name: &str, symptoms: &[&Symptom], size: Size, now_us: u64) -> Vec<Bar> {
    let steps = steps(name, symptoms, now_us);
    let mut bars: Vec<Bar> = Vec::new();
    for episode in steps.chunk_by(|a, b| a.until_us == b.since_us) {
        let peak = episode.iter().map(|step| step.counts.total()).max().unwrap_or(0);
        for step in episode {
            // The records say that there was an outage, but not when. It was when the most instances failed.
            let is_outage = match step.until_us {
                u64::MAX => size.total > 0 && size.usable == 0,
                _ => step.has_recorded_outage && step.counts.total() == peak,
            };
            let level = (100 * step.counts.total() / size.total.max(peak)).clamp(LEVEL_MIN, LEVEL_MAX);
            let bar = Bar {
                since_us: step.since_us,
                until_us: step.until_us.min(now_us).max(step.since_us),
                severity: if is_outage { Severity::Critical } else { Severity::Warning },
                level: if is_outage { 100 } else { level },
                text: step.counts.describe(name, is_outage),
            };
            match bars.last_mut() {
                Some(last) if last.until_us == bar.since_us && last.text == bar.text => {
                    last.until_us = bar.until_us
                }
                _ => bars.push(bar),
            }
        }
    }
    bars
}

/// Returns the periods with symptoms, oldest first. The last one ends at `u64::MAX` if a symptom is open.
fn steps(name: &str, symptoms: &[&Symptom], now_us: u64) -> Vec<Step> {
    let mut edges = Vec::new();
    for (index, symptom) in symptoms.iter().enumerate() {
        let since_us = symptom.since_us.unwrap_or(now_us);
        let until_us = symptom.until_us.unwrap_or(u64::MAX);
        if since_us < until_us {
            edges.extend([(since_us, index), (until_us, index)]);
        }
    }
    sort(&mut edges);
    let mut present = Set::new();
    let mut failing = Failing::default();
    let mut steps = Vec::new();
    for pair in edges.windows(2) {
        let (since_us, index) = pair[0];
        let (until_us, _) = pair[1];
        let begins = !present.remove(&index) && present.insert(index);
        failing.update(name, symptoms[index], begins);
        if since_us < until_us && !present.is_empty() {
            let has_recorded_outage = failing.in_outage > 0;
            steps.push(Step { since_us, until_us, counts: failing.count(), has_recorded_outage });
        }
    }
    steps
}

/// The failing instances at one time. Two witnesses can have recorded the same failure, so it counts symptoms for each subject.
#[derive(Default)]
struct Failing<'a> {
    subjects: Map<(&'a str, Option<&'a str>), usize>,
    /// The number of symptoms during which the service was down.
    in_outage: usize,
}

impl<'a> Failing<'a> {
    fn update(&mut self, name: &str, symptom: &'a Symptom, begins: bool) {
        let subject = (symptom.node.as_str(), symptom.instance.as_deref());
        let in_outage = symptom.down_services.iter().any(|down| service_name::is_same(down, name));
        let count = self.subjects.or_default(subject);
        if begins {
            *count += 1;
            self.in_outage += usize::from(in_outage);
            return;
        }
        *count -= 1;
        self.in_outage -= usize::from(in_outage);
        if *count == 0 {
            self.subjects.remove(&subject);
        }
    }

    fn count(&self) -> FailureCounts {
        let mut counts = FailureCounts::default();
        let mut absent_node = None;
        // The subject of a node sorts directly before those of its instances, which it covers.
        for &(node, instance) in self.subjects.keys() {
            if instance.is_none() {
                absent_node = Some(node);
                counts.absent += 1;
            } else if absent_node != Some(node) {
                counts.failing += 1;
            }
        }
        counts
    }
}

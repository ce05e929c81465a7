//! Computes the impact, severity, start and title of a group.

use super::model::{Cause, Group, Severity, State, Symptom, distinct};
use super::outages;
use crate::InstanceView;
use rumormill_core::Health;
use rumormill_core::ordered::Map;
use rumormill_core::service_name;
use rumormill_core::sort::sort_by;

/// Instances that fail within this many microseconds of each other form one wave. Three default check intervals.
const WAVE_US: u64 = 30_000_000;

/// The default interval of health checks, by which the instances of one outage can differ. In microseconds.
const CHECK_INTERVAL_US: u64 = 10_000_000;

/// Maximum number of services that a title names.
const NAMED_MAX: usize = 3;

/// The current instances of each service, by its normalized name.
pub(super) struct Services<'a>(Map<String, Vec<&'a InstanceView>>);

impl<'a> Services<'a> {
    pub(super) fn new(instances: &'a [InstanceView]) -> Self {
        let mut services: Map<String, Vec<&InstanceView>> = Map::new();
        for instance in instances {
            services.or_default(service_name::normalize(&instance.name)).push(instance);
        }
        Self(services)
    }

    fn instances(&'a self, name: &str) -> &'a [&'a InstanceView] {
        self.0.get(&service_name::normalize(name)).map_or(&[], Vec::as_slice)
    }

    /// Returns `true` if a service has no usable instance, unless all of them are in maintenance.
    fn is_down(&self, name: &str) -> bool {
        let instances = self.instances(name);
        instances.iter().all(|instance| instance.health == Health::Down)
            && instances.iter().any(|instance| instance.maintenance.is_none())
    }
}

/// Builds the group for symptoms that are sorted by their start.
pub(super) fn group(cause: Cause, symptoms: Vec<Symptom>, services: &Services<'_>) -> Group {
    let state = symptoms.iter().map(|symptom| symptom.state).min().expect("a group has a symptom");
    let mut group = Group {
        cause,
        severity: Severity::Info,
        peak: Severity::Info,
        headline: String::new(),
        title: String::new(),
        reason: most_frequent_reason(&symptoms, state),
        since_us: None,
        began_earlier: false,
        until_us: symptoms.iter().filter_map(|symptom| symptom.until_us).max(),
        services: distinct(symptoms.iter().flat_map(|symptom| symptom.services.clone()).collect()),
        symptoms,
        outage_size: 0,
        instance_count: 0,
    };
    if group.is_open() && state != State::Maintenance {
        assess(&mut group, state, services);
    }
    group.peak = group.severity.min(recorded_peak(&group, state));
    if let Some(&Symptom { since_us, began_earlier, .. }) = onset(&group, state) {
        group.since_us = since_us;
        group.began_earlier = began_earlier;
    }
    group.headline = headline(&group, state);
    group.title = format!("{}{}", group.headline, impact(&group, services));
    group
}

/// Sets the impact and the severity of an open failure.
fn assess(group: &mut Group, state: State, services: &Services<'_>) {
    sort_by(&mut group.services, |a, b| services.is_down(b).cmp(&services.is_down(a)));
    let nodes = distinct(group.symptoms.iter().map(|symptom| &symptom.node).collect());
    // The instances of a suspected node are still in use.
    if state != State::Suspect {
        for name in &group.services {
            let instances = services.instances(name);
            let down = instances.iter().filter(|instance| instance.health == Health::Down);
            let count = down.filter(|instance| nodes.binary_search(&&instance.node).is_ok()).count();
            group.instance_count += count;
            if services.is_down(name) {
                group.outage_size += count;
            }
        }
    }
    let is_critical = group.outage_size > 0 || is_critical_for_node(&group.cause, state);
    group.severity = if is_critical { Severity::Critical } else { Severity::Warning };
}

fn is_critical_for_node(cause: &Cause, state: State) -> bool {
    let is_node_down = matches!(cause, Cause::Unreachable | Cause::Partition(_)) && state == State::Down;
    is_node_down
        || matches!(
            state,
            State::Merged | State::DiskFault | State::Held | State::Disconnected | State::Stalled
        )
}

/// Returns the worst severity that the records show.
fn recorded_peak(group: &Group, state: State) -> Severity {
    match group.cause {
        Cause::Maintenance(_) | Cause::NodeMaintenance(_) | Cause::Restart | Cause::Rumor => Severity::Info,
        _ if has_recorded_outage(group) || is_critical_for_node(&group.cause, state) => Severity::Critical,
        Cause::Leave if group.services.is_empty() => Severity::Info,
        _ => Severity::Warning,
    }
}

fn has_recorded_outage(group: &Group) -> bool {
    group.symptoms.iter().any(|symptom| !symptom.down_services.is_empty())
}

/// Returns the symptom with which the failure began. An old failure of one instance does not date the failure of its
/// service: a total outage begins with its last wave, and a partial one with its largest.
fn onset(group: &Group, state: State) -> Option<&Symptom> {
    let mut dated = group.symptoms.iter().filter(|symptom| symptom.since_us.is_some());
    if !group.is_open() || !matches!(group.cause, Cause::Service(_)) {
        return dated.next();
    }
    let worst: Vec<&Symptom> = dated.filter(|symptom| symptom.state == state).collect();
    let mut waves = worst.chunk_by(|a, b| b.since_us <= a.since_us.map(|us| us.saturating_add(WAVE_US)));
    let wave = if group.outage_size > 0 { waves.next_back() } else { waves.max_by_key(|wave| wave.len()) };
    Some(wave?[0])
}

fn most_frequent_reason(symptoms: &[Symptom], state: State) -> String {
    let mut counts: Map<&str, usize> = Map::new();
    for symptom in symptoms.iter().filter(|symptom| symptom.state == state && !symptom.reason.is_empty()) {
        *counts.or_default(&symptom.reason) += 1;
    }
    counts.iter().max_by_key(|(_, count)| **count).map_or("", |(reason, _)| reason).to_owned()
}

fn headline(group: &Group, state: State) -> String {
    let nodes = group.nodes();
    let subject = if let [node] = nodes[..] { node.to_string() } else { format_count(nodes.len(), "node") };
    let is = if group.is_open() { "is" } else { "was" };
    match &group.cause {
        Cause::Disk(node) => format!("The disk of {node} {is} failing"),
        Cause::Held if nodes.len() == 1 => format!("{subject} {is} held back"),
        Cause::Held => format!("{subject} held back"),
        Cause::Uplink => format!("{subject} {is} not connected to a hub"),
        Cause::Refusal => format!("{subject} refused another cluster"),
        Cause::Stall => format!("Replication to {subject} {is} stalled"),
        Cause::Merge => "Clusters merged".to_owned(),
        Cause::Service(name) if group.outage_size > 0 => format!("{name} is down"),
        Cause::Service(name) if !group.is_open() && has_recorded_outage(group) => past_outage(name, group),
        Cause::Service(name) if state == State::Degraded => format!("{name} {is} degraded"),
        Cause::Service(name) => format!("{name} {is} failing"),
        Cause::Host(node) => format!("All services on {node} are failing"),
        Cause::Unreachable if nodes.len() == 1 => format!("{subject} {is} {}", state.as_str()),
        Cause::Unreachable if state == State::Suspect => format!("{subject} suspected"),
        Cause::Unreachable => format!("{subject} unreachable"),
        Cause::Partition(_) => "Partition".to_owned(),
        Cause::Rumor => format!("{subject} briefly suspected"),
        Cause::Restart => format!("{subject} restarted"),
        Cause::Leave if nodes.len() == 1 => format!("{subject} left"),
        Cause::Leave => format!("{subject} have left the cluster"),
        Cause::NodeMaintenance(node) => format!("{node} is in maintenance"),
        Cause::Maintenance(_) => format!("Maintenance of {}", format_names(&group.services)),
    }
}

/// Describes a resolved outage. The group's period also covers partial failures and the pauses between outages.
fn past_outage(name: &str, group: &Group) -> String {
    let durations_us = outages::durations_us(&group.symptoms);
    let down_us: u64 = durations_us.iter().sum();
    let seconds = down_us.div_ceil(1_000_000);
    let starts = group.symptoms.iter().filter_map(|symptom| symptom.since_us);
    let period_us =
        group.until_us.zip(starts.min()).map_or(0, |(until_us, since_us)| until_us.saturating_sub(since_us));
    match durations_us.len() {
        0 | 1 if period_us <= down_us + CHECK_INTERVAL_US => format!("{name} was down"),
        0 | 1 => format!("{name} was failing, and down for {seconds} s"),
        count => format!("{name} was down {count} times, for {seconds} s in total"),
    }
}

/// Returns the text that follows the headline in the title.
fn impact(group: &Group, services: &Services<'_>) -> String {
    match &group.cause {
        Cause::Partition([larger, smaller]) => {
            format!(": {} and {}", format_count(larger.len(), "node"), format_count(smaller.len(), "node"))
        }
        Cause::Rumor => String::new(),
        Cause::Service(name) if group.is_open() => {
            // The count includes the instances on absent nodes, as that of the Services tab does.
            let instances = services.instances(name);
            let is_failing =
                |instance: &&&InstanceView| instance.health != Health::Up && instance.maintenance.is_none();
            let failing = if group.outage_size > 0 {
                instances.len()
            } else {
                instances.iter().filter(is_failing).count()
            };
            format!(": {failing} of {}", format_count(instances.len(), "instance"))
        }
        Cause::Maintenance(_) if group.is_open() => {
            let total = group.services.iter().map(|name| services.instances(name).len()).sum();
            format!(": {} of {}", group.symptoms.len(), format_count(total, "instance"))
        }
        Cause::Service(_) | Cause::Maintenance(_) => {
            let instances = group.symptoms.iter().map(|symptom| (&symptom.node, &symptom.instance));
            format!(": {}", format_count(distinct(instances.collect()).len(), "instance"))
        }
        _ if group.services.is_empty() => String::new(),
        _ if group.symptoms.iter().all(|symptom| symptom.state == State::Suspect) => String::new(),
        Cause::Host(_) => format!(": {}", format_names(&group.services)),
        _ if group.is_open() => format!(", which affects {}", format_names(&group.services)),
        _ => format!(", which affected {}", format_names(&group.services)),
    }
}

fn format_count(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn format_names(names: &[String]) -> String {
    match names {
        [first, second, rest @ ..] if names.len() > NAMED_MAX => {
            format!("{first}, {second} and {} more services", rest.len())
        }
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

//! The health of the whole cluster, for the status line and the Overview tab.

use crate::format::counted;
use crate::live::model::labels::{Severity, short};
use crate::live::model::nodes_tab::members::{Health, MemberRow, SyncStatus};
use crate::live::model::services::Counts;
use crate::live::model::state::View;
use crate::live::model::values::shown_key;
use rumormill_api::ConditionKind;
use rumormill_api::causes::{self, Cause, Group, Input};
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_core::NodeId;

/// The longest key that fits in the status line of a phone.
const KEY_BYTES_MAX: usize = 24;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// The number of members that are expected to be up.
    pub nodes: usize,
    pub nodes_up: usize,
    pub nodes_in_sync: usize,
    pub instances: Counts,
    /// The incidents, grouped by cause and sorted by impact.
    pub groups: Vec<Group>,
    /// The number of failed rollouts that are open incidents. They are not among the groups.
    pub failed_rollouts: usize,
    /// The number of open incidents of deployments and of leaves. They are not among the groups.
    pub failed_deployments: usize,
    /// The severity of the worst open outage of leaves.
    leaves_severity: Severity,
    /// The problems, worst first.
    pub problems: Vec<Problem>,
    /// The noun for one node in the status line. In a demo, it says whether the nodes are real.
    node_noun: &'static str,
}

/// An entry of the status line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub severity: Severity,
    pub text: String,
}

impl Summary {
    pub fn new(view: &View, rows: &[MemberRow]) -> Self {
        let expected = || rows.iter().filter(|row| row.is_expected());
        let nodes = |severity, state: &str, is_wanted: &dyn Fn(&MemberRow) -> bool| {
            let mut matching = expected().filter(|row| is_wanted(row));
            let text = match (matching.next()?, matching.count()) {
                (row, 0) => format!("{} {state}", short(&row.id)),
                (_, others) => format!("{} nodes {state}", others + 1),
            };
            Some(Problem { severity, text })
        };
        let mut instances = Counts::of(view.instances());
        for service in &view.queries.inventory.leaf_services {
            instances.add_leaves(service);
        }
        let groups = groups(view);
        let failures = groups.iter().filter(|group| group.needs_attention());
        let failures =
            failures.map(|group| Problem { severity: group.severity, text: group.headline.clone() });
        let rollouts = view
            .queries
            .rollouts
            .incidents()
            .map(|rollout| Problem { severity: Severity::Warning, text: rollout_headline(rollout) });
        let inventory = &view.queries.inventory;
        let deployments = || inventory.incidents.iter().filter(|incident| incident.is_open());
        let drift = deployments()
            .map(|incident| Problem { severity: incident.severity(), text: deployment_headline(incident) });
        let unknown_drift = inventory
            .error
            .as_ref()
            .map(|_| Problem { severity: Severity::Warning, text: "Drift is unknown".to_owned() });
        let outages = deployments().filter(|incident| incident.service.is_some());
        let unchecked = view.instances().iter().find(|instance| instance.ignored_check().is_some());
        let unchecked = unchecked.map(|instance| Problem {
            severity: Severity::Warning,
            text: format!("{} has a rejected check", instance.name),
        });
        // A node that leaves stops receiving updates, so it cannot judge the cluster's health.
        let leaving = rows.iter().find(|row| row.is_self && row.health == Health::Left);
        let leaving = leaving.map(|own| Problem {
            severity: Severity::Warning,
            text: format!("{} is leaving", short(&own.id)),
        });
        // Only the affected node knows about these problems, so they have no incident.
        let warnings = [
            leaving,
            nodes(Severity::Warning, "with a storage problem", &|row| row.warning.is_some()),
            // A fanout of 0 disables anti-entropy and failure detection, so the other figures cannot be trusted.
            nodes(Severity::Warning, "with fanout 0", &|row| row.health.is_up() && row.fanout == Some(0)),
            nodes(Severity::Warning, "out of sync", &|row| {
                row.sync < SyncStatus::Unknown && !matches!(row.sync, SyncStatus::Unwell(_))
            }),
        ];
        // These two conditions usually follow from an incident, which says more.
        let has_failure = groups.iter().any(Group::needs_attention);
        let unwell = expected().filter_map(|row| match row.sync {
            SyncStatus::Unwell(ConditionKind::CutOff | ConditionKind::Held) if has_failure => None,
            SyncStatus::Unwell(kind) => {
                Some(Problem { severity: Severity::Warning, text: format!("{} is {kind}", short(&row.id)) })
            }
            _ => None,
        });
        let all = failures.chain(unwell).chain(rollouts).chain(drift).chain(unknown_drift).chain(unchecked);
        let (mut problems, lesser): (Vec<_>, Vec<_>) =
            all.partition(|problem| problem.severity == Severity::Critical);
        problems.extend(lesser);
        problems.extend(warnings.into_iter().flatten());
        Self {
            nodes: expected().count(),
            nodes_up: expected().filter(|row| row.health.is_up()).count(),
            nodes_in_sync: expected().filter(|row| row.sync.is_in_sync()).count(),
            instances,
            failed_rollouts: view.queries.rollouts.incidents().count(),
            failed_deployments: deployments().count(),
            leaves_severity: outages.map(DeploymentIncident::severity).min().unwrap_or(Severity::Info),
            problems,
            groups,
            node_noun: node_noun(view),
        }
    }

    /// Returns the open incidents, including maintenance.
    pub fn open(&self) -> impl Iterator<Item = &Group> {
        self.groups.iter().take_while(|group| group.is_open())
    }

    /// Returns the number of open incidents, without maintenance.
    pub fn failure_count(&self) -> usize {
        self.open().filter(|group| group.needs_attention()).count()
            + self.failed_rollouts
            + self.failed_deployments
    }

    /// Returns the severity of the worst open incident. Failed rollouts, drift and halts are warnings.
    pub fn worst_severity(&self) -> Severity {
        let severity = self.severity(&|_| true).min(self.leaves_severity);
        if self.failed_rollouts + self.failed_deployments > 0 {
            severity.min(Severity::Warning)
        } else {
            severity
        }
    }

    /// Returns the severity of the worst open incident that `is_wanted` selects.
    pub fn severity(&self, is_wanted: &dyn Fn(&Group) -> bool) -> Severity {
        self.open().find(|group| is_wanted(group)).map_or(Severity::Info, |group| group.severity)
    }

    /// Returns the severity of the worst open incident of unreachable nodes.
    pub fn nodes_severity(&self) -> Severity {
        self.severity(&|group| group.cause == Cause::Unreachable)
    }

    /// Returns the severity of the worst open incident that makes instances fail.
    pub fn services_severity(&self) -> Severity {
        if self.instances.failing() == 0 {
            return Severity::Info;
        }
        self.severity(&|group| !group.services.is_empty()).min(self.leaves_severity)
    }

    /// Returns the severity of the worst open incident of a node or of its instances.
    pub fn node_severity(&self, node: &NodeId) -> Severity {
        self.severity(&|group| group.symptoms.iter().any(|symptom| symptom.node == *node))
    }

    /// Returns the status line, which starts with the worst problem, and that problem's severity.
    pub fn status(&self) -> (Severity, String) {
        match self.problems.as_slice() {
            [] => {}
            [only] => return (only.severity, only.text.clone()),
            [Problem { severity, text }, others @ ..] => {
                return (*severity, format!("{text} · {} more", others.len()));
            }
        }
        if let Some(maintenance) = self.open().next() {
            return (Severity::Info, maintenance.headline.clone());
        }
        let state = if self.nodes > 1 && self.nodes_in_sync == self.nodes { "in sync" } else { "up" };
        let nodes = counted(self.nodes, self.node_noun, &format!("{}s", self.node_noun));
        (Severity::Info, format!("{nodes}, {state}"))
    }
}

fn node_noun(view: &View) -> &'static str {
    if view.is_simulated() {
        "simulated node"
    } else if view.demo_kind().is_some() {
        "real node"
    } else {
        "node"
    }
}

/// Returns the incidents, grouped by cause and sorted by impact.
pub fn groups(view: &View) -> Vec<Group> {
    let members: Vec<_> = view.members().collect();
    causes::group(&Input {
        members: &members,
        instances: view.instances(),
        maintenance: &view.queries.maintenance,
        records: &view.queries.incidents.all,
        reconnections: &view.queries.incidents.reconnections,
    })
}

fn rollout_headline(rollout: &RolloutView) -> String {
    if rollout.state == RolloutState::Committed {
        return "A rollout committed despite a failure".to_owned();
    }
    let key = shown_key(&rollout.key);
    if key.len() > KEY_BYTES_MAX { "A rollout failed".to_owned() } else { format!("Rollout of {key} failed") }
}

fn deployment_headline(incident: &DeploymentIncident) -> String {
    if let Some(service) = &incident.service {
        let state = if incident.is_critical { "down" } else { "failing" };
        return format!("{service} is {state} on leaves");
    }
    let key = shown_key(&incident.key);
    let subject = if key.len() > KEY_BYTES_MAX { "A key" } else { &key };
    let state = match incident.kind.as_str() {
        DeploymentIncident::DRIFT => "has drifted",
        DeploymentIncident::HALT => "is halted",
        DeploymentIncident::STALL => "has stalled",
        _ => "has an incident",
    };
    format!("{subject} {state}")
}

/// Returns the title and text of a warning if the connected node considers at least half of the nodes down,
/// and more than one.
pub fn partition_warning(rows: &[MemberRow]) -> Option<(String, String)> {
    let own = short(&rows.iter().find(|row| row.is_self)?.id);
    let nodes = || rows.iter().filter(|row| row.is_expected() && !row.is_browser_tab);
    let down = nodes().filter(|row| row.health == Health::Down).count();
    let all = nodes().count();
    (down > 1 && down * 2 >= all).then(|| {
        let text = format!(
            "They have stopped, or {own} is on the smaller side of a network partition. Writes do not cross a \
             partition until it heals."
        );
        (format!("{own} cannot reach {down} of {all} nodes"), text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{
        changed, drifted_inventory, failed_rollouts, id, instance, member, own, reported, snapshot, status,
    };
    use crate::live::model::nodes_tab::members::rows;
    use crate::live::model::sources::queries::Report;
    use rumormill_api::{InstanceView, demo};
    use rumormill_core::{Health as Check, Status};

    /// Returns a view of `a`, a closed browser tab, and `others`.
    fn view(others: &[(&str, Status)], instances: Vec<InstanceView>) -> View {
        let mut tab = member("tab", Status::Down);
        tab.address = None;
        let others =
            others.iter().map(|(name, status)| changed(reported(name, 5, 0), |view| view.status = *status));
        let mut view = View::default();
        view.apply(snapshot(1, status("a", 5), others.chain([own("a"), tab]).collect()), 1_000);
        view.queries.instances = Some(instances);
        view
    }

    #[test]
    fn status_line_starts_with_the_worst_problem() {
        let check = |others: &[(&str, Status)], health: &[Check], severity, text: &str| {
            let view = view(others, health.iter().map(|health| instance("a", "shop", *health)).collect());
            assert_eq!(Summary::new(&view, &rows(&view, 1_000)).status(), (severity, text.to_owned()));
        };
        let alive = ("b", Status::Alive);
        let down = ("c", Status::Down);
        check(&[], &[], Severity::Info, "1 node, up");
        check(&[alive, ("l", Status::Left)], &[Check::Up], Severity::Info, "2 nodes, in sync");
        check(&[alive], &[Check::Up, Check::Down], Severity::Warning, "shop is failing");
        check(&[alive], &[Check::Down], Severity::Critical, "shop is down");
        check(&[("b", Status::Suspect), down], &[], Severity::Critical, "2 nodes unreachable");
        check(&[down], &[Check::Down], Severity::Critical, "shop is down · 1 more");
        check(&[("b", Status::Down), down], &[], Severity::Critical, "2 nodes unreachable");
    }

    #[test]
    fn status_line_of_a_demo_says_whether_its_nodes_are_real() {
        let simulated_address = format!("ws://{}/gossip", demo::FIRST_HOST);
        for (address, expected) in [
            ("ws://127.0.0.1:7700/gossip", "2 real nodes, in sync"),
            (&simulated_address, "2 simulated nodes, in sync"),
        ] {
            let mut view = view(&[("b", Status::Alive)], vec![]);
            let own = &mut view.members.get_mut(&id("a")).unwrap().view;
            own.address = Some(address.to_owned());
            own.tags = serde_json::from_value(serde_json::json!({ demo::TAG: "shop" })).unwrap();
            assert_eq!(Summary::new(&view, &rows(&view, 1_000)).status().1, expected);
        }
    }

    #[test]
    fn cluster_is_not_healthy_while_the_connected_node_leaves() {
        for status in [Status::Leaving, Status::Left] {
            let mut view = view(&[], vec![]);
            view.status.as_mut().unwrap().status = status;
            assert_eq!(
                Summary::new(&view, &rows(&view, 1_000)).status(),
                (Severity::Warning, "a is leaving".to_owned())
            );
        }
    }

    #[test]
    fn disabled_gossip_is_a_problem() {
        let mut view = View::default();
        let mut status = status("a", 5);
        status.tuning.fanout = 0;
        view.apply(snapshot(1, status, vec![own("a")]), 1_000);
        assert_eq!(
            Summary::new(&view, &rows(&view, 1_000)).status(),
            (Severity::Warning, "a with fanout 0".into())
        );
    }

    #[test]
    fn settings_from_before_a_restart_are_ignored() {
        let mut view = view(&[("b", Status::Alive)], vec![]);
        let mut status = status("b", 5);
        status.tuning.fanout = 0;
        status.generation = member("b", Status::Alive).generation;
        let details = serde_json::from_value(serde_json::to_value(status).unwrap()).unwrap();
        view.queries.reports.insert(id("b"), Report { details, ..Report::default() });
        let severity = |view: &View| Summary::new(view, &rows(view, 1_000)).status().0;
        assert_eq!(severity(&view), Severity::Warning);
        view.members.get_mut(&id("b")).unwrap().view.generation.0 += 1;
        assert_eq!(severity(&view), Severity::Info);
    }

    #[test]
    fn partition_warning_appears_if_half_of_the_nodes_are_down() {
        let title = |others: &[(&str, Status)]| {
            partition_warning(&rows(&view(others, vec![]), 1_000)).map(|(title, _)| title)
        };
        let down = Status::Down;
        let alive = Status::Alive;
        assert_eq!(title(&[("b", down)]), None);
        assert_eq!(title(&[("b", down), ("c", down), ("d", alive), ("e", alive)]), None);
        let half = title(&[("b", down), ("c", down), ("d", alive), ("e", Status::Left)]);
        assert_eq!(half.as_deref(), Some("a cannot reach 2 of 4 nodes"));
    }

    #[test]
    fn drift_is_one_incident_for_each_key() {
        let mut view = view(&[], vec![]);
        view.queries.inventory.on_response(Ok(drifted_inventory("shop/conf")), 0);
        let summary = Summary::new(&view, &rows(&view, 1_000));
        assert_eq!(summary.status(), (Severity::Warning, "shop/conf has drifted".to_owned()));
        assert_eq!(summary.worst_severity(), Severity::Warning);
        assert_eq!(summary.failure_count(), 1);
    }

    #[test]
    fn halt_is_a_problem_until_it_ends() {
        let mut view = view(&[], vec![]);
        let mut halt = DeploymentIncident::default();
        halt.key = "shop/conf".to_owned();
        halt.kind = DeploymentIncident::HALT.to_owned();
        halt.since_us = Some(1);
        view.queries.inventory.on_incidents(vec![halt.clone()]);
        let summary = Summary::new(&view, &rows(&view, 1_000));
        assert_eq!(summary.status(), (Severity::Warning, "shop/conf is halted".to_owned()));
        halt.until_us = Some(2);
        view.queries.inventory.on_incidents(vec![halt]);
        assert_eq!(Summary::new(&view, &rows(&view, 1_000)).failure_count(), 0);
    }

    #[test]
    fn cluster_is_not_healthy_if_its_inventory_fails_to_load() {
        let mut view = view(&[], vec![]);
        view.queries.inventory.on_response(Err("HTTP status 502".to_owned()), 0);
        let summary = Summary::new(&view, &rows(&view, 1_000));
        assert_eq!(summary.status(), (Severity::Warning, "Drift is unknown".to_owned()));
    }

    #[test]
    fn failed_rollout_is_an_incident_that_ranks_below_an_outage() {
        for (health, severity, text, count) in [
            (Check::Up, Severity::Warning, "Rollout of app/config failed", 1),
            (Check::Down, Severity::Critical, "shop is down · 1 more", 2),
        ] {
            let mut view = view(&[], vec![instance("a", "shop", health)]);
            view.queries.rollouts.on_response(Ok(failed_rollouts("app/config")), 0);
            let summary = Summary::new(&view, &rows(&view, 1_000));
            assert_eq!(summary.status(), (severity, text.to_owned()));
            assert_eq!(summary.worst_severity(), severity);
            assert_eq!(summary.failure_count(), count);
        }
    }
}

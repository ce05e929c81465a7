//! The fleet: one tile for each machine, grouped by revision or by zone.

use crate::format::{counted, natural_order};
use crate::live::model::nodes_tab::members::{Health, MemberRow, SyncStatus};
use crate::live::model::overview_tab::remedy::Remedy;
use crate::live::model::sources::inventory::{revision_label, runs_deployed_version};
use crate::live::model::state::View;
use crate::live::model::values::shown_key;
use rumormill_api::causes::untimed;
use rumormill_api::inventory::{DeploymentView, MachineHealth, MachineState, MachineView};
use rumormill_api::leaves::LeafView;
use rumormill_core::ordered::Map;
use rumormill_core::sort::sort_by;

/// Maximum number of machines that Overview shows without tiles.
const GRAPH_MAX: usize = 12;

/// Maximum number of failing instances that the causes of a tile name.
const INSTANCES_MAX: usize = 5;

/// The health of a machine. The worst sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// An instance is down.
    Failing,
    /// The node is suspected, lags or has a storage problem, an instance is degraded, or a consumer has a warning.
    Warning,
    /// The node is down, has left, or is no longer a member.
    Absent,
    /// The connected node has not listed its instances yet.
    Unknown,
    Maintenance,
    Healthy,
}

impl Condition {
    pub const ALL: [Self; 6] =
        [Self::Failing, Self::Warning, Self::Absent, Self::Unknown, Self::Maintenance, Self::Healthy];

    pub fn as_str(self) -> &'static str {
        ["failing", "warning", "absent", "unknown", "maintenance", "healthy"][self as usize]
    }

    fn of_leaf(machine: &MachineView) -> Self {
        match machine.health {
            _ if !machine.is_online => Self::Absent,
            Some(MachineHealth::Up) => Self::Healthy,
            Some(MachineHealth::Maintenance) => Self::Maintenance,
            Some(MachineHealth::Degraded) => Self::Warning,
            _ if machine.has_failing_service() => Self::Failing,
            _ if machine.is_confirmed => Self::Healthy,
            _ => Self::Unknown,
        }
    }

    fn of(row: &MemberRow, view: &View) -> Self {
        let has_warning =
            row.instances.degraded > 0 || row.warning.is_some() || row.sync < SyncStatus::Unknown;
        match row.health {
            Health::Down | Health::Left => Self::Absent,
            _ if row.instances.down > 0 => Self::Failing,
            _ if row.health != Health::Alive || has_warning => Self::Warning,
            _ if view.queries.instances.is_none() => Self::Unknown,
            _ if row.instances.maintenance > 0 => Self::Maintenance,
            _ => Self::Healthy,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tile {
    pub node: String,
    pub condition: Condition,
    /// Whether the machine has drifted from any key.
    pub has_drift: bool,
    /// The number of further leaves for which the tile stands.
    pub similar: u32,
}

impl Tile {
    /// Returns the number of machines for which these tiles stand.
    pub fn count<'a>(tiles: impl Iterator<Item = &'a Self>) -> usize {
        tiles.map(|tile| 1 + tile.similar as usize).sum()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TileGroup {
    pub title: String,
    /// The tiles, with problems first.
    pub tiles: Vec<Tile>,
}

#[derive(Debug, Clone, Copy)]
pub enum Grouping<'a> {
    Revision(&'a DeploymentView),
    Zone,
}

/// A leaf in the Nodes tab.
#[derive(Debug, Default)]
pub struct LeafRow<'a> {
    pub name: &'a str,
    /// `None` if only the inventory lists the leaf.
    pub listed: Option<&'a LeafView>,
    pub machines: Vec<&'a MachineView>,
}

impl LeafRow<'_> {
    pub fn condition(&self) -> Condition {
        let is_connected = self.listed.is_some_and(|leaf| leaf.hub.is_some());
        let without_reports = if is_connected { Condition::Unknown } else { Condition::Absent };
        self.machines.iter().map(|machine| Condition::of_leaf(machine)).min().unwrap_or(without_reports)
    }

    pub fn needs_attention(&self) -> bool {
        self.machines.iter().any(|machine| machine.is_drift || machine.has_failing_service())
    }
}

/// A problem of a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub cause: String,
    pub remedy: Option<Remedy>,
    /// The service whose page has the possible causes.
    pub service: Option<String>,
}

/// Returns `true` if the stage would say too little about the machines, or would omit leaves.
pub fn needs_tiles(view: &View) -> bool {
    if view.queries.inventory.all_machines().any(|machine| machine.is_leaf) {
        return true;
    }
    let mut members = view.members().filter(|member| !rumormill_api::causes::is_browser_tab(member));
    members.nth(GRAPH_MAX).is_some() || view.queries.inventory.deployments.iter().any(has_many_nodes)
}

fn has_many_nodes(deployment: &DeploymentView) -> bool {
    let mut nodes = Vec::new();
    for machine in &deployment.machines {
        if !nodes.contains(&&machine.node) {
            nodes.push(&machine.node);
        }
        if nodes.len() > GRAPH_MAX {
            return true;
        }
    }
    false
}

/// Returns every member other than a browser tab, and every leaf and former member that the inventory lists.
pub fn groups(view: &View, rows: &[MemberRow], grouping: Grouping<'_>) -> Vec<TileGroup> {
    let mut tiles: Map<&str, Tile> = Map::new();
    let mut zones: Map<&str, &str> = Map::new();
    for row in rows.iter().filter(|row| !row.is_browser_tab) {
        let node = row.id.as_str();
        tiles.insert(
            node,
            Tile { node: node.to_owned(), condition: Condition::of(row, view), has_drift: false, similar: 0 },
        );
        zones.insert(node, &row.zone);
    }
    for machine in view.queries.inventory.all_machines() {
        let condition = if machine.is_leaf { Condition::of_leaf(machine) } else { Condition::Absent };
        let new_tile = || Tile { node: machine.node.clone(), condition, has_drift: false, similar: 0 };
        let tile = tiles.or_insert_with(&machine.node, new_tile);
        tile.has_drift |= machine.is_drift;
        if machine.is_online && !machine.warnings.is_empty() {
            tile.condition = tile.condition.min(Condition::Warning);
        }
        if machine.is_leaf {
            tile.condition = tile.condition.min(condition);
            tile.similar = tile.similar.max(machine.similar);
        }
    }
    let mut machines: Map<&str, &MachineView> = Map::new();
    if let Grouping::Revision(deployment) = grouping {
        // Problems come first, so they decide the group of a node with several directories.
        for machine in &deployment.machines {
            machines.or_insert_with(&machine.node, || machine);
        }
    }
    let mut by_heading: Map<Heading, Vec<Tile>> = Map::new();
    for (node, tile) in tiles.iter() {
        let heading = match grouping {
            Grouping::Revision(deployment) => Heading::of_revision(deployment, machines.get(node).copied()),
            Grouping::Zone => Heading::of_zone(zones.get(node).copied().unwrap_or_default()),
        };
        let mut tile = tile.clone();
        if let Grouping::Revision(_) = grouping {
            tile.similar = machines.get(node).map_or(0, |machine| machine.similar);
        }
        by_heading.or_default(heading).push(tile);
    }
    let mut groups = Vec::new();
    for (heading, tiles) in by_heading.iter_mut() {
        let rank = |tile: &Tile| (!tile.has_drift, tile.condition);
        sort_by(tiles, |a, b| rank(a).cmp(&rank(b)).then_with(|| natural_order(&a.node, &b.node)));
        groups.push(TileGroup { title: heading.title.clone(), tiles: std::mem::take(tiles) });
    }
    if let ([only], Grouping::Zone) = (&mut groups[..], grouping)
        && zones.values().all(|zone| zone.is_empty())
    {
        only.title = "All machines".to_owned();
    }
    groups
}

/// Returns the leaves that have tiles, and those in `listed`, with problems first.
pub fn leaf_rows<'a>(view: &'a View, listed: &[&'a LeafView]) -> Vec<LeafRow<'a>> {
    let mut by_name: Map<&str, LeafRow<'_>> = Map::new();
    for machine in view.queries.inventory.all_machines().filter(|machine| machine.is_leaf) {
        let row = by_name.or_default(&machine.node);
        row.name = &machine.node;
        row.machines.push(machine);
    }
    for leaf in listed {
        let machines = leaf.machines.iter().map(|(_, machine)| machine).collect();
        by_name.insert(&leaf.name, LeafRow { name: &leaf.name, listed: Some(leaf), machines });
    }
    let mut rows: Vec<_> = by_name.iter_mut().map(|(_, row)| std::mem::take(row)).collect();
    let rank = |row: &LeafRow<'_>| (!row.needs_attention(), row.condition());
    sort_by(&mut rows, |a, b| rank(a).cmp(&rank(b)).then_with(|| natural_order(a.name, b.name)));
    rows
}

/// Identifies a group. Groups are listed in this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Heading {
    rank: u8,
    title: String,
}

impl Heading {
    /// Earlier revisions come first, because their groups are usually short and contain the problems.
    fn of_revision(deployment: &DeploymentView, machine: Option<&MachineView>) -> Self {
        let Some(machine) = machine else { return Self { rank: 3, title: "Without this key".to_owned() } };
        let rank = match machine.revision {
            None => 1,
            Some(_) if runs_deployed_version(deployment, machine) => 2,
            Some(_) => 0,
        };
        Self { rank, title: revision_label(deployment, machine) }
    }

    fn of_zone(zone: &str) -> Self {
        match zone {
            "" => Self { rank: 1, title: "No known zone".to_owned() },
            _ => Self { rank: 0, title: shown_key(zone) },
        }
    }
}

/// Returns the problems of a machine. `row` is `None` if the machine is not a member.
pub fn findings(view: &View, node: &str, row: Option<&MemberRow>) -> Vec<Finding> {
    let mut machines = view.queries.inventory.all_machines();
    let mut findings = match machines.find(|machine| machine.is_leaf && machine.node == node) {
        Some(leaf) if leaf.is_online => Vec::new(),
        Some(_) => {
            let cause = "The leaf is not connected to a hub.".to_owned();
            vec![Finding { cause, remedy: Some(Remedy::of_absent_leaf()), service: None }]
        }
        None => node_findings(view, node, row),
    };
    for deployment in &view.queries.inventory.deployments {
        for machine in deployment.machines.iter().filter(|machine| machine.node == node) {
            if machine.state != MachineState::Current
                || !machine.warnings.is_empty()
                || (machine.is_leaf && machine.is_online && !machine.is_confirmed)
            {
                let key = shown_key(&deployment.key);
                let cause = format!("{key}: {}; {}", machine.state.as_str(), machine.describe());
                findings.push(Finding {
                    cause,
                    remedy: Remedy::of_machine(deployment, machine, view.instances()),
                    service: None,
                });
            }
        }
    }
    findings
}

fn node_findings(view: &View, node: &str, row: Option<&MemberRow>) -> Vec<Finding> {
    let plain = |cause: String| Finding { cause, remedy: None, service: None };
    let absent =
        |cause: &str| vec![Finding { remedy: Some(Remedy::of_absent_node(node)), ..plain(cause.to_owned()) }];
    let Some(row) = row else { return absent("The node is no longer a member. This is its last report.") };
    let mut findings = match row.health {
        Health::Down => {
            return absent("The node does not respond. It has stopped, or it is beyond a partition.");
        }
        Health::Left if row.is_forgotten(view) => {
            return vec![plain(
                "The node has been forgotten, and will be removed within 30 seconds.".to_owned(),
            )];
        }
        Health::Left => return absent("The node has left the cluster."),
        Health::Alive => Vec::new(),
        other => vec![plain(format!("The node is {}.", other.as_str()))],
    };
    findings.extend(row.warning.clone().map(plain));
    findings.extend(row.sync_problem().map(|problem| plain(format!("The node is {problem}."))));
    let mut failing = view.instances().iter().filter(|instance| {
        instance.node == row.id
            && (instance.health != rumormill_core::Health::Up || instance.maintenance.is_some())
    });
    for instance in failing.by_ref().take(INSTANCES_MAX) {
        let (state, reason) = match &instance.maintenance {
            Some(reason) => ("in maintenance", reason.as_str()),
            None => (instance.health.as_str(), untimed(&instance.reason)),
        };
        let separator = if reason.is_empty() { "" } else { ": " };
        let cause = format!("{} is {state}{separator}{reason}", instance.id);
        findings.push(Finding { service: Some(instance.name.clone()), ..plain(cause) });
    }
    let omitted = failing.count();
    if omitted > 0 {
        findings.push(plain(format!(
            "The node's page lists {}.",
            counted(omitted, "more instance", "more instances")
        )));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{drifted_inventory, instance, member, own, snapshot, status};
    use crate::live::model::nodes_tab::members::rows;
    use crate::live::model::overview_tab::summary::Summary;
    use rumormill_core::{Health as Check, Status};

    /// Returns a view in which n3 is down, the shop fails on n2, n4 and n5 have drifted, and n10 is no longer a member.
    fn view() -> View {
        let mut members = vec![own("n1"), member("n3", Status::Down)];
        members.extend(["n2", "n4", "n5"].map(|name| member(name, Status::Alive)));
        let mut view = View::default();
        view.apply(snapshot(1, status("n1", 1), members), 0);
        view.queries.instances = Some(vec![instance("n2", "shop", Check::Down)]);
        view.queries.inventory.on_response(Ok(drifted_inventory("shop/conf")), 0);
        view
    }

    fn describe(view: &View, grouping: Grouping<'_>) -> Vec<String> {
        let tile = |tile: &Tile| {
            format!("{} {}{}", tile.node, tile.condition.as_str(), if tile.has_drift { " drift" } else { "" })
        };
        let group = |group: &TileGroup| {
            format!("{}: {}", group.title, group.tiles.iter().map(tile).collect::<Vec<_>>().join(", "))
        };
        groups(view, &rows(view, 0), grouping).iter().map(group).collect()
    }

    #[test]
    fn every_machine_has_one_tile_with_problems_first() {
        let view = view();
        let expected = [
            "v1: n4 healthy drift, n3 absent",
            "v2 (deployed): n5 healthy drift, n2 failing, n10 absent",
            "Without this key: n1 healthy",
        ];
        assert_eq!(describe(&view, Grouping::Revision(&view.queries.inventory.deployments[0])), expected);
    }

    #[test]
    fn machine_is_not_healthy_before_the_instances_are_known() {
        let mut view = View::default();
        view.apply(snapshot(1, status("n1", 1), vec![own("n1")]), 0);
        assert_eq!(describe(&view, Grouping::Zone), ["All machines: n1 unknown"]);
    }

    #[test]
    fn tile_row_and_headline_of_a_leaf_agree() {
        for (state, health, is_online, condition, failure_count) in [
            (MachineState::Current, Some(MachineHealth::Down), true, Condition::Failing, 1),
            (MachineState::Pending, Some(MachineHealth::Unknown), true, Condition::Failing, 1),
            (MachineState::Current, Some(MachineHealth::Degraded), true, Condition::Warning, 1),
            (MachineState::Current, Some(MachineHealth::Down), false, Condition::Absent, 0),
            (MachineState::Current, Some(MachineHealth::Maintenance), true, Condition::Maintenance, 0),
            (MachineState::Trying, Some(MachineHealth::Up), true, Condition::Healthy, 0),
            (MachineState::Trying, None, true, Condition::Unknown, 0),
        ] {
            let mut leaf = MachineView::default();
            leaf.is_leaf = true;
            leaf.state = state;
            leaf.health = health;
            leaf.is_online = is_online;
            let deployments = ["a", "b"]
                .map(|key| serde_json::json!({ "key": key, "is_bundle": true, "machines": [leaf] }));
            let mut view = View::default();
            view.queries
                .inventory
                .on_response(Ok(serde_json::json!({ "deployments": deployments }).to_string()), 0);
            assert!(needs_tiles(&view));
            assert_eq!(groups(&view, &[], Grouping::Zone)[0].tiles[0].condition, condition, "{leaf:?}");
            assert_eq!(leaf_rows(&view, &[])[0].condition(), condition, "{leaf:?}");
            assert_eq!(Summary::new(&view, &[]).failure_count(), failure_count, "{leaf:?}");
        }
    }

    #[test]
    fn drift_and_absence_have_a_command() {
        let view = view();
        let rows = rows(&view, 0);
        for (node, expected) in [
            ("n1", None),
            ("n3", Some("rumormill forget n3")),
            ("n10", Some("rumormill forget n10")),
            ("n5", Some("rumormill deploy apply --retry --service=shop --repair shop/conf SOURCE_DIR")),
        ] {
            let findings = findings(&view, node, rows.iter().find(|row| row.id.as_str() == node));
            let command = findings.iter().find_map(|finding| finding.remedy.as_ref()?.command.as_deref());
            assert_eq!(command, expected, "{node}");
        }
    }
}

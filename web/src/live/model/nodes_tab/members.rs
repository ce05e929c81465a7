//! Derives each member's health, and its sync state relative to the connected node. The results are recomputed
//! from the view whenever they are displayed; nothing is stored.

use crate::draw::nodes::State;
use crate::format::{counted, natural_order};
use crate::live::model::labels;
use crate::live::model::services::Counts;
use crate::live::model::sources::queries::Details;
use crate::live::model::sources::replicas::Replica;
use crate::live::model::state::{SeenMember, View};
use rumormill_api::causes::is_browser_tab;
use rumormill_api::inventory::MachineState;
use rumormill_api::{CapacityLevel, ConditionKind, MemberView, NodeCondition, OutboundPeerView, SyncView};
use rumormill_core::ordered::Map;
use rumormill_core::{NodeId, Status, sort::sort_by};

/// A member is shown as unresponsive after a response has been pending for this many milliseconds. A normal
/// round trip is far shorter.
const UNRESPONSIVE_FROM_MS: u64 = 1_000;

/// Time that a write may take to reach a member before the member counts as behind, in microseconds (two
/// gossip rounds at the default interval).
pub const REPLICATION_US: u64 = 2_000_000;

/// A member's health. The variants that need the most attention sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Health {
    /// The member is marked as down.
    Down,
    /// The member failed a probe and has not refuted the suspicion yet.
    Suspect,
    /// The member is alive, but a response from it is overdue.
    Unresponsive,
    /// The member has started but has not joined yet.
    Joining,
    Alive,
    /// The member is leaving or has left gracefully.
    Left,
}

impl Health {
    pub const ALL: [Self; 6] =
        [Self::Down, Self::Suspect, Self::Unresponsive, Self::Joining, Self::Alive, Self::Left];

    /// Derives a member's health from its status and from how long the connected node has been waiting for
    /// its response.
    pub fn of(status: Status, unanswered_ms: Option<u64>) -> Self {
        match status {
            Status::Down => Self::Down,
            Status::Suspect => Self::Suspect,
            Status::Leaving | Status::Left => Self::Left,
            Status::Joining => Self::Joining,
            Status::Alive if unanswered_ms >= Some(UNRESPONSIVE_FROM_MS) => Self::Unresponsive,
            Status::Alive => Self::Alive,
        }
    }

    pub fn as_str(self) -> &'static str {
        ["down", "suspect", "unresponsive", "joining", "alive", "left"][self as usize]
    }

    /// Returns `true` if the member is running and not suspected.
    pub fn is_up(self) -> bool {
        matches!(self, Self::Unresponsive | Self::Joining | Self::Alive)
    }
}

impl From<Health> for State {
    fn from(health: Health) -> Self {
        [Self::Down, Self::Suspect, Self::Silent, Self::Joining, Self::Alive, Self::Left][health as usize]
    }
}

/// The writes that a member had seen at its last status report, compared with the connected node's. The
/// variants that need the most attention sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SyncStatus {
    /// The member states this condition, in which its writes prove nothing.
    Unwell(ConditionKind),
    /// The member had seen this many fewer writes than the connected node.
    Behind(u64),
    /// The member had seen this many more writes than the connected node.
    Ahead(u64),
    /// The member had seen as many writes as the connected node, but not the same ones.
    Diverged,
    /// The member has sent no report, or is not up.
    Unknown,
    /// The stores differ by no more than the writes of the last [`REPLICATION_US`].
    Replicating,
    /// The member had seen exactly the same writes as the connected node.
    InSync,
}

impl SyncStatus {
    pub fn is_in_sync(self) -> bool {
        matches!(self, Self::Replicating | Self::InSync)
    }

    pub fn label(self) -> String {
        let writes = |count: u64| counted(count as usize, "write", "writes");
        match self {
            Self::Unwell(kind) => kind.to_string(),
            Self::Behind(count) => format!("{} behind", writes(count)),
            Self::Ahead(count) => format!("{} ahead", writes(count)),
            Self::Diverged => "diverged".to_owned(),
            Self::Unknown => "unknown".to_owned(),
            Self::Replicating => "replicating".to_owned(),
            Self::InSync => "in sync".to_owned(),
        }
    }
}

/// The displayed state of one member, used by both the tables and the graph.
#[derive(Debug, Clone, PartialEq)]
pub struct MemberRow {
    pub id: NodeId,
    /// Whether this member is the connected node.
    pub is_self: bool,
    pub is_browser_tab: bool,
    /// Whether the member is a browser tab in a demo with a room. Only the room's own page counts and draws it.
    pub is_phone: bool,
    pub is_outbound_only: bool,
    /// The members to which a running outbound-only member keeps links.
    pub hubs: Vec<NodeId>,
    pub health: Health,
    pub address: Option<String>,
    /// The member's SWIM incarnation number.
    pub incarnation: u64,
    /// Whether the connected node has a connection to the member.
    pub is_linked: bool,
    /// Time for which the connected node has been waiting for a response from the member, in milliseconds.
    pub unanswered_ms: Option<u64>,
    pub sync: SyncStatus,
    /// The condition of a running member that has reported its status.
    pub condition: Option<NodeCondition>,
    /// The number of active members and the total number of members in this member's list.
    pub peers: Option<MemberCounts>,
    /// Age of the member's last status report, in milliseconds.
    pub report_age_ms: Option<u64>,
    /// The member's copy of the selected key, or `None` if no key is selected.
    pub replica: Option<Replica>,
    pub instances: Counts,
    /// The member's version, or an empty string if it has not responded to a query.
    pub version: String,
    pub uptime_ms: Option<u64>,
    /// The member's gossip fanout, if it is known.
    pub fanout: Option<u32>,
    pub zone: String,
    pub tags: String,
    /// A problem with the member's disk or store capacity.
    pub warning: Option<String>,
    pub installed: Installed,
}

/// A member's entries in the inventory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installed {
    /// The distinct revisions of its directories and files.
    pub revisions: Vec<String>,
    /// The state of its first directory or file that has drifted.
    pub drift: Option<MachineState>,
}

/// The size of a node's member list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberCounts {
    pub active: u32,
    pub known: u32,
}

impl MemberRow {
    /// Returns `true` if the member counts towards the size of the cluster. Members that have left do not, nor
    /// do browser nodes that are down, because closing a tab is routine.
    pub fn is_expected(&self) -> bool {
        !self.is_phone && (self.health.is_up() || (self.health != Health::Left && !self.is_browser_tab))
    }

    /// Returns `true` for a browser node that is down or has left. It is hidden by default.
    pub fn is_closed_tab(&self) -> bool {
        self.is_browser_tab
            && matches!(self.health, Health::Down | Health::Left)
            && self.instances.total() == 0
    }

    /// Returns `true` if an operator has forgotten the member, which closes the incident of its absence.
    pub fn is_forgotten(&self, view: &View) -> bool {
        let log = &view.queries.incidents;
        let has_incident =
            log.all.iter().any(|record| record.view.node == self.id && record.view.service.is_none());
        self.health == Health::Left && log.is_loaded() && has_incident && log.of_member(&self.id).is_none()
    }

    /// Completes the sentence "The node is …" if it is not well, or not in sync.
    pub fn sync_problem(&self) -> Option<String> {
        match self.sync {
            SyncStatus::Unwell(_) => self.condition.as_ref().map(NodeCondition::statement),
            sync if sync < SyncStatus::Unknown => Some(format!("not in sync ({})", sync.label())),
            _ => None,
        }
    }

    pub fn needs_attention(&self) -> bool {
        let is_failing =
            self.instances.failing() > 0 || self.warning.is_some() || self.sync < SyncStatus::Unknown;
        self.is_expected() && (self.health < Health::Joining || is_failing || self.installed.drift.is_some())
    }

    /// Returns the member's address without the usual `ws://` prefix and `/gossip` suffix.
    pub fn host(&self) -> &str {
        let address = self.address.as_deref().unwrap_or(if self.is_browser_tab {
            "browser node"
        } else if self.is_outbound_only {
            "outbound-only"
        } else {
            "no address"
        });
        address.strip_prefix("ws://").unwrap_or(address).trim_end_matches("/gossip")
    }

    /// Returns the member's host, followed by its hubs if it has any.
    pub fn host_and_hubs(&self) -> String {
        if self.hubs.is_empty() {
            return self.host().to_owned();
        }
        let hubs: Vec<&str> = self.hubs.iter().map(NodeId::as_str).collect();
        format!("{} via {}", self.host(), hubs.join(", "))
    }
}

/// Returns a row for each member, in the natural order of their names.
pub fn rows(view: &View, now_ms: u64) -> Vec<MemberRow> {
    let mut instances: Map<&NodeId, Counts> = Map::new();
    view.instances().iter().for_each(|instance| instances.or_default(&instance.node).add(instance));
    let installed = installed_by_node(view);
    let row = |member: &SeenMember| {
        let id = &member.view.id;
        let mut row = row(member, view, instances.get(&id).copied().unwrap_or_default(), now_ms);
        row.installed = installed.get(&id.as_str()).cloned().unwrap_or_default();
        row
    };
    let mut rows: Vec<_> = view.members.values().map(row).collect();
    sort_by(&mut rows, |a, b| natural_order(a.id.as_str(), b.id.as_str()));
    rows
}

fn installed_by_node(view: &View) -> Map<&str, Installed> {
    let mut by_node: Map<&str, Installed> = Map::new();
    for machine in view.queries.inventory.all_machines() {
        let installed = by_node.or_default(&machine.node);
        if let Some(revision) = &machine.revision
            && !installed.revisions.contains(revision)
        {
            installed.revisions.push(revision.clone());
        }
        installed.drift = installed.drift.or(machine.is_drift.then_some(machine.state));
    }
    by_node
}

fn row(member: &SeenMember, view: &View, instances: Counts, now_ms: u64) -> MemberRow {
    let seen = &member.view;
    let clock_us = view.node_clock_us(now_ms);
    // Extrapolate the waiting time between updates, but only while the dashboard is connected.
    let unanswered_ms = seen.unanswered_ms.map(|waited_ms| match view.is_current() {
        true => waited_ms + clock_us.saturating_sub(member.updated_us) / 1_000,
        false => waited_ms,
    });
    let own = if seen.is_self { view.status.as_ref() } else { None };
    let health = Health::of(own.map_or(seen.status, |own| own.status), unanswered_ms);
    let report = view.queries.reports.get(&seen.id);
    let details =
        report.and_then(|report| report.details.as_ref()).filter(|known| known.generation == seen.generation);
    let running = if health.is_up() { details } else { None };
    let queried = running.zip(report).map(|(Details { store, .. }, report)| StoreSample {
        at_us: clock_us.saturating_sub(now_ms.saturating_sub(report.at_ms) * 1_000),
        writes: store.version,
        hash: &store.hash,
    });
    let mut hubs = Vec::new();
    if health.is_up() {
        hubs.extend(seen.hubs().into_iter().filter_map(|name| NodeId::new(name).ok()));
    }
    let site = hubs.iter().find_map(|hub| site_reported_by(hub, &seen.id, view, now_ms));
    let condition = match running {
        _ if seen.is_self => Some(view.condition()),
        Some(details) => Some(details.sync.as_ref().map_or(NodeCondition::UNKNOWN, SyncView::condition)),
        None => None,
    };
    MemberRow {
        id: seen.id.clone(),
        is_self: seen.is_self,
        is_browser_tab: is_browser_tab(seen),
        is_phone: is_browser_tab(seen) && view.queries.gossip.has_room,
        is_outbound_only: seen.is_outbound_only(),
        hubs,
        health,
        address: seen.address.clone(),
        incarnation: seen.incarnation.0,
        is_linked: seen.linked,
        unanswered_ms,
        sync: match &condition {
            _ if !health.is_up() => SyncStatus::Unknown,
            Some(condition) if !condition.is_well() => SyncStatus::Unwell(condition.kind),
            _ => sync_status(seen, queried, view),
        },
        condition,
        peers: match own {
            Some(own) => {
                let active = own.members.iter().filter(|(status, _)| status.is_active());
                Some(MemberCounts {
                    active: active.map(|(_, count)| count).sum(),
                    known: own.members.values().sum(),
                })
            }
            None => {
                seen.report.as_ref().map(|report| MemberCounts { active: report.active, known: report.known })
            }
        },
        report_age_ms: seen.report.as_ref().map(|report| clock_us.saturating_sub(report.at_us) / 1_000),
        replica: view.queries.replicas.as_ref().map(|replicas| replicas.of(view, seen)),
        instances,
        version: own
            .map(|own| &own.version)
            .or(details.map(|known| &known.version))
            .or(site.as_ref().map(|site| &site.version))
            .cloned()
            .unwrap_or_default(),
        uptime_ms: own
            .map(|own| own.uptime_ms)
            .or(site.map(|site| site.uptime_ms))
            .or_else(|| Some(running?.uptime_ms + now_ms.saturating_sub(report?.at_ms))),
        fanout: own.map(|own| own.tuning.fanout).or(running.map(|known| known.tuning.fanout)),
        zone: zone(seen, view).to_owned(),
        tags: labels::tags(&seen.tags).join(", "),
        warning: running.and_then(warning),
        installed: Installed::default(),
    }
}

/// Returns a hub's description of an outbound-only node, with the uptime at `now_ms`.
fn site_reported_by(hub: &NodeId, id: &NodeId, view: &View, now_ms: u64) -> Option<OutboundPeerView> {
    let report = view.queries.reports.get(hub)?;
    let sites = &report.details.as_ref()?.outbound_peers;
    let mut site = sites.iter().find(|site| site.node == id.as_str())?.clone();
    site.uptime_ms += now_ms.saturating_sub(report.at_ms);
    Some(site)
}

fn warning(details: &Details) -> Option<String> {
    let disk = details.disk.as_ref().and_then(|disk| disk.refused.as_ref());
    let capacity = details.capacity.as_ref().filter(|capacity| capacity.level != CapacityLevel::Ok);
    disk.map(|error| format!("Disk write failed: {error}"))
        .or_else(|| capacity.map(|capacity| format!("Store is {}% full", capacity.used_percent)))
}

/// The state of a member's store at some time.
#[derive(Clone, Copy)]
struct StoreSample<'a> {
    /// The time on the connected node's clock, in microseconds.
    at_us: u64,
    writes: u64,
    hash: &'a str,
}

/// Compares the connected node's store with the latest sample of a member's store. The connected node takes
/// samples over its peer connections, but may have no connection to spare in a large cluster. `queried` is the
/// sample from the dashboard's own query.
fn sync_status(member: &MemberView, queried: Option<StoreSample<'_>>, view: &View) -> SyncStatus {
    if member.is_self || view.has_same_writes(member) {
        return SyncStatus::InSync;
    }
    // A node hides its hash from a scoped token.
    let own = view.status.as_ref().map(|status| &status.store).filter(|store| !store.hash.is_empty());
    let reported = member.report.as_ref().map(|report| StoreSample {
        at_us: report.at_us,
        writes: report.version,
        hash: &report.store,
    });
    let sample = queried.into_iter().chain(reported).max_by_key(|sample| sample.at_us);
    let (Some(sample), Some(own)) = (sample, own) else { return SyncStatus::Unknown };
    let settled = view.writes_at(sample.at_us.saturating_sub(REPLICATION_US));
    match sample.writes {
        _ if sample.hash == own.hash => SyncStatus::InSync,
        writes if writes < settled => SyncStatus::Behind(own.version.saturating_sub(writes)),
        _ if settled != own.version => SyncStatus::Replicating,
        writes if writes > own.version => SyncStatus::Ahead(writes - own.version),
        _ => SyncStatus::Diverged,
    }
}

/// The zone tag that is assumed until the connected node reports its configured one.
const ZONE_TAG: &str = "zone";

pub fn zone<'a>(member: &'a MemberView, view: &View) -> &'a str {
    member.tags.get(view.queries.zone_tag.as_deref().unwrap_or(ZONE_TAG)).map_or("", String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{member, own, reported, snapshot, status, update};

    const SECOND_US: u64 = 1_000_000;

    fn view(members: Vec<MemberView>) -> View {
        let mut view = View::default();
        view.apply(snapshot(10 * SECOND_US, status("a", 5), members), 1_000);
        view
    }

    #[test]
    fn rows_are_in_natural_order() {
        let rows = rows(&view(["n10", "n2", "n1"].map(|name| member(name, Status::Alive)).into()), 1_000);
        assert!(rows.iter().map(|row| row.id.as_str()).eq(["n1", "n2", "n10"]));
    }

    #[test]
    fn reports_are_compared_with_the_connected_nodes_store() {
        let mut diverged = reported("e", 5, 11 * SECOND_US);
        diverged.report.iter_mut().for_each(|report| report.store = "other".into());
        let at_us = 11 * SECOND_US;
        let members = vec![
            own("a"),
            reported("b", 5, at_us),
            reported("c", 3, at_us),
            reported("d", 6, at_us),
            diverged,
            member("f", Status::Alive),
        ];
        let labels: Vec<_> = rows(&view(members), 1_000).iter().map(|row| row.sync.label()).collect();
        assert_eq!(labels, ["in sync", "in sync", "2 writes behind", "1 write ahead", "diverged", "unknown"]);
    }

    #[test]
    fn queried_status_replaces_a_missing_or_older_report() {
        let old_us = 5 * SECOND_US;
        let new_us = 11 * SECOND_US;
        let members =
            vec![own("a"), member("b", Status::Alive), reported("c", 3, old_us), reported("d", 3, new_us)];
        let mut view = view(members);
        for (name, writes) in [("b", 5), ("c", 4), ("d", 4)] {
            let id = NodeId::new(name).expect("a valid name");
            let mut json = serde_json::to_value(status(name, writes)).expect("a status serialises");
            json["generation"] = view.members.get(&id).expect("a member").view.generation.0.into();
            let report = view.queries.reports.or_default(id);
            report.details = Some(serde_json::from_value(json).expect("valid details"));
            report.at_ms = 1_000;
        }
        let labels: Vec<_> = rows(&view, 1_000).iter().map(|row| row.sync.label()).collect();
        assert_eq!(labels, ["in sync", "in sync", "1 write behind", "2 writes behind"]);
    }

    #[test]
    fn continuous_writes_neither_hide_nor_fake_a_lag() {
        let mut view = view(vec![own("a")]);
        for second in 11..=20 {
            let at_us = second * SECOND_US;
            let members = vec![reported("b", second * 10 - 3, at_us - 1), reported("stuck", 5, at_us - 1)];
            view.apply(update(at_us, status("a", second * 10), members), 1_000);
        }
        let states: Vec<_> = rows(&view, 1_000).iter().map(|row| row.sync).collect();
        assert_eq!(states, [SyncStatus::InSync, SyncStatus::Replicating, SyncStatus::Behind(195)]);
    }

    #[test]
    fn waiting_time_grows_only_while_connected_and_report_age_always() {
        let mut waiting = reported("b", 5, 9_500_000);
        waiting.unanswered_ms = Some(400);
        let mut view = view(vec![own("a"), waiting]);
        let at = |view: &View, now_ms| {
            let row = rows(view, now_ms).remove(1);
            (row.health, row.unanswered_ms, row.report_age_ms)
        };
        assert_eq!(at(&view, 1_000).0, Health::Alive);
        assert_eq!(at(&view, 1_700), (Health::Unresponsive, Some(1_100), Some(1_200)));
        view.interrupt();
        assert_eq!(at(&view, 9_000), (Health::Alive, Some(400), Some(8_500)));
    }

    #[test]
    fn connected_nodes_member_counts_come_from_its_status() {
        assert_eq!(rows(&view(vec![own("a")]), 1_000)[0].peers, Some(MemberCounts { active: 3, known: 3 }));
    }
}

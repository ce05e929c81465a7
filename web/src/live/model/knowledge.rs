//! Derives each member's health, and its sync state relative to the observed node. The results are recomputed
//! from the view whenever they are displayed; nothing is stored.

use crate::draw::{
    layout::Point,
    nodes::{Node, State, WriteState},
};
use crate::live::model::state::{SeenMember, View};
use crate::live::model::words::short;
use rumormill_core::{NodeId, Status, sort::sort_by};

/// A member is shown as unresponsive after a response has been pending for this many milliseconds. A normal
/// round trip is far shorter.
const SILENT_FROM_MS: u64 = 1_000;

/// A member's health. The variants that need the most attention sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Health {
    /// The member is marked as down.
    Down,
    /// The member failed a probe and has not refuted the suspicion yet.
    Suspect,
    /// The member is alive, but a response from it is overdue.
    Silent,
    /// The member has started but has not joined yet.
    Joining,
    Alive,
    /// The member is leaving or has left gracefully.
    Left,
}

impl Health {
    /// Derives a member's health from its status and from how long the observed node has been waiting for
    /// its response.
    pub fn of(status: Status, unanswered_ms: Option<u64>) -> Self {
        match status {
            Status::Down => Self::Down,
            Status::Suspect => Self::Suspect,
            Status::Leaving | Status::Left => Self::Left,
            Status::Joining => Self::Joining,
            Status::Alive if unanswered_ms.is_some_and(|silent| silent >= SILENT_FROM_MS) => Self::Silent,
            Status::Alive => Self::Alive,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Suspect => "suspect",
            Self::Silent => "silent",
            Self::Joining => "joining",
            Self::Alive => "alive",
            Self::Left => "left",
        }
    }

    /// Returns `true` if the member is expected to receive the cluster's writes.
    pub fn is_active(self) -> bool {
        matches!(self, Self::Suspect | Self::Silent | Self::Joining | Self::Alive)
    }
}

/// The writes that a member had seen at its last status report, compared with those that the observed node
/// has seen now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Knowledge {
    /// The member is the observed node.
    Itself,
    /// No status report has been received from the member.
    Unknown,
    /// The member's report predates the observed node's latest write, so the two cannot be compared.
    Outdated,
    /// The member had seen exactly the same writes as the observed node.
    InSync,
    /// The member had seen this many fewer writes than the observed node.
    Behind(u64),
    /// The member had seen this many more writes than the observed node.
    Ahead(u64),
    /// The member had seen as many writes as the observed node, but not the same ones.
    Differs,
    /// The member had seen the same writes, but its value of the tracked key differs, because each node
    /// expires values independently.
    ReadsOtherwise,
}

impl Knowledge {
    /// Returns `true` if the member is known to have the same data as the observed node.
    pub fn agrees(self) -> bool {
        matches!(self, Self::InSync | Self::Itself)
    }

    pub fn words(self) -> String {
        let writes = |count: u64| if count == 1 { "1 write".to_owned() } else { format!("{count} writes") };
        match self {
            Self::Itself => "what is shown here".to_owned(),
            Self::Unknown => "not told yet".to_owned(),
            Self::Outdated => "no report since the last write".to_owned(),
            Self::InSync => "in sync".to_owned(),
            Self::Behind(count) => format!("{} behind", writes(count)),
            Self::Ahead(count) => format!("{} ahead", writes(count)),
            Self::ReadsOtherwise => "same writes, but reads this key otherwise".to_owned(),
            Self::Differs => "knows other writes".to_owned(),
        }
    }
}

/// The displayed state of one member, used by both the member table and the diagram.
#[derive(Debug, Clone, PartialEq)]
pub struct MemberRow {
    pub id: NodeId,
    /// Whether this member is the observed node.
    pub is_self: bool,
    pub health: Health,
    pub address: Option<String>,
    /// The member's SWIM incarnation number.
    pub incarnation: u64,
    pub is_linked: bool,
    /// Time for which the observed node has been waiting for a response from the member, in milliseconds.
    pub unanswered_ms: Option<u64>,
    pub knowledge: Knowledge,
    /// The number of active members and the total number of members in this member's list.
    pub sees: Option<(u32, u32)>,
    /// Age of the member's last status report, in milliseconds.
    pub report_age_ms: Option<u64>,
    /// Whether the member has the tracked key, or `None` if no key is tracked.
    pub has: Option<WriteState>,
}

impl From<Health> for State {
    fn from(health: Health) -> Self {
        match health {
            Health::Alive => Self::Alive,
            Health::Joining => Self::Joining,
            Health::Silent => Self::Silent,
            Health::Suspect => Self::Suspect,
            Health::Down => Self::Down,
            Health::Left => Self::Left,
        }
    }
}

impl MemberRow {
    /// Converts the row into a diagram node at position `at`.
    pub fn node(&self, at: Point) -> Node {
        // Without a tracked key, draw members that are in sync in the plain style (`Lacks`), and all others
        // as unknown.
        let news =
            self.has.unwrap_or(if self.knowledge.agrees() { WriteState::Lacks } else { WriteState::Unknown });
        Node { at, state: self.health.into(), news }
    }
}

/// Returns a row for each member. Members that need attention come first, and ties are sorted by name.
pub fn rows(view: &View, now_ms: u64) -> Vec<MemberRow> {
    let mut rows: Vec<_> = view.members.values().map(|member| row(member, view, now_ms)).collect();
    sort_by(&mut rows, |a, b| rank(a).cmp(&rank(b)).then_with(|| a.id.cmp(&b.id)));
    rows
}

pub fn row(member: &SeenMember, view: &View, now_ms: u64) -> MemberRow {
    let seen = &member.view;
    let clock_us = view.node_clock_us(now_ms);
    // Extrapolate the waiting time between updates, but only while the dashboard is connected to the
    // observed node.
    let unanswered_ms = seen.unanswered_ms.map(|silent| match view.is_current() {
        true => silent + clock_us.saturating_sub(member.told_us) / 1_000,
        false => silent,
    });
    let status = view.status.as_deref().filter(|_| seen.is_self);
    MemberRow {
        id: seen.id.clone(),
        is_self: seen.is_self,
        health: Health::of(status.map_or(seen.status, |status| status.status), unanswered_ms),
        address: seen.address.clone(),
        incarnation: seen.incarnation.0,
        is_linked: seen.linked,
        unanswered_ms,
        knowledge: knowledge(member, view),
        sees: match (&seen.report, status) {
            (_, Some(own)) => Some(own_view_kind(own)),
            (Some(report), None) => Some((report.active, report.known)),
            (None, None) => None,
        },
        has: view.around.sought.as_deref().map(|sought| sought.has(view, member)),
        report_age_ms: seen.report.as_ref().map(|report| clock_us.saturating_sub(report.at_us) / 1_000),
    }
}

/// Summarises how many members are in sync with the observed node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spread {
    /// There are no active members to compare, as before the first snapshot.
    Unknown,
    /// Every active member has seen the same writes as the observed node.
    Converged { of: usize },
    /// Some active members are not in sync, or have not reported yet.
    Spreading {
        /// Number of members that are in sync, including the observed node.
        informed: usize,
        /// Number of active members, excluding suspected ones.
        of: usize,
    },
}

pub fn spread(rows: &[MemberRow]) -> Spread {
    // Exclude suspected members, because the state of their stores is unknown.
    let active = rows.iter().filter(|row| row.health.is_active() && row.health != Health::Suspect);
    let of = active.clone().count();
    let informed = active.filter(|row| row.knowledge.agrees()).count();
    match (of, informed) {
        (0, _) => Spread::Unknown,
        _ if informed == of => Spread::Converged { of },
        _ => Spread::Spreading { informed, of },
    }
}

/// Returns the fraction of members that are up and not known to be missing writes, or `None` while the
/// dashboard is disconnected. Members that have left are not counted.
pub fn part_in_sync(view: &View, now_ms: u64) -> Option<f32> {
    let rows = view.members.values().map(|member| row(member, view, now_ms));
    let (mut well, mut all) = (0, 0);
    for row in rows.filter(|row| row.health != Health::Left) {
        let is_up = !matches!(row.health, Health::Down | Health::Suspect);
        let lacks = matches!(row.knowledge, Knowledge::Behind(_) | Knowledge::Differs);
        (well, all) = (well + u32::from(is_up && !lacks), all + 1);
    }
    (all > 0 && view.is_current()).then(|| well as f32 / all as f32)
}

/// Returns the title and text of a warning if the observed node considers at least half of the nodes down,
/// and more than one. Browser clients are not counted, because they disconnect routinely.
pub fn minority(view: &View) -> Option<(String, String)> {
    let own = short(view.node().filter(|_| view.is_current())?);
    let nodes =
        || view.members.values().map(|member| &member.view).filter(|it| it.is_self || it.address.is_some());
    let down = nodes().filter(|it| it.status == Status::Down).count();
    let all = down + nodes().filter(|it| it.status.is_active()).count();
    (down > 1 && down * 2 >= all).then(|| {
        let words = format!(
            "They have stopped, or {own} is cut off from them. If they run, you do not see what they write, and they do not get \
             what you write, until the cut ends."
        );
        (format!("{own} cannot reach {down} of {all} nodes"), words)
    })
}

fn own_view_kind(status: &rumormill_api::StatusView) -> (u32, u32) {
    let active = status.members.iter().filter(|(status, _)| status.is_active());
    (active.map(|(_, count)| count).sum(), status.members.values().sum())
}

/// Returns the sort key of a row: members that need attention come first, and among alive members, those that
/// are not in sync.
fn rank(row: &MemberRow) -> (Health, bool) {
    (row.health, row.health == Health::Alive && row.knowledge.agrees())
}

fn knowledge(member: &SeenMember, view: &View) -> Knowledge {
    if member.view.is_self {
        return Knowledge::Itself;
    }
    let (Some(report), Some(status)) = (&member.view.report, view.status.as_deref()) else {
        return Knowledge::Unknown;
    };
    let own = &status.store;
    if report.store == own.hash {
        let differs =
            view.around.sought.as_ref().is_some_and(|sought| sought.expires_otherwise(view, member));
        return if differs { Knowledge::ReadsOtherwise } else { Knowledge::InSync };
    }
    match report.version.cmp(&own.version) {
        std::cmp::Ordering::Less if report.at_us < view.moved_us => Knowledge::Outdated,
        std::cmp::Ordering::Less => Knowledge::Behind(own.version - report.version),
        std::cmp::Ordering::Greater => Knowledge::Ahead(report.version - own.version),
        std::cmp::Ordering::Equal => Knowledge::Differs,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, reported, snapshot, status, update};
    use rumormill_api::MemberView;

    fn view(members: Vec<MemberView>) -> View {
        let mut view = View::default();
        view.apply(snapshot(10_000_000, status("a", 5), members), 1_000);
        view
    }

    fn names(rows: &[MemberRow]) -> Vec<&str> {
        rows.iter().map(|row| row.id.as_str()).collect()
    }

    #[test]
    fn members_that_need_attention_sort_first() {
        let silent = MemberView { unanswered_ms: Some(1_200), ..member("s", Status::Alive) };
        let view = view(vec![
            own("a"),
            reported("b", 5, 0),
            reported("c", 3, 0),
            member("d", Status::Down),
            member("j", Status::Joining),
            member("l", Status::Left),
            silent,
        ]);
        let rows = rows(&view, 1_000);
        assert_eq!(names(&rows), ["d", "s", "j", "c", "a", "b", "l"]);
        assert_eq!(rows[1].health, Health::Silent);
    }

    #[test]
    fn member_reports_are_compared_with_the_observed_nodes_current_store() {
        let now_us = 10_000_000;
        let mut view = view(vec![
            own("a"),
            reported("b", 5, 0),
            reported("c", 3, now_us),
            member("d", Status::Alive),
            reported("e", 4, now_us - 1),
        ]);
        let known = |view: &View, name| knowledge(&view.members[&id(name)], view);
        assert_eq!(known(&view, "a"), Knowledge::Itself);
        assert_eq!(known(&view, "b"), Knowledge::InSync);
        assert_eq!(known(&view, "c"), Knowledge::Behind(2));
        assert_eq!(known(&view, "d"), Knowledge::Unknown);
        assert_eq!(known(&view, "e"), Knowledge::Outdated, "the report predates the latest write");
        view.apply(update(10_100_000, status("a", 4), vec![]), 1_100);
        assert_eq!(known(&view, "b"), Knowledge::Ahead(1));
        let mut other = status("a", 5);
        other.store.hash = "not the same".to_owned();
        view.apply(update(10_200_000, other, vec![]), 1_200);
        assert_eq!(known(&view, "b"), Knowledge::Differs);
        assert_eq!(Knowledge::Behind(1).words(), "1 write behind");
        assert_eq!(Knowledge::Ahead(2).words(), "2 writes ahead");
    }

    #[test]
    fn waiting_time_grows_only_while_connected_and_report_age_always() {
        let silent = MemberView { unanswered_ms: Some(400), ..reported("b", 5, 9_500_000) };
        let mut view = view(vec![own("a"), silent]);
        let at = |view: &View, now_ms| row(&view.members[&id("b")], view, now_ms);
        assert_eq!(at(&view, 1_000).health, Health::Alive);
        assert_eq!(at(&view, 1_700).unanswered_ms, Some(1_100));
        assert_eq!(at(&view, 1_700).health, Health::Silent);
        assert_eq!(at(&view, 1_700).report_age_ms, Some(1_200));
        view.interrupt();
        assert_eq!(
            at(&view, 9_000).unanswered_ms,
            Some(400),
            "the waiting time is frozen while disconnected"
        );
        assert_eq!(at(&view, 9_000).report_age_ms, Some(8_500));
    }

    #[test]
    fn convergence_counts_only_active_members() {
        let spread_of = |members| spread(&rows(&view(members), 1_000));
        assert_eq!(spread(&[]), Spread::Unknown);
        let spreading =
            spread_of(vec![own("a"), reported("b", 5, 0), reported("c", 4, 0), member("d", Status::Down)]);
        assert_eq!(spreading, Spread::Spreading { informed: 2, of: 3 });
        let converged = spread_of(vec![own("a"), reported("b", 5, 0), member("l", Status::Left)]);
        assert_eq!(converged, Spread::Converged { of: 2 });
    }

    #[test]
    fn partition_warning_appears_if_half_of_the_nodes_are_down() {
        let title = |others: &[(&str, Status)]| {
            let others = others.iter().map(|(name, status)| member(name, *status));
            let tab = MemberView { address: None, ..member("tab", Status::Down) };
            minority(&view(others.chain([own("a"), tab]).collect())).map(|(title, _)| title)
        };
        let (down, alive) = (Status::Down, Status::Alive);
        assert_eq!(title(&[("b", down)]), None);
        assert_eq!(title(&[("b", down), ("c", down), ("d", alive), ("e", alive)]), None);
        let said = title(&[("b", down), ("c", down), ("d", alive), ("e", Status::Left)]);
        assert_eq!(said.as_deref(), Some("a cannot reach 2 of 4 nodes"));
    }

    #[test]
    fn observed_nodes_member_counts_come_from_its_status() {
        let view = view(vec![own("a")]);
        assert_eq!(rows(&view, 1_000)[0].sees, Some((3, 3)));
    }
}

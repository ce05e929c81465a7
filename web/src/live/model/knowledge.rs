//! What the observed node believes of each member, and what each member knows compared with it. Derived anew from the
//! view whenever it is shown; nothing is stored.

use crate::draw::{
    layout::Point,
    nodes::{Node, State, WriteState},
};
use crate::live::model::state::{SeenMember, View};
use crate::live::model::words::short;
use rumormill_core::{NodeId, Status, sort::sort_by};

/// An answer owed for longer than this is worth a look: a round trip takes milliseconds. A guess.
const SILENT_FROM_MS: u64 = 1_000;

/// How a member does, the ones that need attention first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Health {
    /// Held to be down.
    Down,
    /// Did not answer someone, and has not denied that yet.
    Suspect,
    /// Alive, but owes an answer.
    Silent,
    /// Started, not yet in.
    Joining,
    Alive,
    /// Said goodbye.
    Left,
}

impl Health {
    /// What the observed node's word adds up to.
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

    /// Is it expected to know what the others know?
    pub fn is_active(self) -> bool {
        matches!(self, Self::Suspect | Self::Silent | Self::Joining | Self::Alive)
    }
}

/// What a member had seen when it last said so, beside what the observed node has seen now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Knowledge {
    /// It is the observed node itself.
    Itself,
    /// It has not been asked, or has not answered.
    Unknown,
    /// It was last heard before the newest write came here, so the two cannot be compared.
    Outdated,
    /// It had seen exactly the same.
    InSync,
    /// It had seen so many writes fewer.
    Behind(u64),
    /// It had seen so many writes more.
    Ahead(u64),
    /// As many, but not the same ones.
    Differs,
    /// The same writes, but it reads the key in question otherwise: values expire at each node by themselves.
    ReadsOtherwise,
}

impl Knowledge {
    /// Is it known to have what the observed node has?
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

/// One row of the members' table; one point of the ring.
#[derive(Debug, Clone, PartialEq)]
pub struct MemberRow {
    pub id: NodeId,
    /// Is it the observed node?
    pub is_self: bool,
    pub health: Health,
    pub address: Option<String>,
    /// Which life of it.
    pub incarnation: u64,
    pub is_linked: bool,
    /// For how long it has owed an answer, in milliseconds.
    pub unanswered_ms: Option<u64>,
    pub knowledge: Knowledge,
    /// How many members it holds active, and how many it knows.
    pub sees: Option<(u32, u32)>,
    /// How old its report is, in milliseconds.
    pub report_age_ms: Option<u64>,
    /// Does it have what stands under the key in question, if there is one?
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
    /// The member at its place, as it is drawn.
    pub fn node(&self, at: Point) -> Node {
        // Where nothing in particular is asked about, it is open whether those that said something else know all.
        let news =
            self.has.unwrap_or(if self.knowledge.agrees() { WriteState::Lacks } else { WriteState::Unknown });
        Node { at, state: self.health.into(), news }
    }
}

/// The members, those that need attention first, then by name.
pub fn rows(view: &View, now_ms: u64) -> Vec<MemberRow> {
    let mut rows: Vec<_> = view.members.values().map(|member| row(member, view, now_ms)).collect();
    sort_by(&mut rows, |a, b| rank(a).cmp(&rank(b)).then_with(|| a.id.cmp(&b.id)));
    rows
}

pub fn row(member: &SeenMember, view: &View, now_ms: u64) -> MemberRow {
    let seen = &member.view;
    let clock_us = view.node_clock_us(now_ms);
    // A silence grows until the node says otherwise; once the node itself is silent, nobody knows.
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

/// How far the newest write has come, in words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spread {
    /// Nobody has spoken yet.
    Unknown,
    /// Every active member has seen what the observed node has seen.
    Converged { of: usize },
    /// Some have not, or have not said so.
    Spreading {
        /// How many have, the observed node included.
        informed: usize,
        /// How many are active.
        of: usize,
    },
}

pub fn spread(rows: &[MemberRow]) -> Spread {
    // Nobody can say what a suspected one holds.
    let active = rows.iter().filter(|row| row.health.is_active() && row.health != Health::Suspect);
    let of = active.clone().count();
    let informed = active.filter(|row| row.knowledge.agrees()).count();
    match (of, informed) {
        (0, _) => Spread::Unknown,
        _ if informed == of => Spread::Converged { of },
        _ => Spread::Spreading { informed, of },
    }
}

/// The part of the members that is up and, as far as is known, has what the observed node has. Who has left does not count.
/// None while nobody speaks.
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

/// The title and the words of a warning, if the observed node holds at least half of the nodes to be down, and more than one. Pages in
/// browsers come and go, and do not count.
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

/// Who needs attention comes first; among those that are well, who does not know everything yet.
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
    fn who_needs_attention_comes_first() {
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
    fn what_each_knows_is_told_against_what_this_node_knows_now() {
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
        assert_eq!(known(&view, "e"), Knowledge::Outdated, "it was heard before the newest write came here");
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
    fn a_silence_grows_while_the_node_speaks_and_a_report_ages_always() {
        let silent = MemberView { unanswered_ms: Some(400), ..reported("b", 5, 9_500_000) };
        let mut view = view(vec![own("a"), silent]);
        let at = |view: &View, now_ms| row(&view.members[&id("b")], view, now_ms);
        assert_eq!(at(&view, 1_000).health, Health::Alive);
        assert_eq!(at(&view, 1_700).unanswered_ms, Some(1_100));
        assert_eq!(at(&view, 1_700).health, Health::Silent);
        assert_eq!(at(&view, 1_700).report_age_ms, Some(1_200));
        view.interrupt();
        assert_eq!(at(&view, 9_000).unanswered_ms, Some(400), "nobody knows how it went on");
        assert_eq!(at(&view, 9_000).report_age_ms, Some(8_500));
    }

    #[test]
    fn the_spread_counts_active_members_only() {
        let spread_of = |members| spread(&rows(&view(members), 1_000));
        assert_eq!(spread(&[]), Spread::Unknown);
        let spreading =
            spread_of(vec![own("a"), reported("b", 5, 0), reported("c", 4, 0), member("d", Status::Down)]);
        assert_eq!(spreading, Spread::Spreading { informed: 2, of: 3 });
        let converged = spread_of(vec![own("a"), reported("b", 5, 0), member("l", Status::Left)]);
        assert_eq!(converged, Spread::Converged { of: 2 });
    }

    #[test]
    fn a_node_that_reaches_few_may_be_cut_off_itself() {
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
    fn the_observed_node_tells_how_many_it_sees_itself() {
        let view = view(vec![own("a")]);
        assert_eq!(rows(&view, 1_000)[0].sees, Some((3, 3)));
    }
}

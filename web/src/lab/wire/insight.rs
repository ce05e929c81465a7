//! One node beyond what it holds: what it waits for and until when, and what the others believe of it. First the types
//! that travel, then what the worker sees; it only looks.

use rumormill_core::{Engine, Instant, NodeId, Status, Store};
use rumormill_sim::{NodeView, Sim};
use serde::{Deserialize, Serialize};

/// Most lines of one list, so that it stays readable.
pub const LINES_MAX: usize = 12;

/// Most names listed of those who believe the same.
pub const NAMES_MAX: usize = 8;

/// Why a node lacks a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Why {
    pub reason: Reason,
    /// The same as a sentence.
    pub because: String,
    /// What brings it next, as a sentence.
    pub next: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    Down,
    Paused,
    /// Nobody who is up has it any more.
    Forgotten,
    /// It is under way to the node.
    UnderWay,
    /// All who have it are behind a cut.
    Cut,
    /// Someone who has it may not send now.
    Denied,
    Lost,
    /// Whoever is to send it has no link to the node yet.
    NoLink,
    /// Whoever sends to the node lacks it too.
    Upstream,
    /// The node handles everything late.
    Slow,
    /// None of these: no message with it is under way to the node.
    NotChosen,
}

/// What a node waits for, by its own clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timers {
    /// How long until its next round.
    pub round_us: u64,
    /// How many times longer than usual it waits, because it takes itself for slow; 1 is usual.
    pub patience: u32,
    /// Who owes it an answer, those who have for longest first; at most [`LINES_MAX`].
    pub awaited: Vec<AwaitedLine>,
    /// How many more do.
    pub awaited_unseen: u32,
    /// Whom it suspects, those whose time is over soonest first; at most [`LINES_MAX`].
    pub doubts: Vec<DoubtLine>,
    /// How many more it suspects.
    pub doubts_unseen: u32,
}

/// A member that owes an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedLine {
    pub id: NodeId,
    /// For how long.
    pub since_us: u64,
    /// How long it has left to give it.
    pub left_us: u64,
    /// How many were asked to help.
    pub helpers: u32,
}

/// A member that is suspected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoubtLine {
    pub id: NodeId,
    /// How long it has left to deny it.
    pub left_us: u64,
    /// How many confirm the suspicion.
    pub confirmations: u32,
}

/// What some believe of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opinion {
    /// For what they hold it; none if they do not know it.
    pub status: Option<Status>,
    /// How many do.
    pub count: u32,
    /// Who; at most [`NAMES_MAX`].
    pub who: Vec<NodeId>,
}

/// What a node waits for.
pub(in crate::lab) fn timers(engine: &Engine<Store>, now: Instant) -> Timers {
    let mut awaited: Vec<AwaitedLine> = engine
        .pending_probes()
        .map(|awaited| AwaitedLine {
            id: awaited.id.clone(),
            since_us: now.since(awaited.since).as_micros(),
            left_us: awaited.suspected_at.since(now).as_micros(),
            helpers: u32::from(awaited.helpers),
        })
        .collect();
    rumormill_core::sort::sort_by(&mut awaited, |a, b| b.since_us.cmp(&a.since_us));
    let mut doubts: Vec<DoubtLine> = engine
        .suspicions()
        .map(|doubt| DoubtLine {
            id: doubt.id.clone(),
            left_us: doubt.ends_at.since(now).as_micros(),
            confirmations: doubt.confirmations,
        })
        .collect();
    rumormill_core::sort::sort_by(&mut doubts, |a, b| a.left_us.cmp(&b.left_us));
    Timers {
        round_us: engine.next_round().since(now).as_micros(),
        patience: u32::from(engine.local_health()) + 1,
        awaited_unseen: cut(&mut awaited),
        awaited,
        doubts_unseen: cut(&mut doubts),
        doubts,
    }
}

/// What those who are up believe of a node.
pub(in crate::lab) fn opinions(sim: &Sim, view: &NodeView<'_>) -> Vec<Opinion> {
    let believers = sim.iter().filter(|other| other.index != view.index);
    counted(believers.filter_map(|other| Some((other.id, other.engine?.members().status(view.id)))))
}

/// Who believes what, the most common belief first.
pub(crate) fn counted<'a>(beliefs: impl Iterator<Item = (&'a NodeId, Option<Status>)>) -> Vec<Opinion> {
    let mut opinions: Vec<Opinion> = Vec::new();
    for (who, status) in beliefs {
        let at = opinions.iter().position(|opinion| opinion.status == status).unwrap_or_else(|| {
            opinions.push(Opinion { status, count: 0, who: Vec::new() });
            opinions.len() - 1
        });
        opinions[at].count += 1;
        if opinions[at].who.len() < NAMES_MAX {
            opinions[at].who.push(who.clone());
        }
    }
    rumormill_core::sort::sort_by(&mut opinions, |a, b| b.count.cmp(&a.count));
    opinions
}

/// Leaves as many lines as are shown; how many that leaves out.
fn cut<T>(lines: &mut Vec<T>) -> u32 {
    let unseen = lines.len().saturating_sub(LINES_MAX) as u32;
    lines.truncate(LINES_MAX);
    unseen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opinions_are_counted_and_some_named() {
        let names: Vec<NodeId> = (0..20).map(|n| NodeId::new(&format!("n{n:02}")).expect("valid")).collect();
        let status = |at: usize| match at {
            3 => None,
            4 | 5 => Some(Status::Suspect),
            _ => Some(Status::Alive),
        };
        let opinions = counted(names.iter().enumerate().map(|(at, name)| (name, status(at))));
        let counts: Vec<_> = opinions.iter().map(|is| (is.status, is.count, is.who.len())).collect();
        let expected = [(Some(Status::Alive), 17, NAMES_MAX), (Some(Status::Suspect), 2, 2), (None, 1, 1)];
        assert_eq!(counts, expected);
    }
}

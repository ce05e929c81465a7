//! Explains why a node lacks a write and how it will receive it, from the simulator's state and the observed
//! losses.

use crate::draw::layout_rows::parents_over;
use crate::format::seconds;
use crate::protocol::diagnostics::{Explanation, Reason};
use crate::worker::reporting::lost_how;
use crate::worker::simulation::view_data::links;
use rumormill_core::event::{DropReason, TraceEvent};
use rumormill_core::{Engine, Instant, MessageKind, Mode, Status, Store, Strategy, TraceRecord};
use rumormill_sim::{InFlight, Sim, Watch};
use std::cell::OnceCell;

/// A lost message of a kind that can carry writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Loss {
    from: u32,
    at: Instant,
    kind: MessageKind,
    fate: DropReason,
}

/// For each node, the most recent lost message that could have carried writes to it.
#[derive(Clone, Debug, Default)]
pub struct LossLog {
    losses: Vec<Option<Loss>>,
}

impl LossLog {
    /// Updates the log from the lost-message events in `records`.
    pub fn record_losses(&mut self, sim: &Sim, records: &[TraceRecord]) {
        self.losses.resize(sim.nodes() as usize, None);
        for record in records {
            let TraceEvent::Lost { to, kind, fate, .. } = &record.event else { continue };
            if !kind.is_payload() {
                continue;
            }
            let from = record.node.as_ref().and_then(|id| sim.index_of(id));
            if let (Some(from), Some(to)) = (from, sim.index_of(to)) {
                self.losses[to as usize] = Some(Loss { from, at: record.at, kind: *kind, fate: *fate });
            }
        }
    }

    fn loss(&self, to: u32) -> Option<Loss> {
        self.losses.get(to as usize).copied().flatten()
    }
}

/// Explains why `node` lacks the write that `watch` tracks, or returns `None` if the node has that write.
pub fn explain(sim: &Sim, loss_log: &LossLog, watch: &Watch, node: u32) -> Option<Explanation> {
    if watch.delivery(node).is_some() {
        return None;
    }
    let explainer = Explainer { sim, loss_log, watch, senders: OnceCell::new(), cut_off: OnceCell::new() };
    let (reason, because) = explainer.find_reason(node, 0);
    let next = explainer.describe_next_delivery(node, reason);
    Some(Explanation { reason, because, next })
}

/// The state from which the absence of one write is explained.
struct Explainer<'a> {
    sim: &'a Sim,
    loss_log: &'a LossLog,
    watch: &'a Watch,
    /// For each node, the peer that should forward the write to it. Computed on first use.
    senders: OnceCell<Vec<Option<u32>>>,
    /// The nodes that network faults separate from every node that has the write, even by way of other nodes.
    cut_off: OnceCell<Vec<u32>>,
}

/// Maximum number of broadcast tree levels to search upwards for the reason that a write is missing.
const DEPTH_MAX: u32 = 32;

impl<'a> Explainer<'a> {
    fn name(&self, node: u32) -> &'a str {
        self.sim.node(node).id.as_str()
    }

    fn has_write(&self, node: u32) -> bool {
        self.watch.delivery(node).is_some()
    }

    fn engine(&self, node: u32) -> Option<&'a Engine<Store>> {
        self.sim.node(node).engine
    }

    /// Returns the running nodes that have the write.
    fn holders(&self) -> impl Iterator<Item = u32> {
        (0..self.sim.nodes()).filter(|&node| self.has_write(node) && self.engine(node).is_some())
    }

    /// Returns the running nodes that have the write or may be about to receive it.
    fn sources(&self) -> impl Iterator<Item = u32> {
        let reaches_new_node =
            |flight: &InFlight| !self.has_write(flight.to) && self.engine(flight.to).is_some();
        let flights =
            self.sim.in_flight().filter(move |flight| reaches_new_node(flight) && self.carries_write(flight));
        // A paused or slow node may have the write in its queue of unhandled messages.
        let waiting = self.sim.iter().filter(|view| view.up && (view.paused || !view.delay.is_zero()));
        self.holders().chain(flights.map(|flight| flight.to)).chain(waiting.map(|view| view.index))
    }

    fn find_cut_off(&self) -> Vec<u32> {
        if !self.sim.has_cuts() {
            return Vec::new();
        }
        let mut reached: Vec<u32> = self.sources().collect();
        let mut others: Vec<u32> = (0..self.sim.nodes()).collect();
        while let Some(from) = reached.pop() {
            let neighbours = others.extract_if(.., |node| !self.sim.is_cut(from, *node));
            reached.extend(neighbours.filter(|node| self.engine(*node).is_some()));
        }
        others
    }

    fn is_cut_off(&self, node: u32) -> bool {
        self.cut_off.get_or_init(|| self.find_cut_off()).contains(&node)
    }

    /// Returns the first reason that applies, with a sentence about it. `depth` is the number of levels in the broadcast tree
    /// between `node` and the node for which the explanation was requested.
    fn find_reason(&self, node: u32, depth: u32) -> (Reason, String) {
        let name = self.name(node);
        let view = self.sim.node(node);
        if view.engine.is_none() {
            let wrote = if node == self.watch.node { " made the write, but" } else { "" };
            return (Reason::Down, [name, wrote, " is not running."].concat());
        }
        if view.paused {
            return (
                Reason::Paused,
                ["The process of ", name, " is paused, so its incoming messages are queued."].concat(),
            );
        }
        if !view.delay.is_zero() {
            let late = seconds(view.delay.as_micros());
            return (Reason::Slow, format!("{name} is slow: it handles each message {late} late."));
        }
        if let Some(flight) = self.first_in_flight_to(node) {
            let kind = flight.kind.as_str();
            let from = self.name(flight.from);
            return (
                Reason::InFlightToNode,
                format!("A {kind} message with the write is in flight from {from} to {name}."),
            );
        }
        if self.sources().next().is_none() {
            return (
                Reason::NoHolder,
                "No running node has the write: all nodes that had it have stopped.".into(),
            );
        }
        if self.is_cut_off(node) {
            return (Reason::Cut, format!("{name} is partitioned from all nodes that have the write."));
        }
        let id = view.id;
        let backlog = |holder: u32| self.engine(holder).and_then(|engine| engine.backlog(id));
        if let Some(holder) =
            self.holders().find(|&holder| backlog(holder).is_some_and(|backlog| backlog.denied))
        {
            let from = self.name(holder);
            return (
                Reason::Throttled,
                format!("{from} has queued the write for {name}, but is rate limited."),
            );
        }
        if let Some(loss) = self.loss_log.loss(node)
            && let Some(sender_delivery) = self.watch.delivery(loss.from)
            && sender_delivery.at <= loss.at
        {
            let how = lost_how(loss.fate);
            let kind = loss.kind.as_str();
            let from = self.name(loss.from);
            let at = seconds(loss.at.as_micros());
            return (Reason::Lost, format!("The {kind} message from {from} to {name} {how} at {at}."));
        }
        self.find_upstream_reason(node, depth)
    }

    /// Explains why the peer that should forward the write to `node` has not done so.
    fn find_upstream_reason(&self, node: u32, depth: u32) -> (Reason, String) {
        let name = self.name(node);
        let id = self.sim.node(node).id;
        let senders = self.senders.get_or_init(|| senders(self.sim, self.watch.node).unwrap_or_default());
        let sender = senders.get(node as usize).copied().flatten().filter(|from| *from != node);
        if let Some(from) = sender.filter(|from| self.has_write(*from)) {
            if self.engine(from).is_some_and(|engine| !engine.linked_peers().contains(id)) {
                return (
                    Reason::NoLink,
                    format!("The expected sender, {}, has no link to {name} yet.", self.name(from)),
                );
            }
        } else if depth < DEPTH_MAX
            && let Some(parent) = sender
        {
            let (reason, because) = self.find_reason(parent, depth + 1);
            let parent = self.name(parent);
            return match reason {
                // This node and its parent in the broadcast tree are both waiting for a node further up. Pass
                // on the explanation for that node without naming each node in between.
                Reason::Upstream if depth > 0 => (Reason::Upstream, because),
                Reason::Upstream => (
                    Reason::Upstream,
                    format!("The expected sender is {parent}. Further upstream: {because}"),
                ),
                // Do not claim that a stopped parent lacks the write, because it may have received it before
                // stopping.
                Reason::Down => {
                    (Reason::Upstream, format!("{parent}, which forwards to {name}, is not running."))
                }
                _ => (
                    Reason::Upstream,
                    format!("{parent}, which forwards to {name}, is also missing the write: {because}"),
                ),
            };
        }
        (Reason::NoMessage, format!("No message with the write is in flight to {name}."))
    }

    fn carries_write(&self, flight: &InFlight) -> bool {
        flight.lost.is_none() && flight.writes > 0 && self.sim.carries(flight.id, self.watch)
    }

    /// Returns the first message that will deliver the write to `node`.
    fn first_in_flight_to(&self, node: u32) -> Option<InFlight> {
        let to_node = self.sim.in_flight().filter(|flight| flight.to == node);
        to_node.filter(|flight| self.carries_write(flight)).min_by_key(|flight| flight.arrives_at)
    }

    /// Describes when and how the write will reach `node`, or what the user must do first.
    fn describe_next_delivery(&self, node: u32, reason: Reason) -> String {
        let now = self.sim.now();
        let name = self.name(node);
        match reason {
            Reason::NoHolder if self.sim.iter().all(|view| view.up) => {
                return "None. Repeat the write.".into();
            }
            Reason::Down | Reason::NoHolder if self.sources().next().is_none() => {
                return "Restart a node that had the write, with its data, or repeat the write.".into();
            }
            Reason::Down if self.is_cut_off(node) => {
                return format!(
                    "Restart {name} and heal the network. All running nodes with the write are across \
                     the partition."
                );
            }
            Reason::Down => {
                return format!("Restart {name}. It then requests missing writes from its peers.");
            }
            Reason::Paused => return format!("Resume {name}. It then handles its queued messages."),
            Reason::InFlightToNode => {
                let left = self
                    .first_in_flight_to(node)
                    .map_or(0, |flight| flight.arrives_at.since(now).as_micros());
                return format!("The message arrives in {}.", seconds(left));
            }
            Reason::Cut => {
                return "None until the network is healed; then by anti-entropy.".into();
            }
            Reason::Throttled => {
                let id = self.sim.node(node).id;
                let backlogs =
                    self.holders().filter_map(|holder| Some((holder, self.engine(holder)?.backlog(id)?)));
                let soonest = backlogs.filter_map(|(holder, backlog)| {
                    // `token_at` is measured on the sender's clock, which may be skewed, so compare it with
                    // that clock.
                    Some(backlog.token_at?.since(self.sim.node(holder).clock))
                });
                return match soonest.min() {
                    Some(wait) => {
                        format!(
                            "When the sender has a token for this peer, in {} at the earliest.",
                            seconds(wait.as_micros())
                        )
                    }
                    None => "None. This rate limit never refills.".into(),
                };
            }
            _ => {}
        }
        let first_source = match (reason, self.engine(node).map(|engine| engine.config().tuning.strategy)) {
            (Reason::Upstream, Some(Strategy::Hybrid)) => {
                "From the expected sender, or from a node that detects the broken link and reroutes. Fallback: "
            }
            (Reason::Upstream | Reason::NoLink, _) => {
                "From the expected sender, as soon as it can send. Fallback: "
            }
            (Reason::NoMessage, Some(strategy)) if strategy.is_eager() => {
                "From any node that is still forwarding the write. Fallback: "
            }
            (Reason::Slow, _) => "From its queued messages, after the delay. Fallback: ",
            _ => "",
        };
        [first_source, &self.describe_repair(node)].concat()
    }

    /// Describes whether and when anti-entropy repair will deliver the write.
    fn describe_repair(&self, node: u32) -> String {
        let name = self.name(node);
        let Some(engine) = self.engine(node) else { return String::new() };
        let tuning = engine.config().tuning;
        if engine.is_mongering() {
            let interested = self
                .holders()
                .filter_map(|holder| self.engine(holder))
                .filter(|engine| engine.is_interested());
            return match interested.count() {
                0 => "None. All nodes with the write have lost interest, until they receive a new write."
                    .into(),
                count => format!(
                    "Only if one of the interested nodes ({count}) selects {name} before it loses interest."
                ),
            };
        }
        if !tuning.strategy.repairs() {
            return "The tree strategy has no anti-entropy, so the write may arrive late or never. Switch to \
                Hybrid, or repeat the write."
                .into();
        }
        let is_active = |id| engine.members().status(id).is_some_and(Status::is_active);
        let queried =
            (0..self.sim.nodes()).filter(|&other| other != node && is_active(self.sim.node(other).id));
        let mut candidate_count = 0_u32;
        let mut holder_count = 0_u32;
        for other in queried {
            candidate_count += 1;
            holder_count += u32::from(
                self.has_write(other) && self.engine(other).is_some() && !self.sim.is_cut(node, other),
            );
        }
        if tuning.strategy == Strategy::Random && tuning.mode == Mode::Push {
            return format!(
                "Each of the {holder_count} nodes with the write pushes to a random member every round, and \
                 one will eventually select {name}."
            );
        }
        if candidate_count == 0 {
            return format!("{name} has no peers yet. It synchronises after it joins.");
        }
        let wait = engine.next_round().since(self.sim.node(node).clock);
        format!(
            "In {}, {name} synchronises with a random member if its rate limit allows; {holder_count} of \
             {candidate_count} candidates have the write.",
            seconds(wait.as_micros())
        )
    }
}

/// Returns, for each node, the peer that should forward a write by `writer` to it. Returns `None` for the
/// hybrid strategy with zones, where routes depend on the existing links.
fn senders(sim: &Sim, writer: u32) -> Option<Vec<Option<u32>>> {
    let engine = sim.node(writer).engine?;
    if engine.config().tuning.strategy != Strategy::Hybrid {
        return Some(parents_over(&links(sim), writer, sim.nodes()));
    }
    let members = engine.members();
    let may_have_zones = members.iter().any(|member| !member.metadata.tags.is_empty());
    if may_have_zones {
        return None;
    }
    let first = members.tree_position(engine.id())?;
    let count = members.tree_count();
    let node_at = |distance: u32| sim.index_of(&members.tree_at((first + distance) % count)?.id);
    let mut senders = vec![None; sim.nodes() as usize];
    let parents = rumormill_core::broadcast::senders(count, engine.config().tuning.links_max);
    for distance in 1..count {
        senders[node_at(distance)? as usize] = node_at(parents[distance as usize]);
    }
    Some(senders)
}

#[cfg(test)]
#[path = "missing_write_tests.rs"]
mod tests;

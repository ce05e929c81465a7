//! Builds the input for [`crate::draw::sequence_diagram`] from a simulated cluster.

use crate::draw::nodes::{State, WriteState};
use crate::draw::sequence_diagram::{
    ClusterEvent, Diagram, Lane, Message, NodeEvent, Phase, PhaseChange, UnknownPeriod,
};
use crate::protocol::{Flight, Frame, Mark, Operation, TimedOperation};
use rumormill_core::Status;

#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// The nodes shown in the sequence diagram, from top to bottom. Each has a horizontal line, called a
    /// lane.
    pub lanes: &'a [u32],
    /// The names of all nodes, shortened to fit as labels.
    pub names: &'a [String],
    /// For each node in `lanes`, the time at which it received the highlighted write.
    pub arrivals_us: &'a [Option<u64>],
    pub frame: &'a Frame,
    /// The operations applied to the cluster, each with its simulated time.
    pub operations: &'a [TimedOperation],
    /// The simulated time at the diagram's right edge, in microseconds.
    pub now_us: u64,
    /// Each node's status in the selected node's member list, if the user has chosen to see those statuses
    /// instead of the actual states.
    pub member_statuses: Option<&'a [Option<Status>]>,
}

/// The height reserved above the sequence diagram for its caption, in pixels.
const TOP: f32 = 44.0;

/// Builds the sequence diagram. The caller sets its size, time window and selection.
pub fn diagram(subject: &Subject<'_>) -> Diagram {
    let Subject { lanes, frame, now_us, .. } = *subject;
    let place = |node: u32| lanes.iter().position(|lane| *lane == node);
    let done = || subject.operations.iter().filter(|timed| timed.at_us <= now_us);
    let stops_and_restarts = |of: u32| -> Vec<PhaseChange> {
        let turn = |TimedOperation { at_us, operation }: &TimedOperation| match *operation {
            Operation::Crash(node) | Operation::Halt(node) if node == of => {
                Some(PhaseChange::new(*at_us, Phase::Down))
            }
            Operation::Leave(node) if node == of => Some(PhaseChange::new(*at_us, Phase::Left)),
            Operation::Restart(node) | Operation::RestartWithData(node) if node == of => {
                Some(PhaseChange::new(*at_us, Phase::Up))
            }
            _ => None,
        };
        done().filter_map(turn).collect()
    };
    let lane = |(at, &node): (usize, &u32)| {
        let believed = subject
            .member_statuses
            .map(|member_statuses| member_statuses.get(node as usize).copied().flatten());
        let learned_us = subject.arrivals_us.get(at).copied().flatten().filter(|at_us| *at_us <= now_us);
        Lane {
            name: subject.names.get(node as usize).cloned().unwrap_or_default(),
            phases: phases(frame.marks.get(node as usize), believed, learned_us, &stops_and_restarts(node)),
            end: believed.map(State::from),
        }
    };
    let message = |flight: &Flight| {
        Some(Message {
            id: flight.id,
            sender_lane: place(flight.from.into())?,
            receiver_lane: place(flight.to.into())?,
            sent_us: Some(flight.sent_us),
            arrival_us: Some(flight.sent_us + u64::from(flight.transit_us)),
            is_payload: flight.payload,
            is_lost: flight.lost,
        })
    };
    let crash = |TimedOperation { at_us, operation }: &TimedOperation| match operation {
        Operation::Crash(node) | Operation::Halt(node) => Some(NodeEvent {
            lane: place(*node)?,
            at_us: *at_us,
            state: State::Down,
            write: WriteState::Lacks,
        }),
        _ => None,
    };
    let border = |TimedOperation { at_us, operation }: &TimedOperation| match operation {
        Operation::Cut(_) => Some(ClusterEvent { at_us: *at_us, label: "partition".to_owned() }),
        Operation::Heal => Some(ClusterEvent { at_us: *at_us, label: "heal".to_owned() }),
        _ => None,
    };
    Diagram {
        lanes: lanes.iter().enumerate().map(lane).collect(),
        messages: frame.finished_flights.iter().chain(&frame.flights).filter_map(message).collect(),
        node_events: done().filter_map(crash).collect(),
        cluster_events: done().filter_map(border).collect(),
        unknown_period: match frame.messages_complete_from_us {
            0 => None,
            until_us => Some(UnknownPeriod { until_us, label: "messages not retained" }),
        },
        now_us,
        top: TOP,
        ..Diagram::default()
    }
}

/// Returns the times at which a node's line in the sequence diagram changes appearance, derived from the
/// node's crashes and restarts. The whole line shows only the current state in two cases: if `believed` gives
/// the node's status in another node's member list, or if the time at which the node stopped was not
/// recorded.
fn phases(
    mark: Option<&Mark>,
    believed: Option<Option<Status>>,
    learned_us: Option<u64>,
    stops_and_restarts: &[PhaseChange],
) -> Vec<PhaseChange> {
    let (is_up, stops_and_restarts) = match believed {
        Some(status) => (status.is_some_and(Status::is_active), &[][..]),
        None => (mark.is_some_and(|mark| mark.state.is_up()), stops_and_restarts),
    };
    if !is_up && stops_and_restarts.last().is_none_or(|change| change.phase == Phase::Up) {
        return vec![PhaseChange::new(0, Phase::Down)];
    }
    let mut phases = [&[PhaseChange::new(0, Phase::Up)], stops_and_restarts].concat();
    if let Some(learned_us) = learned_us {
        let after = phases.partition_point(|change| change.at_us <= learned_us);
        phases.insert(after, PhaseChange::new(learned_us, Phase::Fresh));
        // The node still has the highlighted write, so any restart since it received the write must have kept
        // its data. Mark the periods after those restarts as having the write too.
        phases[after..]
            .iter_mut()
            .filter(|change| change.phase == Phase::Up)
            .for_each(|change| change.phase = Phase::Fresh);
    }
    phases
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::NodeState;

    const UP: Mark = Mark { state: NodeState::Alive, write: WriteState::Lacks };

    fn frame() -> Frame {
        let flight = |from, to| Flight {
            from,
            to,
            sent_us: 200_000,
            transit_us: 100_000,
            payload: true,
            lost: false,
            id: to.into(),
        };
        Frame { marks: vec![UP; 6], finished_flights: vec![flight(0, 5), flight(0, 3)], ..Frame::default() }
    }

    fn of<'a>(frame: &'a Frame, member_statuses: Option<&'a [Option<Status>]>) -> Diagram {
        diagram(&Subject {
            lanes: &[0, 1, 5],
            names: &[],
            arrivals_us: &[Some(500_000), None, Some(2_000_000)],
            frame,
            operations: &[
                TimedOperation::new(100, Operation::Crash(5)),
                TimedOperation::new(200, Operation::Heal),
                TimedOperation::new(300, Operation::Restart(5)),
                TimedOperation::new(2_000_000, Operation::Heal),
            ],
            now_us: 1_000_000,
            member_statuses,
        })
    }

    #[test]
    fn diagram_contains_only_events_of_its_lanes() {
        let diagram = of(&frame(), None);
        assert_eq!(diagram.messages.len(), 1, "node 3 has no lane");
        let message = diagram.messages[0];
        assert_eq!((message.sender_lane, message.receiver_lane), (0, 2));
        assert_eq!(message.arrival_us, Some(300_000));
        assert_eq!(
            diagram.lanes[0].phases,
            [PhaseChange::new(0, Phase::Up), PhaseChange::new(500_000, Phase::Fresh)]
        );
        let outage = [
            PhaseChange::new(0, Phase::Up),
            PhaseChange::new(100, Phase::Down),
            PhaseChange::new(300, Phase::Up),
        ];
        assert_eq!(diagram.lanes[2].phases, outage, "the write is in the future");
        assert_eq!(diagram.unknown_period, None);
        assert_eq!(
            of(&Frame { messages_complete_from_us: 7, ..frame() }, None).unknown_period,
            Some(UnknownPeriod { until_us: 7, label: "messages not retained" })
        );
        assert_eq!((diagram.node_events.len(), diagram.cluster_events.len()), (1, 1));
    }

    #[test]
    fn lanes_show_membership_view() {
        let member_statuses =
            [Some(Status::Alive), Some(Status::Suspect), None, None, None, Some(Status::Down)];
        let diagram = of(&frame(), Some(&member_statuses));
        let ends: Vec<_> = diagram.lanes.iter().map(|lane| lane.end).collect();
        assert_eq!(ends, [Some(State::Alive), Some(State::Suspect), Some(State::Down)]);
        assert_eq!(diagram.lanes[2].phases, [PhaseChange::new(0, Phase::Down)], "the node is marked down");
    }
}

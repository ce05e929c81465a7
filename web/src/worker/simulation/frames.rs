//! Builds the `Frame` that describes the simulated cluster to the UI, including table rows and node details.
//! This does not change the simulation, but it does drain the updates that are queued for the UI. The data
//! for particular visualisations is built in `view_data`.

use crate::draw::uplinks::Uplinks;
use crate::protocol::diagnostics;
use crate::protocol::paths::{NameList, NodeFaults, PATHS_MAX, Path, PathState, cut_paths};
use crate::protocol::{
    Arrival, BranchData, Detail, ENTRIES_SHOWN_MAX, EntryLine, Frame, MEMBERS_SHOWN_MAX, Mark, MemberLine,
    NodeInternals, NodeState, ReportOptions, Row, Sent, Spread, Suspect, Text, Totals,
};
use crate::reserved::{is_reserved, visible_key_count};
use crate::worker::recording::without_facts::request_of;
use crate::worker::reporting::{FLIGHTS_MAX, STATUSES, lines, most_suspected};
use crate::worker::simulation::missing_write;
use crate::worker::simulation::run::Run;
use crate::worker::simulation::timeline::Timeline;
use crate::worker::simulation::view_data;
use rumormill_core::ordered::Set;
use rumormill_core::store::{Entry, Reading};
use rumormill_core::{Engine, Instant, Member, State, Status, Store};
use rumormill_sim::{Latency, NodeView, Sim, Watch};

/// Builds a `Frame` of the cluster's current state, with the optional data that `options` requests.
pub(super) fn frame(timeline: &mut Timeline, options: &ReportOptions) -> Frame {
    let pending = std::mem::take(&mut timeline.pending);
    let branch_update = (pending.branches || pending.series).then(|| Box::new(branch_data(timeline)));
    // If `branch_update` is present, it contains all chart samples and operations of the current history, including
    // the new ones. Do not send those a second time.
    let (samples, done) = if branch_update.is_some() {
        Default::default()
    } else {
        (pending.samples, pending.applied_operations)
    };
    let run = &timeline.run;
    let sim = &run.sim;
    let watch = view_data::watch(sim, options);
    let cut = blocked_paths(sim);
    let in_transit = sim.in_flight().count();
    let flights = sim
        .in_flight()
        .skip(in_transit.saturating_sub(FLIGHTS_MAX))
        .map(|flight| view_data::flight(&flight))
        .collect();
    let mut frame = Frame {
        run: timeline.number,
        now_us: run.now_us(),
        event: timeline.event(),
        next_us: sim.next_at().map(Instant::as_micros),
        took_us: 0,
        marks: sim.iter().map(|view| node_mark(run, &view, watch)).collect(),
        active_members: active_members(sim),
        groups: run.groups.clone(),
        paths: paths(sim, &cut),
        flights,
        flights_omitted: in_transit.saturating_sub(FLIGHTS_MAX) as u32,
        finished_flights: view_data::landed(sim, options),
        messages_complete_from_us: run.messages_complete_from_us(),
        spread: spread(run, cut.len() as u32),
        samples,
        applied_operations: done,
        script: pending.script.then(|| timeline.log()),
        rejection: pending.rejection,
        end_us: timeline.end_us(),
        restored_us: pending.restored_us,
        branch_update,
        text: None,
        uplinks: uplinks(sim),
        service: run.service_log.as_ref().map(|log| log.frame(sim)),
    };
    if options.text {
        frame.text = Some(Box::new(text(timeline, options)));
    }
    frame
}

fn branch_data(timeline: &Timeline) -> BranchData {
    let series = timeline.series();
    BranchData {
        branches: timeline.branches(),
        current: timeline.current(),
        samples: series.samples().to_vec(),
        applied_operations: series.operations().to_vec(),
    }
}

fn text(timeline: &mut Timeline, options: &ReportOptions) -> Text {
    let records = timeline.take_records();
    timeline.run.loss_log.record_losses(&timeline.run.sim, &records);
    let run = &timeline.run;
    let sim = &run.sim;
    let watch = view_data::watch(sim, options);
    let totals = sim.totals();
    let node = options.node.filter(|node| *node < sim.nodes());
    let first = options.rows.start;
    let count = options.rows.len() as u32;
    let suspected = suspicion_counts(sim);
    Text {
        totals: Totals {
            messages: totals.messages,
            payload: totals.payload_messages,
            bytes: totals.bytes,
            lost: totals.lost,
            throttled: totals.throttled,
            events: totals.events,
        },
        rows: rows_of(run, watch, first, count, &suspected),
        suspect: most_suspected(&suspected)
            .map(|(node, peers)| Suspect { node: sim.node(node).id.clone(), peers }),
        node: node.map(|node| Box::new(detail(run, &sim.node(node), watch))),
        lines: lines(&records, &|index| request_of(&records, index)),
        writes: view_data::writes(sim),
        view_data: view_data::view_data(sim, options),
        message: options.message.and_then(|id| view_data::message(sim, id)).map(Box::new),
    }
}

fn state(run: &Run, view: &NodeView<'_>) -> NodeState {
    match view.engine {
        None if run.left[view.index as usize] => NodeState::Left,
        None => NodeState::Down,
        Some(_) if view.paused => NodeState::Paused,
        Some(engine) => match engine.members().status(view.id) {
            Some(Status::Joining) => NodeState::Joining,
            Some(Status::Leaving | Status::Left) => NodeState::Left,
            _ if engine.has_lost_interest() => NodeState::Uninterested,
            _ => NodeState::Alive,
        },
    }
}

fn node_mark(run: &Run, view: &NodeView<'_>, watch: Option<&Watch>) -> Mark {
    let informed = watch.is_some_and(|watch| watch.delivery(view.index).is_some());
    Mark { state: state(run, view), write: informed.into() }
}

fn uplinks(sim: &Sim) -> Uplinks {
    let mut uplinks = Uplinks::default();
    for view in sim.iter() {
        if let Some(engine) = view.engine.filter(|engine| engine.is_outbound_only()) {
            uplinks.add(view.index, engine.linked_peers().iter().filter_map(|hub| sim.index_of(hub)));
        }
    }
    uplinks
}

fn active_members(sim: &Sim) -> Vec<bool> {
    let first = sim.iter().find_map(|view| view.engine).map(Engine::members);
    first.map_or_else(Vec::new, |members| sim.iter().map(|view| members.is_active(view.id)).collect())
}

/// Returns the blocked network paths in `cut`, followed by the paths whose latency is overridden.
fn paths(sim: &Sim, cut: &[Path]) -> Vec<Path> {
    let slow = |(a, b, _): (u32, u32, Latency)| Path { from: a as u16, to: b as u16, state: PathState::Slow };
    let slow = sim.delayed_links().take(PATHS_MAX).map(slow);
    cut.iter().copied().take(PATHS_MAX).chain(slow).collect()
}

fn blocked_paths(sim: &Sim) -> Vec<Path> {
    let ways: Set<(u32, u32)> = sim.blocked_paths().collect();
    cut_paths(ways.iter().copied(), |from, to| ways.contains(&(from, to))).collect()
}

fn node_faults(sim: &Sim, view: &NodeView<'_>) -> NodeFaults {
    let name = |node: u32| sim.node(node).id.clone();
    let other = |(a, b, _): (u32, u32, Latency)| match view.index {
        index if index == a => Some(b),
        index if index == b => Some(a),
        _ => None,
    };
    NodeFaults {
        slow_us: view.delay.as_micros(),
        ahead_us: view.clock_ahead_us,
        cut_to: NameList::of(
            sim.blocked_paths().filter(|(from, _)| *from == view.index).map(|(_, to)| name(to)),
        ),
        cut_from: NameList::of(
            sim.blocked_paths().filter(|(_, to)| *to == view.index).map(|(from, _)| name(from)),
        ),
        delayed: NameList::of(sim.delayed_links().filter_map(other).map(name)),
        is_behind_nat: sim.is_behind_nat(view.index),
        is_outbound_only: sim.is_outbound_only(view.index),
    }
}

fn spread(run: &Run, paths_cut: u32) -> Spread {
    let sim = &run.sim;
    let informed = sim.informed();
    let up = sim.up();
    let latest = sim.latest();
    let completion = latest.and_then(Watch::completion);
    let complete = completion.filter(|_| informed == up);
    // Until then, the hops describe only the nodes that have the write now, like the other figures.
    let hops = latest.into_iter().flat_map(|watch| watch.iter().flatten()).map(|delivery| delivery.hops);
    let mut engines = sim.iter().filter_map(|view| view.engine);
    Spread {
        since_us: latest.map(|watch| watch.at.as_micros()),
        origin: latest.map_or(0, |watch| watch.node),
        informed,
        up,
        complete_us: complete.map(|completion| completion.at.as_micros()),
        hops: complete.map(|completion| completion.hops).or_else(|| hops.max()).unwrap_or(0),
        sent: sim.cost_of_latest().map(|cost| Sent {
            is_complete: completion.is_some(),
            messages: cost.messages,
            payload: cost.payload_messages,
            bytes: cost.bytes,
        }),
        converged: sim.is_converged(),
        pending: sim.has_pending_data(),
        has_anti_entropy: engines.next().is_some_and(|engine| engine.config().tuning.strategy.repairs()),
        has_died_out: sim.has_rumor_died_out(),
        is_partitioned: !run.groups.is_empty(),
        paths_cut,
    }
}

/// Returns `count` rows of the node table, starting at node `first`. Each row shows whether the node has the
/// latest write.
pub(super) fn rows(run: &Run, first: u32, count: u32) -> Vec<Row> {
    rows_of(run, run.sim.latest(), first, count, &suspicion_counts(&run.sim))
}

fn rows_of(run: &Run, watch: Option<&Watch>, first: u32, count: u32, suspected: &[u32]) -> Vec<Row> {
    let nodes = first..first.saturating_add(count).min(run.sim.nodes());
    nodes.map(|node| row(run, &run.sim.node(node), watch, suspected[node as usize])).collect()
}

/// Returns, for each node, how many running nodes suspect it of having failed. This is cheap to compute,
/// because most nodes usually suspect no peer.
fn suspicion_counts(sim: &Sim) -> Vec<u32> {
    let mut by = vec![0; sim.nodes() as usize];
    let engines = sim.iter().filter_map(|view| view.engine);
    for node in engines.flat_map(Engine::suspects).filter_map(|id| sim.index_of(id)) {
        by[node as usize] += 1;
    }
    by
}

fn row(run: &Run, view: &NodeView<'_>, watch: Option<&Watch>, suspected_by: u32) -> Row {
    let Mark { state, write } = node_mark(run, view, watch);
    let of = |read: fn(&Engine<Store>) -> u64| view.engine.map_or(0, read);
    Row {
        node: view.index,
        id: view.id.clone(),
        state,
        write,
        suspected_by,
        has_internals: view.engine.is_some(),
        keys: of(|engine| visible_key_count(engine.state()) as u64) as u32,
        active: of(|engine| u64::from(engine.members().active_count())) as u32,
        links: of(|engine| engine.linked_peers().len() as u64) as u32,
        sent: of(|engine| engine.stats().sent_total().messages),
        throttled: of(|engine| engine.stats().throttled),
    }
}

fn detail(run: &Run, view: &NodeView<'_>, watch: Option<&Watch>) -> Detail {
    let delivery = watch.and_then(|watch| watch.delivery(view.index));
    Detail {
        node: view.index,
        id: view.id.clone(),
        generation: view.generation,
        state: state(run, view),
        group: run.groups.get(view.index as usize).copied(),
        faults: node_faults(&run.sim, view),
        arrival: delivery.map(|delivery| Arrival { at_us: delivery.at.as_micros(), hops: delivery.hops }),
        path: watch.map(|watch| view_data::path(watch, view.index)).unwrap_or_default(),
        missing_reason: watch
            .and_then(|watch| missing_write::explain(&run.sim, &run.loss_log, watch, view.index)),
        internals: view.engine.map(|engine| internals(&run.sim, engine, view.clock)),
        peer_views: diagnostics::peer_views(&run.sim, view),
    }
}

fn internals(sim: &Sim, engine: &Engine<Store>, now: Instant) -> NodeInternals {
    let sent = engine.stats().sent_total();
    let received = engine.stats().received_total();
    let count = |status| engine.members().iter().filter(|member| member.status == status).count() as u32;
    let store = engine.state();
    NodeInternals {
        version: store.version().writes,
        hash: store.version().hash.0,
        entries: store
            .iter()
            .filter(|entry| !is_reserved(entry.key.as_str()))
            .take(ENTRIES_SHOWN_MAX)
            .map(entry)
            .collect(),
        entries_omitted: visible_key_count(store).saturating_sub(ENTRIES_SHOWN_MAX) as u32,
        members: members(sim, engine, now),
        status_counts: STATUSES.map(count),
        member_statuses: sim.iter().map(|view| engine.members().status(view.id)).collect(),
        limiter: engine.config().tuning.limiter,
        tokens: engine.tokens(now),
        throttled: engine.stats().throttled,
        pending: engine.pending_peers(),
        linked: engine.linked_peers().iter().filter_map(|id| sim.index_of(id)).collect(),
        rounds: engine.stats().rounds,
        timers: Some(diagnostics::timers(engine, now)),
        messages: [sent.messages, received.messages],
        bytes: [sent.bytes, received.bytes],
    }
}

fn entry(entry: Entry<'_>) -> EntryLine {
    let (is_counter, value, author) = match entry.reading {
        Reading::Register { value, author, .. } => {
            (false, value.to_json().to_string(), Some(author.node.clone()))
        }
        Reading::Counter { sum } => (true, sum.to_string(), None),
        Reading::MultiValue { values } => {
            let values: Vec<String> = values.iter().map(|(value, _)| value.to_json().to_string()).collect();
            (false, values.join(" or "), None)
        }
        Reading::Set { elements } => {
            let elements: Vec<String> =
                elements.iter().map(|element| element.to_json().to_string()).collect();
            (false, format!("{{{}}}", elements.join(", ")), None)
        }
    };
    EntryLine { key: entry.key.as_str().to_owned(), is_counter, value, author }
}

/// Returns the member list, with members that are not alive first, then by name.
fn members(sim: &Sim, engine: &Engine<Store>, now: Instant) -> Vec<MemberLine> {
    let linked = engine.linked_peers();
    let line = |member: &Member| MemberLine {
        node: sim.index_of(&member.id),
        id: member.id.clone(),
        status: member.status,
        incarnation: member.incarnation,
        linked: linked.contains(&member.id),
        unanswered_us: engine
            .unanswered()
            .find(|(id, _)| **id == member.id)
            .map(|(_, since)| now.since(since).as_micros()),
    };
    let well = |member: &&Member| member.status == Status::Alive;
    let first = engine.members().iter().filter(|member| !well(member));
    first.chain(engine.members().iter().filter(well)).take(MEMBERS_SHOWN_MAX).map(line).collect()
}

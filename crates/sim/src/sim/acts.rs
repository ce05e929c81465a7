//! Executes actions on the simulated cluster.

use super::{FailureKind, NodeView, Observation, Sim};
use crate::act_error::ActError;
use crate::disk::{Found, Journal};
use crate::host::{Disk, Host};
use crate::scenario::{Act, ScenarioError, Start};
use crate::watch::Watch;
use rumormill_core::config::BatchSize;
use rumormill_core::engine::LeaveError;
use rumormill_core::event::TraceEvent;
use rumormill_core::store::{Key, Value};
use rumormill_core::{
    Address, Duration, Engine, EngineConfig, Generation, Instant, Members, NodeId, Service, Store, Tags,
    Tuning, Writer, hash,
};

/// Number of seed nodes through which a restarted node rejoins. The nodes with the lowest indices are used,
/// excluding the restarted node itself.
const SEEDS: u32 = 3;

/// Time limit for a leaving node to hand off its writes to a peer. The `rumormill` binary uses the same
/// limit.
const LEAVE_MAX: Duration = Duration::from_secs(4);

/// The tag in which nodes advertise their zone.
const ZONE_TAG: &str = "zone";

/// The name of every simulated cluster.
const CLUSTER: &str = "sim";

impl Sim {
    /// Executes a validated action.
    pub(super) fn execute_act(&mut self, act: &Act) -> Result<(), ActError> {
        if let Some((node, key)) = act.write_target() {
            return self.execute_client_write(node, key, act);
        }
        match act {
            Act::Crash { node } => self.crash(*node),
            Act::Restart { node, data, moved } => self.restart(*node, *data, *moved),
            Act::PowerCut { node } => self.cut_power(*node),
            Act::Halt { node } => self.halt(*node, FailureKind::Halt),
            Act::CutZone { zone } => self.cut_zone(*zone),
            Act::ZoneLatency { a, b, latency } => self.set_zone_latency(*a, *b, *latency),
            Act::Backup { node } => {
                let host = &mut self.hosts[*node];
                host.backup = Some(host.copy_disk().ok_or(ActError::NotUp(*node))?);
                Ok(())
            }
            Act::Restore { node } => {
                let host = &mut self.hosts[*node];
                if host.engine.is_some() {
                    return Err(ActError::Up(*node));
                }
                host.disk_at_stop = host.backup.clone();
                host.is_from_backup = true;
                Ok(())
            }
            Act::Leave { node } => {
                let left = self.with_engine(*node, |engine, now| engine.leave_within(LEAVE_MAX, now))?;
                left.map_err(|LeaveError| ActError::Leaving(*node))
            }
            Act::Rollout(step) => self.execute_rollout_step(step),
            Act::Pause { node } => self.pause(*node),
            Act::Resume { node } => self.resume(*node),
            Act::Drop { frame } => self.connections.drop_frame(*frame),
            Act::Publish { node, service, health, reason, ttl_ms } => {
                let service =
                    Service { ttl_ms: *ttl_ms, ..Service::new(service) }.with_health(*health, reason);
                service.check()?;
                self.with_engine(*node, |engine, now| engine.register(service.into(), now))??;
                Ok(())
            }
            Act::Withdraw { node, service } => {
                let was_there = self.with_engine(*node, |engine, now| engine.withdraw(service, now))?;
                if was_there { Ok(()) } else { Err(ActError::NoSuchService(service.clone(), *node)) }
            }
            _ => {
                self.execute_environment_act(act);
                Ok(())
            }
        }
    }

    /// Runs a client request on the engine of a running node, and then processes the engine's output.
    fn with_engine<T>(
        &mut self,
        node: u32,
        what: impl FnOnce(&mut Engine<Store>, Instant) -> T,
    ) -> Result<T, ActError> {
        let now = self.hosts[node].clock.process_time_at(self.now);
        let answer = what(self.engine_mut(node)?, now);
        self.execute_engine_outputs(node);
        Ok(answer)
    }

    /// Sets the zone tag of a running node.
    fn set_zone_tag(&mut self, node: u32) {
        if let Some(zone) = self.connections.paths.zone_of(node) {
            let tags = Tags::from([(ZONE_TAG.into(), format!("z{zone}"))]);
            // Ignore the error for a stopped node, which sets its zone tag when it restarts.
            let _ = self.with_engine(node, |engine, now| engine.set_tags(tags, now));
        }
    }

    /// Executes an action that changes only the environment of the nodes, and therefore cannot fail.
    fn execute_environment_act(&mut self, act: &Act) {
        match act {
            Act::Slow { node, delay_us } => self.set_input_delay(*node, *delay_us),
            Act::Move { node, away_us } => self.connections.paths.set_extra_latency(*node, *away_us),
            Act::ReadLate { node, by } => self.connections.set_read_delay(*node, *by),
            Act::Clock { node, skew_us } => self.set_clock_offset(*node, *skew_us),
            Act::Drift { node, ppm } => self.set_clock_drift(*node, *ppm),
            Act::DelayLink { a, b, latency } => self.connections.set_latency_override(*a, *b, *latency),
            Act::Zones { sizes, latency } => {
                self.connections.paths.set_zones(sizes, *latency);
                (0..self.scenario.nodes).for_each(|node| self.set_zone_tag(node));
            }
            Act::Distances { min_us, max_us } => {
                self.connections.paths.set_pair_latency_range(*min_us, *max_us)
            }
            Act::Flap { .. } | Act::Churn { .. } => self.start_flapping(act),
            Act::Heal => {
                self.flap_schedules.remove_link_schedules();
                self.connections.restore_all_paths(self.now, &mut self.queue);
                self.tracer.record(self.now, None, TraceEvent::Healed);
                self.observe(|_| Some(Observation::Healed));
            }
            Act::Tune(tuning) => {
                self.tuning = *tuning;
                (0..self.scenario.nodes).for_each(|node| self.tune_after_queued_input(node, *tuning));
            }
            Act::Network(network) => self.connections.network = *network,
            Act::SharedCpu { message_us, handshake_us } => {
                self.set_shared_cpu_costs(*message_us, *handshake_us)
            }
            Act::Nat { nodes } => self.connections.put_behind_nat(nodes, self.now, &mut self.queue),
            Act::Public { node } => self.connections.paths.remove_from_nat(*node),
            Act::ForgetMappings { node } => {
                self.connections.drop_nat_mappings(*node, self.now, &mut self.queue)
            }
            Act::ForgetLinks { node, peer } => {
                self.connections.forget_links(*node, *peer, self.now, &mut self.queue)
            }
            Act::Mtu { node, bytes } => self.connections.set_mtu(*node, *bytes),
            Act::Uplink { node, down_bytes_per_s, up_bytes_per_s } => {
                self.connections.uplinks.set_rates(*node, *down_bytes_per_s, *up_bytes_per_s)
            }
            Act::OutboundOnly { node } => self.make_outbound_only(*node),
            Act::Heartbeat { node, interval_us } => {
                if let Some(engine) = &mut self.hosts[*node].engine {
                    engine.set_heartbeat(*interval_us);
                }
                self.execute_engine_outputs(*node);
            }
            Act::GrowingBatches => {
                self.batch_size = BatchSize::Growing;
                for node in 0..self.nodes() {
                    if let Some(engine) = &mut self.hosts[node].engine {
                        engine.set_batch_size(self.batch_size);
                    }
                }
            }
            _ => self.cut_paths(act),
        }
    }

    /// Starts a node. The first start follows the scenario's `Start` mode. On later starts the node joins
    /// through seeds, with the data in `saved_disk` or an empty store.
    pub(super) fn start_node(&mut self, node: u32, saved_disk: Option<Disk>) {
        let first = self.hosts[node].generation == Generation(0);
        let members = if first && self.scenario.start == Start::Known {
            self.initial_members.clone()
        } else {
            Members::default()
        };
        self.hosts[node].generation.0 += 1;
        let recovered = saved_disk.is_some();
        let mut store = self.recover_store_from_disk(node, saved_disk);
        // Configure seed nodes even if the node has recovered its data. `seed_nodes` lists the exceptions.
        let join: Vec<Address> =
            self.seed_nodes(node).into_iter().map(|other| self.hosts[other].address.clone()).collect();
        let host = &mut self.hosts[node];
        let generation = host.generation;
        let mut config = EngineConfig::new(CLUSTER, host.id.clone());
        config.address = Some(host.address.clone());
        config.generation = generation;
        config.join = join;
        config.tuning = self.tuning;
        config.first_round = self.scenario.first_round;
        config.preview = node < self.scenario.ahead;
        config.zone_tag = ZONE_TAG.into();
        config.batch_size = self.batch_size;
        config.tracing = true;
        let seed = hash::part("engine", &[self.scenario.seed, u64::from(node), generation.0]);
        host.clock.reset_process_clock();
        let now = host.clock.process_time_at(self.now);
        if !(config.join.is_empty() && host.saved_peer_addresses.is_empty()) {
            store.defer_expiry(now);
        }
        let engine = if host.is_outbound_only {
            Engine::outbound_only(config, store, seed, now)
        } else {
            Engine::with_members(config, store, members, seed, now)
        };
        let mut engine = engine.expect("the scenario was validated");
        engine.set_interest(self.scenario.interest);
        engine.rejoin(host.saved_peer_addresses.clone(), now);
        if recovered {
            for watch in &mut self.tracked_writes {
                watch.on_node_recovered(node, &engine, self.now);
            }
        }
        self.running_count += u32::from(host.engine.is_none());
        host.engine = Some(engine);
        host.started_at = now;
        self.record_completions();
        self.on_node_started(node);
        self.observe(|_| Some(Observation::Started { node }));
        self.record_trace_event(
            node,
            match recovered {
                true => TraceEvent::Recovered { generation },
                false => TraceEvent::Started { generation },
            },
        );
        self.execute_engine_outputs(node);
        self.set_zone_tag(node);
    }

    /// Recovers a node's store from its disk, under a new writer identity.
    fn recover_store_from_disk(&mut self, node: u32, saved_disk: Option<Disk>) -> Store {
        let limits = self.scenario.limits;
        let storage = self.disk_recovery;
        let host = &mut self.hosts[node];
        let writer = Writer { node: host.id.clone(), generation: host.generation };
        host.committed_store_at_power_cut = None;
        let is_new = saved_disk.is_none() || host.is_from_backup;
        let found = match (saved_disk, storage) {
            (Some(Disk::Journal(journal)), Some(storage)) => {
                let found = storage(&journal, writer.clone(), limits);
                let keeps = journal.power_failed && !found.is_lost;
                host.committed_store_at_power_cut = keeps.then(|| journal.committed_store(writer, limits));
                found
            }
            (Some(Disk::Whole(bytes, contacts)), _) => {
                let store = Store::decode(&bytes, writer, limits).expect("a store can decode its own data");
                Found { contacts, ..Found::from_recovered_store(store) }
            }
            _ => Found::from_recovered_store(Store::with_limits(writer, limits)),
        };
        if is_new || found.is_lost {
            host.data_kept_since = host.generation;
        }
        let store = found.store.clone();
        host.saved_peer_addresses.clone_from(&found.contacts);
        if storage.is_some() {
            let seed = [self.scenario.seed, u64::from(node), host.generation.0];
            host.disk_journal = Some(Journal::new(hash::part("disk", &seed), found, self.now));
        }
        store
    }

    pub(super) fn restart(&mut self, node: u32, data: bool, moved: bool) -> Result<(), ActError> {
        let host = &mut self.hosts[node];
        if host.engine.is_some() {
            return Err(ActError::Up(node));
        }
        let disk = host.disk_at_stop.take();
        let saved_disk = if data { disk } else { None };
        if moved {
            host.address_change_count += 1;
            host.address = self.scenario.address_after_moves(node, host.address_change_count);
        }
        self.connections.boot(node, self.now, &mut self.queue);
        self.start_node(node, saved_disk);
        Ok(())
    }

    /// Stops a node and resets its remaining links.
    pub(super) fn stop_node(&mut self, node: u32) {
        self.running_count -= u32::from(self.hosts[node].engine.is_some());
        let ends = self.hosts[node].stop_and_take_link_ends();
        self.connections.lose_frames_of_stopped_node(node, self.now);
        for end in ends {
            self.connections.close_end(end, None, self.now, &mut self.queue);
        }
        self.discard_queued_inputs(node);
        self.on_node_stopped(node);
        self.observe(|_| Some(Observation::Stopped { node }));
        for watch in &mut self.tracked_writes {
            watch.on_node_stopped(node);
        }
        self.record_completions();
    }

    pub(super) fn crash(&mut self, node: u32) -> Result<(), ActError> {
        self.kill_process(node, FailureKind::Crash)
    }

    fn kill_process(&mut self, node: u32, kind: FailureKind) -> Result<(), ActError> {
        if self.hosts[node].engine.is_none() {
            return Err(ActError::NotUp(node));
        }
        self.record_trace_event(node, TraceEvent::Crashed);
        self.stop_node(node);
        self.observe_failure(kind, node);
        Ok(())
    }

    /// Stops a node together with its machine, without notifying its peers.
    pub(super) fn halt(&mut self, node: u32, kind: FailureKind) -> Result<(), ActError> {
        if self.hosts[node].engine.is_none() {
            return Err(ActError::NotUp(node));
        }
        self.power_off_machine(node);
        // The process then has no links left to reset.
        let ends = core::mem::take(&mut self.hosts[node].link_ends_by_id);
        let ends: Vec<_> = ends.values().copied().collect();
        self.connections.halt(node, &ends, self.now, &mut self.queue);
        self.kill_process(node, kind)
    }

    /// Halts a machine, and discards the data that its node has not committed.
    pub(super) fn cut_power(&mut self, node: u32) -> Result<(), ActError> {
        let host = &mut self.hosts[node];
        let engine = host.engine.as_mut().ok_or(ActError::NotUp(node))?;
        let journal = host.disk_journal.as_mut().ok_or(ActError::NoDisks)?;
        journal.record_power_failure(engine, self.now);
        self.halt(node, FailureKind::PowerCut)
    }

    fn execute_client_write(&mut self, node: u32, key: &str, act: &Act) -> Result<(), ActError> {
        let key = Key::new(key).map_err(ScenarioError::Key)?;
        let now = self.hosts[node].clock.process_time_at(self.now);
        let engine = self.engine_mut(node)?;
        let before = engine.state().sequence();
        let what = write_and_describe(engine, &key, act, now)?;
        let wrote = engine.state().sequence() != before;
        self.record_trace_event(node, TraceEvent::Wrote { key: key.clone(), what });
        if let (true, Some(engine)) = (wrote, &self.hosts[node].engine) {
            self.write_count += 1;
            let watch = Watch::for_latest_write(
                self.write_count,
                key.as_str(),
                node,
                engine,
                self.now,
                self.scenario.nodes,
                self.cost_so_far(),
            );
            self.tracked_writes.push_back(watch);
            self.trim_tracked_writes();
            self.observe_latest_write();
            self.record_client_write(node, &key);
        }
        self.execute_engine_outputs(node);
        self.record_completions();
        Ok(())
    }

    pub(super) fn trim_tracked_writes(&mut self) {
        let surplus = self.tracked_writes.len().saturating_sub(self.tracked_writes_max as usize);
        self.tracked_writes.drain(..surplus);
    }

    pub(super) fn apply_tuning(&mut self, node: u32, tuning: Tuning) {
        let host = &mut self.hosts[node];
        if let Some(engine) = &mut host.engine {
            let now = host.clock.process_time_at(self.now);
            engine.tune(tuning, now).expect("the settings were validated");
            self.execute_engine_outputs(node);
        }
    }

    pub(super) fn cut_paths(&mut self, act: &Act) {
        self.connections.cut_paths(act, self.scenario.nodes, self.now, &mut self.queue);
        self.trace_cut_paths(act);
    }

    fn trace_cut_paths(&mut self, act: &Act) {
        let names = |nodes: &[u32]| -> Box<[NodeId]> {
            nodes.iter().map(|&node| self.hosts[node].id.clone()).collect()
        };
        match act {
            Act::CutLink { a, b } => {
                let others = names(&[*b]);
                self.record_trace_event(*a, TraceEvent::Cut(others));
            }
            Act::CutOneWay { from, to } => {
                let to = self.hosts[*to].id.clone();
                self.record_trace_event(*from, TraceEvent::CutOneWay(to));
            }
            Act::Partition { groups } => {
                let groups: Vec<_> = groups.iter().map(|group| names(group)).collect();
                for group in groups {
                    self.tracer.record(self.now, None, TraceEvent::Cut(group));
                }
                self.observe(|sim| {
                    let nodes = sim.connections.paths.partitioned_minority();
                    Some(Observation::Failed { kind: FailureKind::Partition, nodes })
                });
            }
            _ => {}
        }
    }

    /// Returns the engine of a node that can serve clients, or an error if the node is stopped or paused.
    pub(super) fn engine_mut(&mut self, node: u32) -> Result<&mut Engine<Store>, ActError> {
        self.hosts[node].commit_to_disk_if_due(self.now);
        match &mut self.hosts[node] {
            Host { paused: true, .. } => Err(ActError::Paused(node)),
            Host { engine, .. } => engine.as_mut().ok_or(ActError::NotUp(node)),
        }
    }

    /// Returns the indices of the seed nodes through which a starting node joins. In a scenario with power
    /// cuts, a node that has peer addresses saved on disk gets no seed nodes and must rejoin through those
    /// addresses.
    pub(super) fn seed_nodes(&self, node: u32) -> Vec<u32> {
        let others = (0..self.scenario.nodes).filter(|&other| other != node && !self.is_outbound_only(other));
        if self.is_outbound_only(node) {
            return others.take(SEEDS as usize).collect();
        }
        if self.disk_recovery.is_some() && !self.hosts[node].saved_peer_addresses.is_empty() {
            return Vec::new();
        }
        let is_first = self.hosts[node].generation == Generation(1);
        let count = match (is_first, self.scenario.start) {
            (true, Start::Known) => 0,
            (true, Start::Join) => u32::from(node > 0),
            // The first node of a cluster restarts with its original configuration, which has no seeds.
            (false, _) if node == 0 => 0,
            (false, _) => SEEDS,
        };
        others.take(count as usize).collect()
    }

    /// Returns `true` if the running nodes fall into groups that cannot find each other through member lists,
    /// seed nodes or saved peer addresses. Such a cluster cannot merge without an operator.
    pub(crate) fn has_mutually_unknown_groups(&self) -> bool {
        !self.can_nodes_find_each_other(|_, _| false)
    }

    /// Returns `true` if member lists, seed nodes, saved peer addresses and `remembers` together connect all running nodes.
    pub(crate) fn can_nodes_find_each_other(&self, remembers: impl Fn(&NodeId, &NodeId) -> bool) -> bool {
        self.is_connected_by(|one, other| {
            remembers(one.id, other.id)
                || lists_member(one, other)
                || self.seed_nodes(one.index).contains(&other.index)
                || self.hosts[one.index].saved_peer_addresses.contains(&self.hosts[other.index].address)
        })
    }

    /// Returns `true` if the running nodes form a connected graph. Two nodes are adjacent if each lists the
    /// other and has not marked it as down.
    pub(crate) fn is_membership_graph_connected(&self) -> bool {
        let counts_on = |one: &NodeView<'_>, other: &NodeView<'_>| {
            let status = one.engine.and_then(|engine| engine.members().status(other.id));
            status.is_some_and(|status| status != rumormill_core::Status::Down)
        };
        self.is_connected_by(|one, other| counts_on(one, other) && counts_on(other, one))
    }

    fn is_connected_by(&self, knows: impl Fn(&NodeView<'_>, &NodeView<'_>) -> bool) -> bool {
        let mut others: Vec<_> = self.iter().filter(|view| view.up).collect();
        let mut reached: Vec<_> = others.pop().into_iter().collect();
        while let Some(one) = reached.pop() {
            let met = others.extract_if(.., |other| knows(&one, other) || knows(other, &one));
            reached.extend(met);
        }
        others.is_empty()
    }
}

fn lists_member(one: &NodeView<'_>, other: &NodeView<'_>) -> bool {
    one.engine.is_some_and(|engine| engine.members().member(other.id).is_some())
}

/// Performs a write on an engine and returns its description for the trace.
fn write_and_describe(
    engine: &mut Engine<Store>,
    key: &Key,
    act: &Act,
    now: Instant,
) -> Result<String, ActError> {
    let json = |value| Value::json(value).map_err(ScenarioError::Value);
    Ok(match act {
        Act::Set { value, .. } => {
            engine.set(key, json(value)?, None, now)?;
            format!("set {value}")
        }
        Act::SetFor { value, ttl_us, .. } => {
            engine.set(key, json(value)?, Some(*ttl_us), now)?;
            format!("set {value} for {ttl_us}")
        }
        Act::Put { value, .. } => {
            engine.set_multi_value(key, json(value)?, None, now)?;
            format!("put {value}")
        }
        Act::Increment { by, .. } => {
            engine.increment(key, *by, None, now)?;
            format!("increment by {by}")
        }
        Act::Add { value, .. } => {
            engine.add(key, &json(value)?, None, now)?;
            format!("add {value}")
        }
        Act::Remove { value, .. } => {
            engine.remove(key, &json(value)?, now)?;
            format!("remove {value}")
        }
        _ => {
            engine.delete(key, now);
            "delete".into()
        }
    })
}

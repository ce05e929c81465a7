//! The state of a cluster, and the faults that a test can inject.

use super::disk::{Disk, DiskFault};
use super::host::{Host, Options, Process, Stop};
use super::session::SimSession;
use super::uplink_table::Uplinks;
use crate::latency::Latency;
use crate::machine::MachineEnvironment;
use crate::network::Connections;
use crate::product::deploy_observer::DeployObserver;
use crate::product::leaf_observer::LeafObserver;
use crate::product::rollout_observer::RolloutObserver;
use crate::product::site::Site;
use crate::product::support::{address, key, node_id, shifted};
use crate::product::truth::Truth;
use crate::queue::EventQueue;
use crate::scenario::{Act, Network};
use rumormill_agent::{Agent, history};
use rumormill_core::engine::seed_names::report_unresolved;
use rumormill_core::store::Limits;
use rumormill_core::{Address, Duration, Generation, Instant, Store, Writer};
use std::collections::BTreeMap;
use std::pin::Pin;

/// The time at which every cluster starts.
const EPOCH: Instant = Instant::from_micros(1_800_000_000_000_000);

pub(crate) const TICK: Duration = Duration::from_micros(1);

/// Passes the response of a request to its client.
pub(super) type Completion = Box<dyn FnOnce(&mut Cluster)>;

pub(super) struct PendingRequest {
    pub(super) node: usize,
    pub(super) session: SimSession,
    pub(super) future: Pin<Box<dyn Future<Output = Completion>>>,
}

pub(crate) struct Cluster {
    pub(crate) now: Instant,
    pub(crate) options: Options,
    pub(crate) hosts: Vec<Host>,
    pub(crate) connections: Connections,
    pub(crate) environment: MachineEnvironment,
    pub(crate) truth: Truth,
    pub(crate) observer: RolloutObserver,
    /// The machines that run `sync`, by node.
    pub(crate) sites: BTreeMap<usize, Site>,
    pub(crate) deploy_observer: DeployObserver,
    /// The number of nodes, from the first one, that serve leaves.
    pub(crate) hub_count: usize,
    pub(crate) uplinks: Uplinks,
    pub(crate) leaf_observer: LeafObserver,
    /// Whether any node has been held back.
    pub(crate) has_held_node: bool,
    /// Whether the machines form more than one cluster. Otherwise no node may ever refuse another.
    pub(crate) has_several_clusters: bool,
    /// Whether a node other than the first has started without data and seeds, and so has founded a cluster of its own.
    pub(crate) has_second_founder: bool,
    pub(crate) is_dns_down: bool,
    /// The machines behind each name or virtual address, by namespace.
    pub(crate) routes: BTreeMap<(usize, Address), Vec<usize>>,
    /// A hash of all frames and responses, with their times.
    pub(crate) trace_hash: u64,
    pub(crate) is_verbose: bool,
    pub(super) queue: EventQueue,
    pub(super) requests: Vec<PendingRequest>,
}

impl Cluster {
    /// Creates machines on which no node runs yet. The truth records the reads of `keys`.
    pub(crate) fn new(size: usize, keys: &[&str], options: Options) -> Self {
        let latency =
            Latency::Uniform { min_us: Duration::from_micros(100), max_us: Duration::from_millis(20) };
        Self {
            now: EPOCH,
            options,
            hosts: (0..size).map(|_| Host::default()).collect(),
            connections: Connections::new(Network { latency, ..Network::default() }, options.seed),
            environment: MachineEnvironment {
                records: Some(Vec::new()),
                timers_by_node: vec![Default::default(); size],
                ..MachineEnvironment::default()
            },
            truth: Truth::new(size, keys.iter().map(|name| key(name)).collect()),
            observer: RolloutObserver::new(options.command_duration),
            has_held_node: false,
            has_several_clusters: false,
            has_second_founder: false,
            is_dns_down: false,
            routes: BTreeMap::new(),
            sites: BTreeMap::new(),
            deploy_observer: DeployObserver::default(),
            hub_count: 0,
            uplinks: Uplinks::default(),
            leaf_observer: LeafObserver::default(),
            trace_hash: 0,
            is_verbose: false,
            queue: EventQueue::default(),
            requests: Vec::new(),
        }
    }

    /// Starts the first `count` nodes, and waits until they are synced.
    pub(crate) fn start_first(&mut self, count: usize) {
        for node in 0..count {
            self.start(node);
        }
        self.run(Duration::from_secs(3));
    }

    /// Starts a node, whose seeds are the running nodes. An outbound-only node knows all hubs, and so do the members of a cluster with leaves.
    pub(crate) fn start(&mut self, node: usize) {
        let is_leaf = self.hosts[node].leaf.is_some();
        let members = (0..self.hosts.len()).filter(|other| !is_leaf && self.hosts[*other].leaf.is_none());
        let diallable = members.filter(|other| !self.hosts[*other].is_outbound_only);
        let knows_all = self.hosts[node].is_outbound_only || self.hub_count > 0;
        let mut seeds: Vec<usize> = diallable.filter(|other| knows_all || self.is_running(*other)).collect();
        // A seed behind the same router would pass the test of new connections.
        if let Some(site) = self.sites.get(&node) {
            seeds.retain(|seed| !site.uplink_peers.contains(seed));
        }
        self.start_with_seeds(node, &seeds);
    }

    /// Starts a node with these seeds, unless it is a pod or its settings have others.
    pub(crate) fn start_with_seeds(&mut self, node: usize, seeds: &[usize]) {
        self.log(node, format_args!("starts with the seeds {seeds:?}"));
        self.now = self.now + Duration::from_millis(1);
        let is_leaf = self.hosts[node].leaf.is_some();
        let discovery = self.start_discovery(node);
        let mut seeds = match &self.hosts[node].settings {
            Some(settings) => settings.seeds.clone(),
            None if discovery.is_some() => Vec::new(),
            None => seeds.iter().copied().map(address).collect(),
        };
        seeds.extend(discovery.iter().flat_map(|discovery| discovery.name.seeds()).cloned());
        let is_first_start = self.hosts.iter().all(|host| host.start_count == 0);
        self.has_second_founder |=
            !is_first_start && seeds.is_empty() && self.hosts[node].disk.records.is_empty();
        self.connections.boot(node as u32, self.now, &mut self.queue);
        self.hosts[node].start(node, seeds, &self.options, self.now);
        let hub_count = self.hub_count;
        let started_at = self.engine_time(node);
        let agent = &mut self.process_mut(node).agent;
        if is_leaf {
            agent.become_leaf(hub_count, started_at.as_micros(), started_at);
        } else if node < hub_count {
            agent.become_hub();
        }
        self.truth.on_start(node, self.hosts[node].wall_offset_us, self.now);
        self.observe_store(node);
        self.step(node, |agent, now| {
            report_unresolved(discovery.iter().map(|discovery| &discovery.name), agent.engine_mut(now))
        });
        self.process_mut(node).tasks.discovery = discovery;
        self.start_service(node);
    }

    pub(crate) fn stop(&mut self, node: usize, stop: Stop) {
        self.log(node, format_args!("stops: {stop:?}"));
        self.now = self.now + TICK;
        let ends = self.hosts[node].stop(stop, self.now);
        if matches!(stop, Stop::PowerFailure { .. }) {
            self.connections.halt(node as u32, &ends, self.now, &mut self.queue);
        } else {
            for end in ends {
                self.connections.close_end(end, None, self.now, &mut self.queue);
            }
        }
        self.connections.lose_frames_of_stopped_node(node as u32, self.now);
        self.requests.retain(|request| request.node != node);
        self.truth.on_stop(node, self.hosts[node].disk.history_saved_until, self.now);
        self.disconnect_service(node, stop);
        self.disconnect_site(node, stop);
        self.disconnect_uplinks(node, stop);
    }

    /// Stops a machine, and gives it another disk.
    pub(crate) fn replace_disk(&mut self, node: usize, disk: Disk) {
        if self.is_running(node) {
            self.stop(node, Stop::Kill);
        }
        self.log(node, format_args!("gets an old disk"));
        self.hosts[node].wipe_count += 1;
        self.hosts[node].disk = disk;
    }

    pub(crate) fn set_disk_fault(&mut self, node: usize, fault: Option<DiskFault>) {
        self.log(node, format_args!("has the disk fault {fault:?}"));
        self.hosts[node].has_had_disk_fault |= fault.is_some();
        self.hosts[node].disk.fault = fault;
    }

    /// Returns the backups that a running node has made before a discard or a merge.
    pub(crate) fn old_data_copies(&self, node: usize) -> Vec<String> {
        let files = &self.hosts[node].disk.files;
        let names = files.names().into_iter().filter(|name| name.ends_with(".jsonl"));
        let saved = names.map(|name| String::from_utf8(files.get(&name).expect("a file")).expect("JSON"));
        saved.chain(self.agent(node).old_data_copy().map(|copy| copy.to_backup())).collect()
    }

    /// Sets the offset of a machine's wall clock from true time.
    pub(crate) fn set_clock(&mut self, node: usize, wall_offset_us: i64) {
        self.log(node, format_args!("sets its clock to {wall_offset_us:+} us"));
        self.hosts[node].wall_offset_us = wall_offset_us;
        if self.is_running(node) {
            let at = self.now + TICK;
            self.truth.on_clock_step(node, wall_offset_us, at);
            self.step(node, |agent, now| agent.engine_mut(now).set_unix(shifted(at, wall_offset_us), now));
        }
    }

    /// Partitions `nodes` from the others. An empty list heals the partition.
    pub(crate) fn isolate(&mut self, nodes: &[u32]) {
        self.connections.restore_all_paths(self.now, &mut self.queue);
        let partition = Act::Partition { groups: vec![nodes.to_vec()] };
        self.connections.cut_paths(&partition, self.hosts.len() as u32, self.now, &mut self.queue);
        self.cut_broken_uplinks();
    }

    /// Separates every machine from all others.
    pub(crate) fn isolate_each(&mut self) {
        let size = self.hosts.len() as u32;
        let partition = Act::Partition { groups: (0..size).map(|node| vec![node]).collect() };
        self.connections.cut_paths(&partition, size, self.now, &mut self.queue);
    }

    /// Replaces a partition with one that separates only members.
    pub(crate) fn reconnect_leaves(&mut self, isolated: &[u32]) {
        self.isolate(&[]);
        let size = self.hosts.len() as u32;
        let members = (0..size).filter(|node| self.hosts[*node as usize].leaf.is_none());
        let (inside, outside): (Vec<u32>, Vec<u32>) = members.partition(|node| isolated.contains(node));
        for a in inside {
            for &b in &outside {
                self.connections.cut_paths(&Act::CutLink { a, b }, size, self.now, &mut self.queue);
            }
        }
    }

    pub(crate) fn running(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|node| self.is_running(*node)).collect()
    }

    pub(crate) fn is_running(&self, node: usize) -> bool {
        self.hosts[node].process.is_some()
    }

    pub(crate) fn process(&self, node: usize) -> &Process {
        self.hosts[node].process.as_ref().expect("the node is running")
    }

    pub(crate) fn process_mut(&mut self, node: usize) -> &mut Process {
        self.hosts[node].process.as_mut().expect("the node is running")
    }

    pub(crate) fn agent(&self, node: usize) -> &Agent {
        &self.process(node).agent
    }

    pub(crate) fn store(&self, node: usize) -> &Store {
        self.agent(node).engine().state()
    }

    /// Returns the store of a running node, or the one on its disk.
    pub(crate) fn latest_store(&self, node: usize) -> Store {
        if self.is_running(node) {
            return self.store(node).clone();
        }
        let writer = Writer { node: node_id(node), generation: Generation(u64::MAX >> 1) };
        Store::load(&self.hosts[node].disk.records, writer, Limits::default()).expect("the store loads")
    }

    pub(crate) fn engine_time(&self, node: usize) -> Instant {
        self.process(node).engine_time(self.now)
    }

    pub(crate) fn wall_us(&self, node: usize) -> u64 {
        shifted(self.now, self.hosts[node].wall_offset_us).as_micros()
    }

    /// Returns the contents of a node's history file as text.
    pub(crate) fn history_file(&self, node: usize) -> String {
        let bytes = self.hosts[node].disk.files.get(history::FILE).expect("a history file");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    pub(crate) fn log(&self, node: usize, message: std::fmt::Arguments<'_>) {
        if self.is_verbose {
            println!("{:>10} n{node} {message}", self.now.since(EPOCH).as_micros());
        }
    }
}

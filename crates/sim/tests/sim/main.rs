//! Cluster-level tests on the simulated network.

mod support;
/// Reproducibility across runs, interactive actions and targets.
mod determinism;
/// Parsing and validation of scenarios and actions.
mod scenarios;
/// Reach, latency and cost of dissemination.
mod experiments;
/// Rate limits, and delivery of deferred messages.
mod limiter;
/// Network partitions and recovery from them.
mod partition;
/// The Plumtree strategy.
mod plumtree;
/// Problems reported against other gossip systems.
mod peers;
/// Small versions of the experiments in `tables`, with bounds on their results.
mod tables;
/// Joins, crashes, restarts and graceful leaves.
mod membership;
/// Data and address of a node after a restart.
mod restart;
/// Duplicated, reordered and delayed frames; one-way cuts and flapping links.
mod datagrams;
/// Inspection of a run: delivery paths, frame contents and send queues.
mod insight;
/// Slow, paused and churning processes.
mod processes;
/// Clock offset and drift.
mod clocks;
/// All kinds of fault in one run.
mod faults;
/// Garbage collection of tombstones.
mod garbage;
/// Random frame loss.
mod loss;
/// Connection management: simultaneous dials, failures and limits.
mod links;
/// Links that die silently, paths that drop large packets, and stalled replication.
mod black_holes;
/// Machines that stop silently.
mod halts;
/// Latencies of zones, and zones that are cut off.
mod zones;
/// The measurements of a run.
mod report;
/// Generated scenarios and regression scenarios, run with all checkers.
mod swarm;
mod first_sync;
/// The manual's table of what each strategy promises.
mod promises;
/// Clusters that are short of CPU time.
mod overload;
/// NAT routers and outbound-only nodes.
mod nat;
/// Slow and metered uplinks.
mod uplinks;
/// The size of repair batches on distant, slow and numerous links.
mod batches;
/// The digests of outbound-only nodes while many of them write.
mod busy_sites;
/// Staged rollouts, and the need for each of their rules.
mod rollouts;

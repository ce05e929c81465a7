/// The faults of the test cluster.
mod test_cluster;
/// The run that the benchmark of the test cluster measures.
mod scenario;
/// Typed writes and watches.
mod typed;
/// Values with the application's merge function.
mod shared;
/// The assignment of shards.
mod shards;
/// Rate limits.
mod rate_limit;
/// The examples, each in two processes.
mod examples;

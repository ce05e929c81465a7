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
/// The handle's behaviour, in the test cluster and on sockets.
mod both_networks;
/// Nodes that are starting.
mod startup;
/// Nodes that have neither keys nor `insecure`.
mod process_key;
/// Random values of serde's data model.
pub(crate) mod data_model;

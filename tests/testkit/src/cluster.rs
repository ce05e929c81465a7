//! Gives the cluster of each test its own name.
//!
//! Tests share the loopback interface and one cluster key. A node that outlives its test, or that dials a port which another
//! test has reused, would otherwise join that test's cluster.
//!
//! The name belongs to a thread. The standard harness runs each test on a new thread that is named after the test, and such a
//! thread gets its cluster automatically. Any other thread needs [`in_same_cluster`] or [`use_new_cluster`].

use std::cell::Cell;
use std::process::{self, Command};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

/// The name of a cluster that has no setting.
const DEFAULT_CLUSTER: &str = "rumormill";

const VARIABLE: &str = "RUMORMILL_CLUSTER";

thread_local! {
    static NAME: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Returns the name of the current test's cluster.
///
/// # Panics
/// Panics on a thread that belongs to no test, because its nodes and commands would be rejected by those of the test.
#[track_caller]
pub fn cluster_name() -> &'static str {
    if let Some(name) = NAME.get() {
        return name;
    }
    let is_test = thread::current().name().is_some_and(|name| name != "main" && !name.starts_with("tokio-"));
    assert!(is_test, "this thread has no cluster; wrap its closure in `in_same_cluster`");
    use_new_cluster();
    cluster_name()
}

/// Returns a closure that runs `work` in the current test's cluster, on any thread.
pub fn in_same_cluster<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let name = cluster_name();
    move || {
        NAME.set(Some(name));
        work()
    }
}

/// Gives this thread a cluster that no other test has. A harness that reuses its threads calls this before each test.
pub fn use_new_cluster() {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    NAME.set(Some(format!("test-{}-{number}", process::id()).leak()));
}

/// Makes the current test's processes run without a cluster setting, so that the default or a configuration file applies.
///
/// Tests that call this can meet each other, unless they have their own cluster key or their own network.
pub fn use_default_cluster() {
    NAME.set(Some(DEFAULT_CLUSTER));
}

/// Passes the name to a process and its children, unless the command sets or removes the variable itself.
pub(crate) fn set_cluster(command: &mut Command) {
    let name = cluster_name();
    let is_explicit = command.get_envs().any(|(variable, _)| variable == VARIABLE);
    if name != DEFAULT_CLUSTER && !is_explicit {
        command.env(VARIABLE, name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_shared_only_with_the_threads_that_inherit_it() {
        let name = cluster_name();
        assert_eq!(thread::spawn(in_same_cluster(cluster_name)).join().unwrap(), name);
        let other_test = thread::Builder::new().name("other_test".to_owned()).spawn(cluster_name).unwrap();
        assert_ne!(other_test.join().unwrap(), name);
        assert!(thread::spawn(cluster_name).join().is_err());
    }
}

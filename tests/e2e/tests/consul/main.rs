//! Tests of the Consul-compatible API with real clients.
//!
//! `cargo xtask test clients` runs the tests in `libraries`, and `cargo xtask interop` runs all of them. Every process
//! listens on loopback, and every registered address belongs to a server that the test has started.

// Tests
mod command_line;
mod filters;
mod libraries;
mod oracle;
mod prometheus;
mod protocol;
mod sequences;
mod timing;
mod traefik;
// Helpers
mod changes;
mod http;
mod node;
mod outside;
mod recipe;
mod random;
mod reference;
mod servers;

use libtest_mimic::{Completion, Trial};
use rumormill_testkit::cluster::use_new_cluster;
use rumormill_testkit::testing::until_within;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// Time limit for a condition. Prometheus and `consul watch` can pause for 15 to 25 s after an error.
const LIMIT: Duration = Duration::from_secs(60);

macro_rules! trials {
    ($($module:ident::$test:ident,)*) => {
        vec![$(Trial::test(concat!(stringify!($module), "::", stringify!($test)), || {
            use_new_cluster();
            $module::$test();
            Ok(())
        })),*]
    };
}

fn main() -> ExitCode {
    // Some tests open thousands of connections, and fail with a clear error if the limit stays too low.
    let limit = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
    let mut trials = trials![
        prometheus::consul_sd_sees_every_change,
        prometheus::http_sd_sees_every_change,
        traefik::catalog_provider_sees_every_change_of_the_port,
        traefik::key_provider_sees_every_change,
        traefik::two_instances_on_one_node_get_traffic_before_and_after_a_restart,
        oracle::responses_equal_those_of_consul,
        sequences::random_requests_have_the_same_effect_as_in_consul,
        filters::random_filters_select_the_same_elements_as_in_consul,
        command_line::watch_sees_every_change,
        command_line::keys_and_services_can_be_managed,
        command_line::guide_moves_keys_and_a_service_from_consul_and_back,
        command_line::lock_fails_with_the_reason_and_runs_nothing,
        protocol::restarted_node_never_returns_an_incomplete_list,
        protocol::unrelated_writes_and_unchanged_heartbeats_end_no_query,
        libraries::py_consul_manages_keys_and_services,
        libraries::py_consul_sees_every_change,
        libraries::python_consul2_manages_keys_and_services,
        libraries::python_consul2_sees_every_change,
        libraries::node_js_manages_keys_and_services,
        libraries::node_js_sees_every_change,
        libraries::grpc_server_is_up_only_while_it_is_serving,
        timing::recipe_keeps_serving_when_one_of_two_machines_fails,
        timing::change_reaches_a_client_on_another_node_within_30_ms,
        timing::thousand_blocked_queries_cost_little_memory_and_cpu_time,
    ];
    let optional = Trial::ignorable_test("prometheus::victoria_metrics_sees_every_change", || {
        if Command::new("victoria-metrics").arg("-version").output().is_err() {
            return Ok(Completion::ignored_with("needs victoria-metrics on PATH"));
        }
        use_new_cluster();
        prometheus::victoria_metrics_sees_every_change();
        Ok(Completion::Completed)
    });
    trials.push(optional);
    rumormill_e2e::run_trials(trials)
}

#[track_caller]
fn until<T>(what: &str, condition: impl FnMut() -> Option<T>) -> T {
    until_within(LIMIT, what, condition)
}

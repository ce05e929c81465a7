//! A good value, a bad value and a crash loop, with three commands that apply them to nginx.

use super::SUCCESS;
use super::shop::{FETCH, RELOAD, START, Shop};
use crate::network::Network;

/// Stops nginx, which its supervisor starts again.
const RESTART: &str = "nginx -p . -c nginx.conf -s stop || true; while [ -e nginx.pid ]; do sleep 0.05; done";

/// A restart reaches this threshold, and a single crash does not.
const CHECK_SETTINGS: &str = "interval_ms: 500, failures: 3";

pub(crate) fn reload_contains_bad_values_and_crash_loops() {
    check_command("nginx-reload", RELOAD, "");
}

pub(crate) fn waiting_restart_contains_bad_values_and_crash_loops() {
    let wait_for_health =
        format!("for _ in $(seq 300); do if {FETCH}; then exit; fi; sleep 0.2; done; exit 1");
    check_command("nginx-waiting-restart", &format!("{RESTART}\n{wait_for_health}"), "");
}

pub(crate) fn background_restart_contains_bad_values_and_crash_loops() {
    check_command("nginx-background-restart", RESTART, "--warm-up 5s");
}

pub(crate) fn restart_below_the_threshold_needs_no_warm_up() {
    let network = Network::new("nginx-threshold");
    let shop = Shop::start(&network, RESTART, "interval_ms: 1500, failures: 4");
    check_good_value(&shop, "");
}

fn check_command(name: &str, command: &str, flags: &str) {
    let network = Network::new(name);
    let shop = Shop::start(&network, command, CHECK_SETTINGS);
    check_good_value(&shop, flags);
    for value in ["return 503;", "return 200 crashes;"] {
        let outcome = shop.operator.run(&format!("{START} '{value}' --soak 30s --deadline 3m {flags}"));
        assert!(outcome.contains("the health check failed on web01"), "{outcome}");
        assert!(outcome.ends_with("exit status: 1"), "{outcome}");
        shop.wait_until_all_serve("two");
        assert_eq!(shop.count_runs(value), [1, 0, 0], "{value}");
    }
}

fn check_good_value(shop: &Shop, flags: &str) {
    let outcome = shop.operator.run(&format!("{START} 'return 200 two;' --soak 1s --deadline 2m {flags}"));
    assert!(outcome.ends_with(SUCCESS), "{outcome}");
    for server in &shop.servers {
        server.machine.wait_for("test ! -e .nginx.conf.stable", SUCCESS);
    }
    shop.wait_until_all_serve("two");
    assert_eq!(shop.count_runs("location"), [1, 1, 1]);
}

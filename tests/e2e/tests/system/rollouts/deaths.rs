//! A value that kills each machine shortly after the machine has passed.

use super::shop::{RELOAD, START, Shop};
use crate::network::Network;
use crate::{LIMIT, until_within};
use std::thread::sleep;
use std::time::{Duration, Instant};

const DEADLINE: Duration = Duration::from_secs(120);

/// The time from a machine's pass to its death.
const SURVIVAL: Duration = Duration::from_secs(3);

pub(crate) fn machines_that_die_after_their_pass_stop_the_third_wave() {
    let network = Network::new("nginx-deaths");
    let mut shop = Shop::start(&network, RELOAD, "interval_ms: 1000");
    let start = format!("{START} 'return 200 fatal;' --soak 20s --deadline {}s", DEADLINE.as_secs());
    let _command =
        shop.operator.spawn(&format!("exec > progress 2>&1; set +e; {start}; echo exit status: $?"));
    let wait_for_progress = |part: &str| {
        until_within(DEADLINE + LIMIT, part, || {
            let progress = shop.operator.read("progress");
            progress.contains(part).then_some(progress)
        })
    };

    for server in &mut shop.servers[..2] {
        let name = &server.machine.name;
        wait_for_progress(&format!("{name} passed"));
        sleep(SURVIVAL);
        network.configure(&format!("ip link set {name} nomaster"));
        server.processes.clear();
        let died_at = Instant::now();
        let progress = wait_for_progress(&format!("warning: {name} is down"));
        assert!(!progress.contains("exit status"), "{progress}");
        println!("the command named {name} {:.1?} after its death", died_at.elapsed());
    }
    let progress = wait_for_progress("exit status");
    assert!(progress.contains("web01 had received the value, and was down"), "{progress}");
    assert!(progress.ends_with("exit status: 1\n"), "{progress}");
    assert_eq!(shop.count_runs("fatal"), [1, 1, 0]);
}

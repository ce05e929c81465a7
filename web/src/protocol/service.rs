//! The simulated service on which the Lab demonstrates rollouts, and its state in a frame.

use rumormill_core::Duration;
use rumormill_sim::{Act, Defect, RolloutStep, Symptom};
use serde::{Deserialize, Serialize};

/// The key that configures the service.
pub const CONFIG_KEY: &str = "config";

/// A value with this prefix makes the service fail its health check.
pub const BAD_PREFIX: &str = "bad";

// The times are short enough to watch a whole rollout. Shared Lab URLs depend on them.
const RELOAD_TIME: Duration = Duration::from_millis(500);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const SOAK: Duration = Duration::from_secs(2);
const DEADLINE: Duration = Duration::from_secs(20);
const WAVES: &str = "1,25%,100%";

/// The state of the service on all machines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceFrame {
    /// The nodes whose service is broken.
    pub broken: Vec<u32>,
    /// The nodes whose service uses an uncommitted value.
    pub staged: Vec<u32>,
    /// The latest changes of the configuration, oldest first.
    pub changes: Vec<ConfigChange>,
    /// A sentence about the rollout as the first running node sees it, if the latest change is one.
    pub rollout_status: Option<String>,
}

/// A write or a rollout of [`CONFIG_KEY`], and the harm that it did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigChange {
    pub value: String,
    pub is_rollout: bool,
    /// The largest number of machines that this value broke at one time.
    pub broken_max: u32,
}

/// Returns the actions that start the service and its consumer on all machines.
pub(super) fn deployment() -> Vec<Act> {
    let defect = RolloutStep::Defect(Defect::new(BAD_PREFIX, Symptom::FailsChecks, Duration::from_secs(0)));
    let deploy = RolloutStep::Deploy {
        nodes: Vec::new(),
        key: CONFIG_KEY.to_owned(),
        command_us: RELOAD_TIME,
        check_us: CHECK_INTERVAL,
    };
    vec![Act::Rollout(defect), Act::Rollout(deploy)]
}

/// Returns the action that starts a rollout of a string on `node`.
pub(super) fn rollout(node: u32, value: &str) -> Act {
    Act::Rollout(RolloutStep::Start {
        node,
        key: CONFIG_KEY.to_owned(),
        value: value.into(),
        waves: WAVES.to_owned(),
        soak_us: SOAK,
        deadline_us: DEADLINE,
        without_unavailable: false,
    })
}

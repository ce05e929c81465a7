//! The next steps for a deployment that is halted or stalled. The node, the commands and the dashboard give the same ones.
//!
//! These items are internal, and are not covered by the compatibility promise.

use crate::inventory::{DeploymentView, MachineState, Obstacle};
use crate::shell::operand;
use std::fmt;

/// A phrase, and the command that it introduces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextStep {
    pub advice: &'static str,
    pub command: String,
}

impl NextStep {
    /// Returns the steps in the order in which an operator should consider them.
    pub fn of_deployment(deployment: &DeploymentView) -> Vec<Self> {
        let key = operand(&deployment.key);
        // The bundle does not record all options of its command, and files would become public without `--private`.
        let apply = |options| format!("rumormill deploy apply {options} ORIGINAL_OPTIONS {key} SOURCE_DIR");
        if deployment.halt.is_some() {
            let retry = Self {
                advice: "if the bundle was not the cause, deploy it again",
                command: apply("--retry"),
            };
            let resume = Self {
                advice: "to give it to all remaining machines without a limit",
                command: format!("rumormill deploy resume {key}"),
            };
            return vec![retry, resume];
        }
        let Some(admission) = &deployment.admission else { return Vec::new() };
        let has_error = deployment.machines.iter().any(|machine| machine.state == MachineState::Failing);
        let advice = match admission.obstacle {
            Some(Obstacle::Unhealthy) => {
                let advice = "if the bundle is the remedy for these machines, let them try it without places";
                return vec![Self { advice, command: apply("--retry --repair") }];
            }
            _ if !admission.is_stalled => return Vec::new(),
            Some(Obstacle::FailingMachines) => "if the bundle has not harmed these machines, continue anyway",
            // More places would not correct the errors that the machines report.
            Some(Obstacle::NoProgress) if has_error => return Vec::new(),
            Some(Obstacle::NoProgress) => {
                "if the logs of sync on the waiting machines show no cause, free the places that they have claimed"
            }
            _ => "if the bundle has not harmed these machines, free their places",
        };
        vec![Self { advice, command: format!("rumormill deploy resume --stalled {key}") }]
    }

    /// Returns the steps as one phrase.
    pub fn join(steps: &[Self]) -> String {
        let phrases: Vec<String> = steps.iter().map(Self::to_string).collect();
        phrases.join("; ")
    }
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: `{}`", self.advice, self.command)
    }
}

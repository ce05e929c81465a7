//! The next steps for a deployment that is halted or stalled. The node, the commands and the dashboard give the same ones.
//!
//! These items are internal, and are not covered by the compatibility promise.

use crate::inventory::{DeploymentView, Obstacle};
use crate::shell::{operand, shell_word};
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
        if let Some(halt) = &deployment.halt {
            let retry = Self {
                advice: "if the bundle was not the cause, deploy it again with its limit",
                command: retry_command("--retry", halt.limit, deployment),
            };
            let resume = Self {
                advice: "to give it to all remaining machines without a limit",
                command: format!("rumormill deploy resume {key}"),
            };
            return vec![retry, resume];
        }
        let Some(admission) = &deployment.admission else { return Vec::new() };
        let advice = match admission.obstacle {
            Some(Obstacle::Unhealthy) => {
                let command = retry_command("--retry --repair", admission.limit, deployment);
                return vec![Self {
                    advice: "if the bundle is the remedy for these machines, let them try it without places",
                    command,
                }];
            }
            _ if !admission.is_stalled => return Vec::new(),
            Some(Obstacle::FailingMachines) => "if the bundle has not harmed these machines, continue anyway",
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

/// Returns the command that deploys the same files again.
fn retry_command(options: &str, limit: u32, deployment: &DeploymentView) -> String {
    let mut command = format!("rumormill deploy apply {options} --max-failures={limit}");
    if let Some(machine) = deployment.machines.first() {
        command += &format!(" --service={}", shell_word(&machine.service));
    }
    // A leaf cannot be a canary.
    if deployment.machines.iter().all(|machine| machine.is_leaf) {
        command += " --no-canaries";
    }
    format!("{command} {} SOURCE_DIR", operand(&deployment.key))
}

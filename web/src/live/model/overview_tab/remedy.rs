//! The next step for a machine that has drifted or is absent.

use crate::live::model::services::Counts;
use rumormill_api::InstanceView;
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_api::next_step::NextStep;
use rumormill_api::shell::{operand, shell_word};
use rumormill_core::service_name;

/// A sentence, and the command that it introduces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remedy {
    pub advice: String,
    pub command: Option<String>,
}

impl Remedy {
    /// Returns `None` if the machine needs no action.
    pub fn of_machine(
        deployment: &DeploymentView,
        machine: &MachineView,
        instances: &[InstanceView],
    ) -> Option<Self> {
        let key = operand(&deployment.key);
        let retry = format!(
            "rumormill deploy apply {} {key} SOURCE_DIR",
            retry_options(deployment, machine, instances)
        );
        let is_bundle = deployment.is_bundle;
        let (advice, command) = match machine.state {
            MachineState::Rejected if is_bundle => (
                "Deploy a fix, or roll back. If the machine was at fault, repair it and deploy your source directory again:",
                Some(retry),
            ),
            MachineState::Modified if is_bundle => (
                "Save the edit if you need it. To overwrite it, deploy your source directory again:",
                Some(retry),
            ),
            MachineState::Modified => (
                "Copy the edit to the template if you need it. Restart render on the machine to replace it.",
                None,
            ),
            MachineState::Rejected | MachineState::Failing => (
                "The consumer's log on the machine has the error. After a repair, follow its next attempt:",
                Some(format!("rumormill deploy status {key}")),
            ),
            MachineState::NoConsumer if machine.is_online => (
                "Start the consumer on the machine again. If the machine no longer uses the key, remove it from the inventory:",
                Some(format!("rumormill deploy forget {key} {}", shell_word(&machine.node))),
            ),
            MachineState::Pending => return Self::of_waiting_machines(deployment),
            _ => return None,
        };
        Some(Self { advice: advice.to_owned(), command })
    }

    /// Returns the first step for a deployment that is halted or stalled.
    pub fn of_waiting_machines(deployment: &DeploymentView) -> Option<Self> {
        let NextStep { advice, command } = NextStep::of_deployment(deployment).into_iter().next()?;
        Some(Self {
            advice: format!("Deploy a fix, or roll back. Otherwise, {advice}:"),
            command: Some(command),
        })
    }

    pub fn of_absent_leaf() -> Self {
        Self {
            advice: "It catches up when it returns. If it is running, this command on the machine shows why it cannot connect:".to_owned(),
            command: Some("rumormill status".to_owned()),
        }
    }

    /// Returns the remedy for a node that is down, has left, or is no longer a member.
    pub fn of_absent_node(node: &str) -> Self {
        Self {
            advice: "Start the node, or restore its network. If it will not return, remove it:".to_owned(),
            command: Some(format!("rumormill forget {}", operand(&node))),
        }
    }
}

fn retry_options(deployment: &DeploymentView, machine: &MachineView, instances: &[InstanceView]) -> String {
    let mut options = format!("--retry --service={}", shell_word(&machine.service));
    if deployment.machines.iter().all(|machine| machine.is_leaf) {
        return options + " --no-canaries";
    }
    // Without this option, only a healthy machine can be a canary.
    let own = instances.iter().filter(|instance| service_name::is_same(&instance.name, &machine.service));
    let counts = Counts::of(own);
    if counts.passing == 0 && counts.failing() > 0 {
        options += " --repair";
    }
    options
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_stays_one_argument() {
        let mut deployment = DeploymentView::default();
        deployment.key = "--force $(id) it's".to_owned();
        deployment.is_bundle = true;
        let mut machine = MachineView::default();
        machine.service = "shop".to_owned();
        machine.state = MachineState::Modified;
        deployment.machines.push(machine.clone());
        let command = Remedy::of_machine(&deployment, &machine, &[]).unwrap().command.unwrap();
        assert_eq!(
            command,
            r"rumormill deploy apply --retry --service=shop -- '--force $(id) it'\''s' SOURCE_DIR"
        );
    }
}

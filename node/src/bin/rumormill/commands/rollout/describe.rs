//! Formats rollouts for a terminal.

use crate::support::connect::preview_value;
use crate::support::output::{replace_control_characters, table};
use rumormill_api::duration;
use rumormill_api::rollouts::{ParticipantState, RolloutState, RolloutView};
use rumormill_node::history::format_time;

/// Returns the settings and the waves of a rollout that has not started.
pub(crate) fn format_plan(rollout: &RolloutView) -> String {
    let mut text = format_settings(rollout);
    for (wave, number) in rollout.waves.iter().zip(1..) {
        let nodes: Vec<_> = wave.iter().map(|participant| participant.node.as_str()).collect();
        text += &format_field(&format!("wave {number}"), &nodes.join(", "));
    }
    text
}

pub(super) fn format_status(rollout: &RolloutView) -> String {
    let mut text = format_field("key", &rollout.key);
    text += &format_field("status", rollout.state.as_str());
    if rollout.failure.is_some() {
        let name = if rollout.state == RolloutState::Committed { "although" } else { "cause" };
        text += &format_field(name, &format_failure(rollout));
    }
    if let Some(value) = rollout.value.as_ref().or(rollout.failed_value.as_ref()) {
        text += &format_field("value", &preview_value(value, rollout.binary));
    }
    text += &format_settings(rollout);
    text += &format_field("id", &rollout.id);
    if !rollout.token.is_empty() {
        text += &format_field("token", &rollout.token);
    }
    text += &format_field("started", &format_time(rollout.started_us));
    if let Some(ended_us) = rollout.ended_us {
        text += &format_field("ended", &format_time(ended_us));
    }
    let mut rows = Vec::new();
    for (wave, number) in rollout.waves.iter().zip(1..) {
        for participant in wave {
            let mut label = participant_label(participant.state, rollout.state).to_owned();
            if participant.is_down {
                label += ", but down";
            }
            rows.push([number.to_string(), participant.node.clone(), label]);
        }
    }
    format!("{text}\n{}", table(["WAVE", "NODE", "STATUS"], &rows))
}

pub(super) fn format_list(rollouts: &[RolloutView]) -> String {
    let rows: Vec<_> = rollouts.iter().map(list_row).collect();
    table(["KEY", "SERVICE", "STATUS", "PASSED", "STARTED", "CAUSE"], &rows)
}

/// Returns the cause of a failure, followed by the output of the check or command.
pub(super) fn format_failure(rollout: &RolloutView) -> String {
    match &rollout.failure {
        None => format!("the rollout's status is {}", rollout.state.as_str()),
        Some(failure) if failure.output.is_empty() => failure.detail.clone(),
        Some(failure) => format!("{}\n{}", failure.detail, indent(&failure.output)),
    }
}

/// Indents each line, and replaces the characters that would control the terminal.
pub(super) fn indent(text: &str) -> String {
    let lines: Vec<_> = text.lines().map(|line| format!("  {line}")).collect();
    replace_control_characters(&lines.join("\n"))
}

/// Describes a participant's latest report. After a rollout has stopped, no participant is waiting or soaking.
fn participant_label(participant: ParticipantState, rollout: RolloutState) -> &'static str {
    let has_stopped =
        matches!(rollout, RolloutState::Failed | RolloutState::Aborted | RolloutState::Cancelled);
    match participant {
        ParticipantState::Waiting if has_stopped => "no report",
        ParticipantState::Started if has_stopped => "interrupted",
        _ => participant.as_str(),
    }
}

fn list_row(rollout: &RolloutView) -> [String; 6] {
    let participants = rollout.waves.iter().flatten();
    let total = participants.clone().count();
    let passed = participants.filter(|participant| participant.state == ParticipantState::Passed).count();
    [
        rollout.key.clone(),
        rollout.service.clone(),
        rollout.state.as_str().to_owned(),
        format!("{passed}/{total}"),
        format_time(rollout.started_us),
        rollout.failure.as_ref().map(|failure| failure.detail.clone()).unwrap_or_default(),
    ]
}

fn format_settings(rollout: &RolloutView) -> String {
    let mut text = format_field("service", &rollout.service);
    if rollout.unchecked {
        text += &format_field("checks", "not required");
    }
    if rollout.repair {
        text += &format_field("repair", "unhealthy participants must become healthy");
    }
    if let Some(warm_up_ms) = rollout.warm_up_ms {
        text += &format_field("warm-up", &duration::exact(warm_up_ms));
    }
    text += &format_field("soak", &duration::exact(rollout.soak_ms));
    text += &format_field("deadline", &duration::exact(rollout.deadline_ms));
    text
}

fn format_field(name: &str, value: &str) -> String {
    format!("{name:9} {value}\n")
}

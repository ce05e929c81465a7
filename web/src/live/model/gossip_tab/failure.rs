//! Describes an experiment that did not run as planned.

use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{DemoStatus, Failure, FailureCause, Topic, WAIT_MAX_MS};

/// Returns the label of the button that starts an experiment.
pub fn experiment_label(action: Action) -> &'static str {
    match action {
        Action::Race => "Race all three",
        Action::Burst => "Write nine times at once",
        Action::Count => "+1 on every node",
        Action::Compete => "Write A, then B",
        Action::CrashOne => "Crash a node",
        _ => "Write",
    }
}

/// Describes the latest failure, if it belongs to `topic`.
pub fn describe_failure(demo: &DemoStatus, topic: Topic) -> Option<String> {
    let Failure { action, cause } =
        demo.failure.as_ref().filter(|failure| Topic::of(failure.action) == Some(topic))?;
    let what = match cause {
        FailureCause::TimedOut => format!("gave up waiting for some nodes after {} s", WAIT_MAX_MS / 1_000),
        FailureCause::Interrupted => "was interrupted".to_owned(),
        FailureCause::Error(error) => format!("ended early: {error}"),
    };
    let is_running = demo.experiment.as_ref().is_some_and(|experiment| experiment.is_running);
    let settings = if is_running { "" } else { " The nodes have their own settings again." };
    Some(format!("“{}” {what}.{settings}", experiment_label(*action)))
}

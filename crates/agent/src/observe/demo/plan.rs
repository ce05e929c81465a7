//! The steps of each experiment, and the settings that make its idea visible.

use super::machines::DemoError;
use crate::keys::write::{ValidatedChange, to_store_value};
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{
    BURST_KEY, BURST_WRITES, CONFIG_KEY, COUNTER_KEY, FIRST_VALUE, LAST_VALUE, SPREAD_KEY, STRATEGIES,
};
use rumormill_core::{Duration, LimiterConfig, Strategy, Tuning};
use serde_json::Value;

/// Under the tree, a write costs two tokens. Two writes therefore leave immediately, and the others wait.
const SMALL_BUCKET: LimiterConfig = LimiterConfig::Bucket { capacity: 4, refill_per_s: 1, reserve: 0 };

/// The interval of the rounds while the bucket is small. More frequent rounds would use all its tokens.
const RARE_ROUNDS: Duration = Duration::from_secs(30);

/// Time in which the nodes adapt to new settings or to a split, in milliseconds.
const SETTLING_MS: u64 = 300;

/// Time in which the last frequent round ends, in milliseconds.
const LAST_ROUND_MS: u64 = 1_100;

/// Time between two steps whose order must be visible, in milliseconds.
const SECOND_STEP_DELAY_MS: u64 = 1_200;

/// Time for which an intermediate state stays on the screen, in milliseconds.
const HOLD_MS: u64 = 3_500;

#[derive(Debug, Clone)]
pub(super) enum Step {
    /// Applies the settings to all running nodes.
    Configure(Settings),
    /// Ends the preparations.
    Begin,
    Write {
        node: usize,
        key: &'static str,
        change: ValidatedChange,
    },
    /// Publishes the node's latest write, which spreads with this strategy.
    Announce {
        node: usize,
        strategy: Strategy,
    },
    Crash {
        node: usize,
    },
    SetSplit(bool),
    Wait(Wait),
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Wait {
    Pause {
        ms: u64,
    },
    /// The running nodes on each side of the split have the same value.
    Agreement {
        key: &'static str,
    },
    /// The running nodes on each side of the split have the same writes. Different increments can give equal sums.
    SameWrites,
    /// Every running node has marked this node as down.
    Down {
        node: usize,
    },
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Settings {
    /// This strategy, with the default token bucket.
    Strategy(Strategy),
    /// No node contacts a peer.
    Silent,
    /// The tree without rounds, so that only writes cost tokens.
    QuietTree(LimiterConfig),
    /// Random gossip, in which a suspicion ends after a few seconds.
    ShortSuspicion,
}

impl Settings {
    pub(super) fn apply_to(self, tuning: Tuning) -> Tuning {
        match self {
            Self::Strategy(strategy) => Tuning { strategy, limiter: LimiterConfig::default(), ..tuning },
            Self::Silent => Tuning { strategy: Strategy::Random, fanout: 0, ..tuning },
            Self::QuietTree(limiter) => {
                Tuning { strategy: Strategy::Tree, limiter, interval_us: RARE_ROUNDS, ..tuning }
            }
            Self::ShortSuspicion => {
                let random = Self::Strategy(Strategy::Random).apply_to(tuning);
                Tuning { suspicion_mult: 3, suspicion_max_mult: 1, ..random }
            }
        }
    }
}

/// The nodes of an experiment.
#[derive(Debug)]
pub(super) struct Participants<'a> {
    /// The node that writes or crashes.
    pub(super) chosen: usize,
    /// Whether the action has named that node.
    pub(super) is_named: bool,
    pub(super) running: &'a [usize],
    /// The index of the first node on the smaller side of a split.
    pub(super) far_side_start: usize,
}

/// Returns the steps of an experiment. `number` makes its values differ from those of the previous one.
pub(super) fn steps(
    action: Action,
    strategy: Strategy,
    nodes: &Participants<'_>,
    number: u32,
) -> Result<Vec<Step>, DemoError> {
    if nodes.running.len() < 2 && matches!(action, Action::Race | Action::Burst | Action::Compete) {
        return Err(DemoError::TooFewNodes);
    }
    let chosen = nodes.chosen;
    let mut steps = Vec::new();
    match action {
        Action::Write => {
            steps.push(Step::Begin);
            steps.extend(spread(chosen, strategy, number));
        }
        Action::Race => {
            steps.push(Step::Begin);
            // The slowest strategy runs last, so that the first results appear immediately.
            for strategy in STRATEGIES.into_iter().rev() {
                steps.extend(spread(chosen, strategy, number));
            }
        }
        Action::Burst => steps = burst(chosen),
        Action::Count => {
            steps.extend([Step::Configure(Settings::Silent), Step::Begin]);
            let writers = if nodes.is_named { &[chosen] } else { nodes.running };
            for &node in writers {
                steps.push(Step::Write { node, key: COUNTER_KEY, change: ValidatedChange::Increment(1) });
            }
            // Each node first shows its own increment.
            steps.push(pause(SECOND_STEP_DELAY_MS));
            steps.extend([
                Step::Configure(Settings::Strategy(Strategy::Random)),
                Step::Wait(Wait::SameWrites),
            ]);
        }
        Action::Compete => steps = compete(nodes)?,
        Action::CrashOne => steps.extend([
            Step::Configure(Settings::ShortSuspicion),
            Step::Begin,
            Step::Crash { node: chosen },
            Step::Wait(Wait::Down { node: chosen }),
        ]),
        _ => unreachable!("{action:?} is not an experiment"),
    }
    Ok(steps)
}

fn spread(node: usize, strategy: Strategy, number: u32) -> [Step; 5] {
    [
        Step::Configure(Settings::Strategy(strategy)),
        pause(SETTLING_MS),
        set(node, SPREAD_KEY, number.into()),
        Step::Announce { node, strategy },
        agreement(SPREAD_KEY),
    ]
}

fn burst(node: usize) -> Vec<Step> {
    let mut steps = vec![
        Step::Configure(Settings::Strategy(Strategy::Hybrid)),
        set(node, BURST_KEY, 0.into()),
        agreement(BURST_KEY),
        Step::Configure(Settings::QuietTree(LimiterConfig::default())),
        pause(LAST_ROUND_MS),
        Step::Configure(Settings::QuietTree(SMALL_BUCKET)),
        Step::Begin,
        pause(SETTLING_MS),
    ];
    steps.extend((1..=BURST_WRITES).map(|value| set(node, BURST_KEY, value.into())));
    steps.extend([agreement(BURST_KEY), pause(HOLD_MS)]);
    steps
}

fn compete(nodes: &Participants<'_>) -> Result<Vec<Step>, DemoError> {
    let is_far = |node: usize| node >= nodes.far_side_start;
    let first = nodes.chosen;
    let competitor = nodes.running.iter().find(|node| is_far(**node) != is_far(first));
    let &competitor = competitor.ok_or(DemoError::EmptySide)?;
    Ok(vec![
        Step::SetSplit(false),
        Step::Configure(Settings::Strategy(Strategy::Hybrid)),
        Step::Write { node: first, key: CONFIG_KEY, change: ValidatedChange::Delete },
        agreement(CONFIG_KEY),
        Step::SetSplit(true),
        // The links close on their own tasks, and must not carry the writes.
        pause(SETTLING_MS),
        Step::Begin,
        set(first, CONFIG_KEY, FIRST_VALUE.into()),
        pause(SECOND_STEP_DELAY_MS),
        set(competitor, CONFIG_KEY, LAST_VALUE.into()),
        agreement(CONFIG_KEY),
        pause(HOLD_MS),
        Step::SetSplit(false),
        agreement(CONFIG_KEY),
    ])
}

fn set(node: usize, key: &'static str, value: Value) -> Step {
    let value = to_store_value(&value.into()).expect("a number or a letter is a valid value");
    Step::Write { node, key, change: ValidatedChange::Set(value, None) }
}

fn pause(ms: u64) -> Step {
    Step::Wait(Wait::Pause { ms })
}

fn agreement(key: &'static str) -> Step {
    Step::Wait(Wait::Agreement { key })
}

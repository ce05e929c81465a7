//! The steps of the tour. The state of the machines determines the step, so the tour also follows changes that a visitor
//! makes with a command or on another tab.

use crate::format::{counted, span};
use rumormill_api::demo::Action;
use rumormill_api::demo::shop::{MACHINE_COUNT, WARM_UP_S};
use rumormill_api::demo::stage::{Fault, StageView};

pub(super) const CHAPTERS: [&str; 4] = ["Break", "Undo", "Roll out", "Explore"];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Step {
    #[default]
    Start,
    Broken,
    Repaired,
    Canary,
    Compared,
    Split,
    Merged,
    Crashed,
    Restarted,
    /// A bad value during a split or a crash.
    Combined,
}

/// The text of [`Step::Compared`] while the dashboard lists the rollout as failed.
pub(super) const REVERTED: &str =
    "It stopped at the canary, and restored the good value automatically. Only a warning remains.";

/// The effect of a button.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Demo(Action),
    /// The ordinary rollback of the shop's key.
    Undo,
    OpenGossipTab,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Offer {
    pub label: &'static str,
    pub testid: &'static str,
    pub operation: Operation,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Caption {
    pub title: String,
    pub text: String,
}

const PUSH: Offer = Offer::demo("Push a bad value", "demo-push", Action::Push);
const ROLL_OUT: Offer = Offer::demo("Roll it out instead", "demo-roll-out", Action::RollOut);
const SPLIT: Offer = Offer::demo("Split the network", "demo-split", Action::Split);
const CRASH: Offer = Offer::demo("Crash four nodes", "demo-crash", Action::Crash);
const RESET: Offer = Offer::demo("Reset", "demo-reset", Action::Reset);

impl Offer {
    const fn demo(label: &'static str, testid: &'static str, action: Action) -> Self {
        Self { label, testid, operation: Operation::Demo(action) }
    }
}

impl Caption {
    pub(super) fn new(title: impl Into<String>, text: impl Into<String>) -> Self {
        Self { title: title.into(), text: text.into() }
    }
}

impl Step {
    pub(super) fn of(stage: &StageView) -> Self {
        let has_crashed = stage.machines.contains(&None);
        if (has_crashed || stage.is_split) && stage.failing_count(Fault::DirectWrite) > 0 {
            return Self::Combined;
        }
        if has_crashed {
            return Self::Crashed;
        }
        if stage.is_split {
            return Self::Split;
        }
        if stage.failing_count(Fault::DirectWrite) > 0 {
            return Self::Broken;
        }
        if stage.failing_count(Fault::Rollout) > 0 {
            return Self::Canary;
        }
        match stage.latest_fault {
            Some(Fault::DirectWrite) => Self::Repaired,
            Some(Fault::Rollout) if stage.direct_write.is_some() => Self::Compared,
            Some(Fault::Split) => Self::Merged,
            Some(Fault::Crash) => Self::Restarted,
            Some(Fault::Rollout) | None => Self::Start,
        }
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Broken => "broken",
            Self::Repaired => "repaired",
            Self::Canary => "canary",
            Self::Compared => "compared",
            Self::Split => "split",
            Self::Merged => "merged",
            Self::Crashed => "crashed",
            Self::Restarted => "restarted",
            Self::Combined => "combined",
        }
    }

    /// Returns the step's position in [`CHAPTERS`].
    pub(super) fn chapter(self) -> usize {
        match self {
            Self::Start => 0,
            Self::Broken | Self::Combined => 1,
            Self::Repaired | Self::Canary => 2,
            Self::Compared | Self::Split | Self::Merged | Self::Crashed | Self::Restarted => 3,
        }
    }

    /// Returns the buttons below the picture. The further faults appear once the tour has reached its last chapter.
    pub(super) fn other_offers(self, has_rolled_out: bool) -> Vec<Offer> {
        let is_exploring = self.chapter() == CHAPTERS.len() - 1 || (has_rolled_out && self != Self::Canary);
        let mut offers = Vec::new();
        if is_exploring {
            offers.extend([SPLIT, CRASH]);
        }
        if is_exploring && has_rolled_out {
            offers.extend([PUSH, ROLL_OUT]);
        }
        // In the other steps, nothing is broken.
        if matches!(
            self,
            Self::Broken | Self::Canary | Self::Compared | Self::Split | Self::Crashed | Self::Combined
        ) {
            offers.push(RESET);
        }
        offers.retain(|offer| *offer != self.offer());
        offers
    }

    /// Returns the primary button.
    pub(super) fn offer(self) -> Offer {
        match self {
            Self::Start | Self::Restarted => PUSH,
            Self::Broken => {
                Offer { label: "Undo the change", testid: "demo-undo", operation: Operation::Undo }
            }
            Self::Repaired | Self::Canary => ROLL_OUT,
            Self::Compared => Offer {
                label: "See how gossip spreads a write",
                testid: "stage-to-gossip",
                operation: Operation::OpenGossipTab,
            },
            Self::Split => Offer::demo("Heal the network", "demo-heal", Action::Reset),
            Self::Merged => Offer::demo("Next: crash four nodes", "demo-explore", Action::Crash),
            Self::Crashed => Offer::demo("Restart the machines", "demo-restart", Action::Reset),
            Self::Combined => Offer::demo("Repair both faults", "demo-repair", Action::Reset),
        }
    }

    pub(super) fn caption(self, stage: &StageView) -> Caption {
        match self {
            Self::Start => Caption::new(
                "Five shops share one setting",
                "Each machine runs a shop, and a node with its own copy of pool_size. What happens if you set it to 0?",
            ),
            Self::Broken => {
                let count = stage.failing_count(Fault::DirectWrite);
                let text = match spread_us(stage) {
                    Some(spread_us) => {
                        format!("Gossip took the bad value to every machine in {}.", span(spread_us))
                    }
                    None => "Gossip spreads a bad value as fast as a good one.".to_owned(),
                };
                Caption::new(
                    format!("{count} of {MACHINE_COUNT} shops are down"),
                    text + " Each node still has the good one in its history.",
                )
            }
            Self::Repaired => Caption::new(
                "All shops are open again",
                "The good value spread in the same way. Now make the same mistake with a rollout, which tries it on one machine first.",
            ),
            Self::Canary => Caption::new(
                "The first shop fails",
                format!(
                    "Only one machine, the canary, tries the value. It has {WARM_UP_S} seconds to recover, while the others keep serving."
                ),
            ),
            Self::Compared => {
                let spared = stage.rollout.iter().flatten().filter(|down_us| **down_us == 0).count();
                Caption::new(
                    format!("The rollout kept {spared} of {MACHINE_COUNT} shops open"),
                    "The bad value got no further than the canary, which is back on the good one.",
                )
            }
            Self::Split => Caption::new(
                "Both sides keep working",
                "No message crosses the gap. Each side has accepted a write, A or B, that the other side lacks.",
            ),
            Self::Merged => Caption::new(
                "Every machine has both writes",
                "The nodes reconnected, compared their data, and sent each other what was missing.",
            ),
            Self::Crashed => {
                let count = stage.machines.iter().flatten().count();
                Caption::new(
                    format!("{} still running", counted(count, "machine is", "machines are")),
                    "A node needs neither a leader nor a majority, so it still serves reads and accepts writes. It takes some seconds to notice the crash.",
                )
            }
            Self::Restarted => Caption::new(
                "All machines are back",
                "They restarted without data, and copied it from their peers. Start again, or look around in the tabs.",
            ),
            Self::Combined => Caption::new(
                "Two faults at once",
                "Gossip cannot repair a bad value. The repair writes the good one, and then reconnects all machines.",
            ),
        }
    }
}

/// Returns the time in which the configuration reached all machines, if they have the same one and know its arrival.
fn spread_us(stage: &StageView) -> Option<u64> {
    let mut stamp_us = None;
    let mut first_us = u64::MAX;
    let mut last_us = 0;
    for machine in &stage.machines {
        let config = machine.as_ref()?.values[0].as_ref()?;
        if *stamp_us.get_or_insert(config.stamp_us) != config.stamp_us {
            return None;
        }
        let at_us = config.arrival?.at_us;
        first_us = first_us.min(at_us);
        last_us = last_us.max(at_us);
    }
    Some(last_us - first_us)
}

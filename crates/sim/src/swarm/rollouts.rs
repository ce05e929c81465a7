//! Generates scenarios with staged rollouts.
//!
//! A quarter of them start good rollouts in quick succession. The others combine the usual faults with
//! harmful values, failing consumers and interfering operators. Both kinds can have a fault that races with a write of
//! the protocol.

use super::picker::Picker;
use super::{
    ScenarioDraft, end_faults_and_enable_repair, faults, infrastructure, insert_first, races, setup,
};
use crate::checkers::Bounds;
use crate::scenario::{Act, Defect, RolloutStep, Scenario, ServiceBehaviour, StartOptions, Symptom, Timed};
use rumormill_core::{Duration, Strategy};

const MAIN_KEY: &str = "config";

/// A second key of the same service.
const OTHER_KEY: &str = "limits";

/// The time by which the nodes are usually ready and have the first values.
const FIRST_START: Duration = Duration::from_secs(2);

struct RolloutScenarioGenerator {
    picker: Picker,
    draft: ScenarioDraft,
    steps: Vec<Timed>,
    keys: &'static [&'static str],
    soak: Duration,
    warm_up: Option<Duration>,
}

pub(super) fn generate_rollout_scenario(seed: u64) -> Scenario {
    let mut generator = RolloutScenarioGenerator::new(Picker::new("rollouts", seed));
    let has_faults = generator.picker.chance(75);
    let has_race = generator.picker.chance(if has_faults { 30 } else { 70 });
    let ample_deadline = generator.ample_deadline();
    generator.deploy_consumers();
    generator.configure_services();
    generator.skew_clocks();
    if has_faults {
        generator.add_contested_rollouts();
        generator.add_cluster_faults();
    } else {
        generator.add_good_rollouts(if has_race { Duration::from_secs(25) } else { ample_deadline });
    }
    let RolloutScenarioGenerator { mut picker, draft, mut steps, .. } = generator;
    let mut scenario = Scenario {
        name: format!("rollouts-{seed}"),
        seed,
        nodes: draft.node_count,
        tuning: draft.tuning,
        network: draft.network,
        limits: setup::random_store_limits(&mut picker, false),
        acts: draft.acts,
        // This exceeds all liveness deadlines. A run normally settles within two minutes.
        until_us: ample_deadline * 3,
        ..Scenario::default()
    };
    if has_faults && picker.chance(20) {
        steps.extend(infrastructure::random_limits(&scenario, &mut picker));
    }
    insert_first(&mut scenario, steps);
    if has_race {
        races::add_faults_racing_rollout_write(&mut scenario, MAIN_KEY, draft.faults_until, &mut picker);
    }
    scenario
}

impl RolloutScenarioGenerator {
    fn new(mut picker: Picker) -> Self {
        let nodes = picker.between_u32(3, 6);
        let network = setup::random_network(&mut picker);
        let mut tuning = setup::random_tuning(&mut picker, nodes, network);
        // Frequent rounds would make a seed expensive, and the other swarms cover them.
        while tuning.interval_us < Duration::from_millis(500) || tuning.strategy == Strategy::Tree {
            tuning = setup::random_tuning(&mut picker, nodes, network);
        }
        let faults_until = Duration::from_secs(picker.between(8, 25));
        Self {
            draft: ScenarioDraft {
                has_only_restart_faults: false,
                node_count: nodes,
                tuning,
                network,
                faults_until,
                acts: Vec::new(),
            },
            steps: Vec::new(),
            keys: if picker.chance(20) { &[MAIN_KEY, OTHER_KEY] } else { &[MAIN_KEY] },
            soak: Duration::from_millis(picker.pick(&[0, 300, 1_000, 2_000, 5_000])),
            warm_up: picker
                .pick_weighted(&[(6, None), (1, Some(500)), (2, Some(3_000))])
                .map(Duration::from_millis),
            picker,
        }
    }

    /// Returns a deadline that three waves meet even with the slowest permitted replication.
    fn ample_deadline(&self) -> Duration {
        let draft = &self.draft;
        let bounds = Bounds::of(&draft.tuning, &draft.network, draft.node_count, draft.faults_until);
        (bounds.expect("the generated settings converge").equal + Duration::from_secs(22)) * 4
    }

    fn deploy_consumers(&mut self) {
        let check_us = Duration::from_millis(self.picker.pick(&[500, 1_000, 2_000]));
        for key in self.keys {
            let node = self.random_node();
            self.draft
                .add_act(Duration::ZERO, Act::Set { node, key: key.to_string(), value: "first".into() });
            for _ in 0..self.picker.pick(&[1, 1, 2, 3]) {
                let nodes = self.random_nodes();
                let command_us = Duration::from_millis(self.picker.pick(&[1, 50, 50, 400, 2_500]));
                self.schedule(
                    Duration::ZERO,
                    RolloutStep::Deploy { nodes, key: key.to_string(), command_us, check_us },
                );
            }
        }
        if self.picker.chance(20) {
            let node = self.random_node();
            self.schedule(Duration::ZERO, RolloutStep::RelayOnly { node });
        }
    }

    fn configure_services(&mut self) {
        let service = ServiceBehaviour {
            restarts: self.picker.chance(50),
            startup_us: Duration::from_millis(self.picker.pick(&[0, 0, 1_000])),
            failures: self.picker.pick(&[1, 1, 2, 2, 4]),
        };
        self.schedule(Duration::ZERO, RolloutStep::Service(service));
        let options = StartOptions { warm_up_us: self.warm_up, repair: self.picker.chance(20) };
        self.schedule(Duration::ZERO, RolloutStep::Options(options));
    }

    /// Repeats the start command, which the nodes refuse until the previous rollout has ended.
    fn add_good_rollouts(&mut self, deadline: Duration) {
        let mut at = FIRST_START;
        while at < self.draft.faults_until {
            self.add_rollout_start(at, deadline);
            at = at + Duration::from_millis(self.picker.between(300, 2_000));
        }
    }

    fn add_contested_rollouts(&mut self) {
        if self.picker.chance(5) {
            // Only a repair can replace this stable value.
            let defect = Defect::new("first", Symptom::FailsChecks, Duration::ZERO);
            self.schedule(Duration::ZERO, RolloutStep::Defect(defect));
        }
        let mut at = FIRST_START;
        for _ in 0..self.picker.between(1, 6) {
            let wave_duration = self.soak + self.warm_up.unwrap_or_default();
            let deadline = wave_duration * 3 + Duration::from_secs(self.picker.pick(&[3, 10, 20]));
            let value = self.add_rollout_start(at, deadline);
            if self.picker.chance(45) {
                self.add_value_defect(value);
            }
            // Otherwise the next start is concurrent.
            if self.picker.chance(80) {
                at = self.random_time();
            }
        }
        for _ in 0..self.picker.pick(&[0, 0, 1, 2, 5]) {
            self.add_interference();
        }
    }

    /// Adds a start command, and returns its unique value.
    fn add_rollout_start(&mut self, at: Duration, deadline_us: Duration) -> String {
        let value = format!("staged-{:03}", self.steps.len());
        let step = RolloutStep::Start {
            node: self.random_node(),
            key: self.picker.pick(self.keys).into(),
            value: value.clone().into(),
            waves: self.picker.pick(&["1", "1,1", "1,50%", "2", "100%"]).into(),
            soak_us: self.soak,
            deadline_us,
            without_unavailable: true,
        };
        self.schedule(at, step);
        value
    }

    fn add_value_defect(&mut self, prefix: String) {
        let symptom = self.picker.pick_weighted(&[
            (2, Symptom::FailsChecks),
            (1, Symptom::Rejected),
            (1, Symptom::KillsNode),
            (1, Symptom::KillsMachine),
            (2, Symptom::CrashLoop),
            (2, Symptom::HaltsMachine),
        ]);
        let after_soak = self.soak
            + self.warm_up.unwrap_or_default()
            + Duration::from_millis(self.picker.between(0, 5_000));
        let after_us = match symptom {
            Symptom::HaltsMachine => after_soak,
            _ => self.picker.pick(&[Duration::ZERO, self.soak / 2, self.soak * 99 / 100, after_soak]),
        };
        let nodes = self.random_nodes();
        self.schedule(Duration::ZERO, RolloutStep::Defect(Defect { prefix, symptom, after_us, nodes }));
    }

    fn add_interference(&mut self) {
        let at = self.random_time();
        let node = self.random_node();
        let key = self.picker.pick(self.keys).into();
        let consumer = self.picker.pick(&[0, 0, 1]);
        match self.picker.between(1, 14) {
            1..=4 => {
                let value = format!("plain-{}", self.draft.acts.len()).into();
                self.draft.add_act(at, Act::Set { node, key, value });
            }
            5..=6 => self.draft.add_act(at, Act::Delete { node, key }),
            7..=8 => self.schedule(at, RolloutStep::Abort { node, key }),
            9 => self.schedule(at, RolloutStep::Purge { node, key }),
            10 => self.schedule(at, RolloutStep::FailMarks { node }),
            11 => self.schedule(at, RolloutStep::StartConsumer { node, consumer }),
            _ => {
                let downtime = Duration::from_millis(self.picker.pick(&[10, 2_000, 12_000]));
                self.schedule(at, RolloutStep::StopConsumer { node, consumer });
                self.schedule(at + downtime, RolloutStep::StartConsumer { node, consumer });
            }
        }
    }

    fn skew_clocks(&mut self) {
        if self.picker.chance(50) {
            for node in 0..self.draft.node_count {
                let skew_us = self.picker.between(0, 29_000_000) as i64;
                self.draft.add_act(Duration::ZERO, Act::Clock { node, skew_us });
            }
        }
    }

    fn add_cluster_faults(&mut self) {
        faults::add_random_faults(&mut self.draft, &mut self.picker);
        end_faults_and_enable_repair(&mut self.draft, &mut self.picker);
        for timed in &mut self.draft.acts {
            if let Act::Crash { node } = timed.act
                && self.picker.chance(30)
            {
                timed.act = Act::PowerCut { node };
            }
        }
    }

    fn schedule(&mut self, at_us: Duration, step: RolloutStep) {
        self.steps.push(Timed { at_us, act: Act::Rollout(step) });
    }

    fn random_time(&mut self) -> Duration {
        Duration::from_micros(
            self.picker.between(FIRST_START.as_micros(), self.draft.faults_until.as_micros()),
        )
    }

    fn random_node(&mut self) -> u32 {
        self.picker.between_u32(0, self.draft.node_count - 1)
    }

    /// Returns some nodes, or more often the empty list, which selects all.
    fn random_nodes(&mut self) -> Vec<u32> {
        if self.picker.chance(60) {
            return Vec::new();
        }
        let count = self.picker.between_u32(1, self.draft.node_count - 1);
        self.picker.distinct_numbers(self.draft.node_count, count)
    }
}

//! Performs the actions of the Gossip tab, and restores the settings that an experiment has changed.

use super::machines::{DemoError, Machines};
use super::overrides::Overrides;
use super::plan::{self, Participants, Settings, Step, Wait};
use crate::keys::convert;
use crate::keys::write::Condition;
use crate::observe::member_address;
use crate::request::{Request, Session, WriteKey};
use crate::{Agent, LOG_TARGET};
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{
    ActionArguments, COUNTER_KEY, DemoStatus, Experiment, Failure, FailureCause, SPREAD_KEY, StrategyWrite,
    WAIT_MAX_MS, larger_side,
};
use rumormill_api::sample::WriteId;
use rumormill_api::stopped::Stopped;
use rumormill_core::store::Key;
use rumormill_core::{Instant, State, Status, Strategy};
use std::collections::{BTreeMap, VecDeque};
use std::task::Poll;
use std::time::Duration;

const STEP_INTERVAL: Duration = Duration::from_millis(100);

/// The interval at which an idle director looks for nodes that have left.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// Number of writes whose strategy the status lists. A dashboard can still be showing those of the previous experiment.
const WRITES_MAX: usize = 8;

/// Runs one experiment at a time. A fault does not interrupt it, but another experiment does.
#[derive(Debug, Default)]
pub struct Director {
    status: DemoStatus,
    /// The remaining steps of the running experiment.
    steps: VecDeque<Step>,
    /// The time at which the first step began to wait, in microseconds on the nodes' clock.
    waiting_since_us: Option<u64>,
    /// The settings that the running experiment has changed, by node.
    overrides: BTreeMap<usize, Overrides>,
    /// The sum that the counter has once all increments of the experiments have spread.
    counter_total: i64,
}

impl Director {
    /// Returns the time after which the driver calls [`Director::advance`].
    pub fn interval(&self) -> Duration {
        if self.is_running() { STEP_INTERVAL } else { IDLE_INTERVAL }
    }

    /// Applies a fault, or starts an experiment. `own` is the node that has received the action.
    ///
    /// # Errors
    /// Fails without an effect if the action names an unsuitable node, or needs more running nodes. Also fails if a node
    /// does not restart.
    pub async fn perform(
        &mut self,
        machines: &mut impl Machines,
        action: Action,
        arguments: ActionArguments,
        own: usize,
    ) -> Result<(), DemoError> {
        // The second click of a double click must not crash another node.
        if action == Action::CrashOne && arguments.node.is_none() && self.running_action() == Some(action) {
            return Ok(());
        }
        let running = running_nodes(machines).await;
        let chosen = choose_node(machines, action, &arguments, own, &running)?;
        match action {
            Action::Split => set_split(machines, true).await,
            Action::Heal => set_split(machines, false).await,
            Action::Stop => machines.crash(chosen).await,
            Action::Restart => restart(machines, chosen, own).await?,
            Action::Reset => {
                self.interrupt(machines).await;
                set_split(machines, false).await;
                for index in 0..machines.names().len() {
                    restart(machines, index, own).await?;
                }
            }
            experiment => {
                let far_side_start = larger_side(machines.names().len());
                let is_named = arguments.node.is_some();
                let nodes = Participants { chosen, is_named, running: &running, far_side_start };
                let strategy = arguments.strategy.unwrap_or(Strategy::Random);
                self.start(machines, experiment, strategy, &nodes).await?;
            }
        }
        self.publish(machines).await;
        Ok(())
    }

    /// Performs the steps of the running experiment, up to one that has to wait.
    pub async fn advance(&mut self, machines: &mut impl Machines) {
        while let Some(step) = self.steps.pop_front() {
            match self.perform_step(machines, &step).await {
                Ok(Poll::Ready(())) => self.waiting_since_us = None,
                Ok(Poll::Pending) => {
                    self.steps.push_front(step);
                    break;
                }
                Err(error) => {
                    // The visitor may have crashed the writer.
                    tracing::info!(target: LOG_TARGET, %error, "the experiment has ended early");
                    self.record_failure(FailureCause::Error(error.to_string()));
                    self.abandon_steps(machines).await;
                }
            }
        }
        if !self.is_running() {
            self.restore_settings(machines).await;
        }
        self.publish(machines).await;
    }

    /// Ends the running experiment, if there is one.
    pub async fn interrupt(&mut self, machines: &mut impl Machines) {
        self.status.failure = None;
        if self.is_running() {
            self.record_failure(FailureCause::Interrupted);
        }
        self.abandon_steps(machines).await;
        self.restore_settings(machines).await;
    }

    /// Tells the dashboards which nodes are running, and whether the network is split.
    pub async fn publish(&mut self, machines: &mut impl Machines) {
        let names = machines.names();
        let running = running_nodes(machines).await;
        for (index, name) in names.iter().enumerate() {
            if running.contains(&index) {
                self.status.stopped.retain(|stopped| stopped != name);
            } else if !self.status.stopped.contains(name) {
                self.status.stopped.push(name.clone());
            }
        }
        self.status.far_side.clear();
        if machines.is_split() {
            self.status.far_side.extend_from_slice(&names[larger_side(names.len())..]);
        }
        let is_running = self.is_running();
        if let Some(experiment) = &mut self.status.experiment {
            experiment.is_running = is_running;
        }
        machines.publish(self.status.clone());
    }

    fn is_running(&self) -> bool {
        !self.steps.is_empty()
    }

    fn running_action(&self) -> Option<Action> {
        let experiment = self.status.experiment.as_ref()?;
        self.is_running().then_some(experiment.action)
    }

    fn record_failure(&mut self, cause: FailureCause) {
        self.status.failure = Some(Failure { action: self.experiment().action, cause });
    }

    async fn start(
        &mut self,
        machines: &mut impl Machines,
        action: Action,
        strategy: Strategy,
        nodes: &Participants<'_>,
    ) -> Result<(), DemoError> {
        let number = self.status.experiment.as_ref().map_or(1, |previous| previous.number + 1);
        let steps = plan::steps(action, strategy, nodes, number)?;
        self.interrupt(machines).await;
        // A repeated click starts the experiment again, which is not a failure.
        self.status.failure.take_if(|failure| failure.action == action);
        let initial_sum = match action {
            Action::Count => Some(self.read_counter_total(machines).await),
            _ => None,
        };
        let measured_steps = steps.iter().skip_while(|step| !matches!(step, Step::Begin));
        let write_count = measured_steps.filter(|step| matches!(step, Step::Write { .. })).count() as u64;
        self.status.experiment =
            Some(Experiment { action, number, is_running: true, started_us: None, initial_sum, write_count });
        if let Some(sum) = initial_sum {
            self.counter_total = sum.saturating_add_unsigned(write_count);
        }
        self.steps = steps.into();
        self.advance(machines).await;
        Ok(())
    }

    /// Returns the sum of all increments. While some are still spreading, no single node may have it.
    async fn read_counter_total(&self, machines: &impl Machines) -> i64 {
        let mut greatest = None;
        for index in 0..machines.names().len() {
            greatest = greatest.max(call(machines, index, |agent, _| read_sum(agent)).await.ok());
        }
        let greatest = greatest.unwrap_or(0);
        let has_converged = !machines.is_split() && have_same_writes(machines).await;
        if has_converged { greatest } else { greatest.max(self.counter_total) }
    }

    async fn perform_step(
        &mut self,
        machines: &mut impl Machines,
        step: &Step,
    ) -> Result<Poll<()>, DemoError> {
        match *step {
            Step::Configure(settings) => self.configure(machines, Some(settings)).await,
            Step::Begin => self.experiment().started_us = Some(read_clock_us(machines).await?),
            Step::Write { node, key, ref change } => {
                if !is_running(machines, node).await {
                    return Err(DemoError::NotRunning(machines.names()[node].clone()));
                }
                let session = machines.session(node).ok_or(Stopped)?;
                WriteKey { key: key.to_owned(), change: change.clone(), condition: Condition::Always }
                    .run(session)
                    .await?;
            }
            Step::Announce { node, strategy } => {
                if let Some(write) = call(machines, node, |agent, _| latest_own_write(agent)).await? {
                    let experiment = self.experiment().number;
                    if self.status.writes.len() == WRITES_MAX {
                        self.status.writes.remove(0);
                    }
                    self.status.writes.push(StrategyWrite { experiment, strategy, write, replaced_us: None });
                }
            }
            Step::Crash { node } => machines.crash(node).await,
            Step::SetSplit(is_split) => set_split(machines, is_split).await,
            Step::Wait(wait) => return self.poll_wait(machines, wait).await,
        }
        Ok(Poll::Ready(()))
    }

    /// A wait that times out is a failure, but the experiment continues.
    async fn poll_wait(&mut self, machines: &impl Machines, wait: Wait) -> Result<Poll<()>, DemoError> {
        let now_us = read_clock_us(machines).await?;
        let waited_ms = now_us.saturating_sub(*self.waiting_since_us.get_or_insert(now_us)) / 1_000;
        let has_ended = match wait {
            Wait::Pause { ms } => waited_ms >= ms,
            Wait::Agreement { key } => {
                agree_on(machines, move |agent| Some(read_entry(agent, key)?.version)).await
            }
            Wait::SameWrites => have_same_writes(machines).await,
            Wait::Down { node } => is_marked_as_down(machines, node).await,
        };
        if !has_ended {
            if waited_ms < WAIT_MAX_MS {
                return Ok(Poll::Pending);
            }
            self.record_failure(FailureCause::TimedOut);
        }
        Ok(Poll::Ready(()))
    }

    /// Replaces the experiment's settings on all running nodes. Without `settings`, they get their own back.
    async fn configure(&mut self, machines: &impl Machines, settings: Option<Settings>) {
        for index in 0..machines.names().len() {
            let previous = self.overrides.get(&index).copied();
            // One call reads and writes the settings, so that no change by a user comes in between.
            let replace = move |agent: &mut Agent, now| {
                let current = agent.engine().config().tuning;
                let own = previous.map_or(current, |previous| previous.remove_from(current));
                let applied = settings.map_or(own, |settings| settings.apply_to(own));
                let tuned = agent.engine_mut(now).tune(applied, now);
                tuned.expect("no limit of these settings depends on another setting");
                (Overrides { own, applied }, unix_us(agent, now))
            };
            let Ok((overrides, at_us)) = call(machines, index, replace).await else {
                // A node that has stopped restarts with the demo's settings.
                self.overrides.remove(&index);
                continue;
            };
            self.overrides.insert(index, overrides);
            for write in &mut self.status.writes {
                if write.strategy != overrides.applied.strategy {
                    write.replaced_us.get_or_insert(at_us);
                }
            }
        }
    }

    /// Discards the remaining steps, and heals a split that they would have healed.
    async fn abandon_steps(&mut self, machines: &mut impl Machines) {
        let steps = std::mem::take(&mut self.steps);
        self.waiting_since_us = None;
        if steps.iter().any(|step| matches!(step, Step::SetSplit(false))) {
            set_split(machines, false).await;
        }
    }

    async fn restore_settings(&mut self, machines: &impl Machines) {
        if self.overrides.is_empty() {
            return;
        }
        self.configure(machines, None).await;
        self.overrides.clear();
    }

    fn experiment(&mut self) -> &mut Experiment {
        self.status.experiment.as_mut().expect("only an experiment has steps")
    }
}

/// Returns the node that the arguments name, or else the default for the action.
fn choose_node(
    machines: &impl Machines,
    action: Action,
    arguments: &ActionArguments,
    own: usize,
    running: &[usize],
) -> Result<usize, DemoError> {
    let names = machines.names();
    let is_crash = matches!(action, Action::Stop | Action::CrashOne);
    let chosen = match &arguments.node {
        Some(name) => {
            let index = names.iter().position(|other| other == name);
            index.ok_or_else(|| DemoError::UnknownNode(name.clone()))?
        }
        // The shop's last node is outbound-only, so only its hubs would probe it.
        None if is_crash => *running.iter().find(|index| **index != own).ok_or(DemoError::TooFewNodes)?,
        None => own,
    };
    if is_crash && chosen == own {
        return Err(DemoError::ConnectedNode(names[own].clone()));
    }
    if action != Action::Restart && !running.contains(&chosen) {
        return Err(DemoError::NotRunning(names[chosen].clone()));
    }
    if action == Action::Split && names.len() < 2 {
        return Err(DemoError::TooFewNodes);
    }
    Ok(chosen)
}

async fn call<T: Send + 'static>(
    machines: &impl Machines,
    index: usize,
    step: impl FnOnce(&mut Agent, Instant) -> T + Send + 'static,
) -> Result<T, Stopped> {
    machines.session(index).ok_or(Stopped)?.with_agent(step).await
}

async fn is_running(machines: &impl Machines, index: usize) -> bool {
    call(machines, index, |_, _| ()).await.is_ok()
}

/// Returns the time on the clock that the nodes share, in microseconds.
async fn read_clock_us(machines: &impl Machines) -> Result<u64, Stopped> {
    let &node = running_nodes(machines).await.first().ok_or(Stopped)?;
    call(machines, node, |agent, now| unix_us(agent, now)).await
}

async fn running_nodes(machines: &impl Machines) -> Vec<usize> {
    let mut running = Vec::new();
    for index in 0..machines.names().len() {
        if is_running(machines, index).await {
            running.push(index);
        }
    }
    running
}

/// Returns `true` if a node is on the smaller side of the current split.
fn is_cut_off(machines: &impl Machines, index: usize) -> bool {
    machines.is_split() && index >= larger_side(machines.names().len())
}

/// Starts a node unless it is running.
async fn restart(machines: &mut impl Machines, index: usize, own: usize) -> Result<(), DemoError> {
    let running = running_nodes(machines).await;
    if running.contains(&index) {
        return Ok(());
    }
    let is_reachable = |other: &usize| is_cut_off(machines, *other) == is_cut_off(machines, index);
    let seed = running.into_iter().find(is_reachable).unwrap_or(own);
    machines.restart(index, seed).await
}

async fn set_split(machines: &mut impl Machines, is_split: bool) {
    let is_healed = machines.is_split() && !is_split;
    machines.set_split(is_split);
    if !is_healed {
        return;
    }
    // Each side has been redialling the other with backoff. A join ends it.
    let running = running_nodes(machines).await;
    let Some(&first) = running.first() else { return };
    let names = machines.names();
    for index in running.into_iter().filter(|index| *index >= larger_side(names.len())) {
        let seed = names[first].clone();
        let join = move |agent: &mut Agent, now| {
            if let Ok(address) = member_address(agent.engine(), &seed) {
                agent.engine_mut(now).join(address, now);
            }
        };
        // A node that has just stopped needs no link.
        let _ = call(machines, index, join).await;
    }
}

/// Returns `true` if `read` gives the same result on all running nodes of each side.
async fn agree_on<T: PartialEq + Send + 'static>(
    machines: &impl Machines,
    read: impl Fn(&Agent) -> T + Copy + Send + 'static,
) -> bool {
    let mut result_by_side = BTreeMap::new();
    for index in 0..machines.names().len() {
        let Ok(result) = call(machines, index, move |agent, _| read(agent)).await else { continue };
        let side = is_cut_off(machines, index);
        if result_by_side.get(&side).is_some_and(|previous| *previous != result) {
            return false;
        }
        result_by_side.insert(side, result);
    }
    true
}

async fn have_same_writes(machines: &impl Machines) -> bool {
    agree_on(machines, |agent| agent.engine().state().version().hash).await
}

async fn is_marked_as_down(machines: &impl Machines, subject: usize) -> bool {
    let names = machines.names();
    if is_running(machines, subject).await {
        // The visitor has restarted the node, so there is nothing to wait for.
        return true;
    }
    for index in 0..names.len() {
        let name = names[subject].clone();
        let read = move |agent: &mut Agent, _| Some(agent.engine().members().member(&name)?.status);
        if let Ok(Some(status)) = call(machines, index, read).await
            && status != Status::Down
        {
            return false;
        }
    }
    true
}

fn read_entry(agent: &Agent, key: &str) -> Option<convert::Entry> {
    convert::entry(agent.engine(), &Key::new(key).expect("the demo's keys are valid"))
}

fn read_sum(agent: &Agent) -> i64 {
    let Some(entry) = read_entry(agent, COUNTER_KEY) else { return 0 };
    entry.value.0.get().parse().unwrap_or(0)
}

fn unix_us(agent: &Agent, now: Instant) -> u64 {
    agent.engine().state().unix(now).as_micros()
}

fn latest_own_write(agent: &Agent) -> Option<WriteId> {
    let facts = agent.engine().state().facts_after(0);
    let changes = facts.filter_map(|record| WriteId::of_change(&record.fact, SPREAD_KEY));
    changes.filter(|(_, sender)| sender.is_none()).map(|(write, _)| write).last()
}

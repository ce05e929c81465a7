//! Performs the actions of the Gossip tab, and restores the settings that an experiment has changed.

use super::machines::{DemoError, Machines};
use super::plan::{self, Participants, Settings, Step, Wait};
use crate::keys::convert;
use crate::keys::write::Condition;
use crate::observe::member_address;
use crate::request::{Request, Session, WriteKey};
use crate::{Agent, LOG_TARGET};
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{
    ActionArguments, COUNTER_KEY, DemoStatus, Experiment, SPREAD_KEY, StrategyWrite, larger_side,
};
use rumormill_api::sample::WriteId;
use rumormill_api::stopped::Stopped;
use rumormill_core::store::{Fact, Key};
use rumormill_core::{Instant, State, Status, Strategy, Tuning};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

const STEP_INTERVAL_MS: u64 = 100;

/// The interval at which the driver calls [`Director::advance`] while an experiment is running.
pub const STEP_INTERVAL: Duration = Duration::from_millis(STEP_INTERVAL_MS);

/// Time after which an experiment stops waiting for the nodes, in milliseconds. The tree never repairs a lost write.
const WAIT_MAX_MS: u64 = 30_000;

/// Runs one experiment at a time. A fault does not interrupt it, but another experiment does.
#[derive(Debug, Default)]
pub struct Director {
    status: DemoStatus,
    /// The remaining steps of the running experiment.
    steps: VecDeque<Step>,
    /// The time that the first step has waited, in milliseconds.
    waited_ms: u64,
    /// The settings that each node had before the running experiment.
    saved_tuning: BTreeMap<usize, Tuning>,
}

impl Director {
    pub fn is_running(&self) -> bool {
        !self.steps.is_empty()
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
            if let Step::Wait(wait) = step
                && self.waited_ms < WAIT_MAX_MS
                && !self.has_ended(machines, wait).await
            {
                self.waited_ms += STEP_INTERVAL_MS;
                self.steps.push_front(step);
                break;
            }
            self.waited_ms = 0;
            if let Err(error) = self.perform_step(machines, step).await {
                // The visitor may have crashed the writer.
                tracing::info!(target: LOG_TARGET, %error, "the experiment has ended early");
                self.abandon_steps(machines).await;
            }
        }
        if !self.is_running() {
            self.restore_settings(machines).await;
        }
        self.publish(machines).await;
    }

    /// Ends the running experiment, if there is one.
    pub async fn interrupt(&mut self, machines: &mut impl Machines) {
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
        let initial_sum = match action {
            Action::Count => Some(call(machines, nodes.chosen, |agent, _| read_sum(agent)).await?),
            _ => None,
        };
        let measured_steps = steps.iter().skip_while(|step| !matches!(step, Step::Begin));
        let write_count = measured_steps.filter(|step| matches!(step, Step::Write { .. })).count() as u64;
        self.status.experiment = Some(Experiment {
            action,
            number,
            is_running: true,
            started_us: None,
            initial_sum,
            write_count,
            writes: Vec::new(),
        });
        self.steps = steps.into();
        self.advance(machines).await;
        Ok(())
    }

    async fn perform_step(&mut self, machines: &mut impl Machines, step: Step) -> Result<(), DemoError> {
        match step {
            Step::Configure(settings) => self.configure(machines, settings).await?,
            Step::Begin => {
                let &node = running_nodes(machines).await.first().ok_or(Stopped)?;
                let now = call(machines, node, |agent, now| agent.engine().state().unix(now)).await?;
                self.experiment().started_us = Some(now.as_micros());
            }
            Step::Write { node, key, change } => {
                let session = machines.session(node).ok_or(Stopped)?;
                WriteKey { key: key.to_owned(), change, condition: Condition::Always }.run(session).await?;
            }
            Step::Announce { node, strategy } => {
                if let Some(write) = call(machines, node, |agent, _| latest_own_write(agent)).await? {
                    self.experiment().writes.push(StrategyWrite { strategy, write });
                }
            }
            Step::Crash { node } => machines.crash(node).await,
            Step::SetSplit(is_split) => set_split(machines, is_split).await,
            Step::Wait(_) => {}
        }
        Ok(())
    }

    async fn has_ended(&self, machines: &impl Machines, wait: Wait) -> bool {
        match wait {
            Wait::Pause { ms } => self.waited_ms >= ms,
            Wait::Agreement { key } => {
                agree_on(machines, move |agent| Some(read_entry(agent, key)?.version)).await
            }
            Wait::SameWrites => agree_on(machines, |agent| agent.engine().state().version().hash).await,
            Wait::Down { node } => is_marked_as_down(machines, node).await,
        }
    }

    async fn configure(&mut self, machines: &impl Machines, settings: Settings) -> Result<(), DemoError> {
        for index in running_nodes(machines).await {
            let current = call(machines, index, |agent, _| agent.engine().config().tuning).await?;
            let saved = *self.saved_tuning.entry(index).or_insert(current);
            let tuning = settings.apply_to(saved);
            call(machines, index, move |agent, now| agent.engine_mut(now).tune(tuning, now)).await??;
        }
        Ok(())
    }

    /// Discards the remaining steps, and heals a split that they would have healed.
    async fn abandon_steps(&mut self, machines: &mut impl Machines) {
        let steps = std::mem::take(&mut self.steps);
        self.waited_ms = 0;
        if matches!(steps.front(), Some(Step::Wait(Wait::Agreement { .. }))) {
            // Another strategy completes this write.
            self.experiment().writes.pop();
        }
        if steps.iter().any(|step| matches!(step, Step::SetSplit(false))) {
            set_split(machines, false).await;
        }
    }

    async fn restore_settings(&mut self, machines: &impl Machines) {
        for (index, tuning) in std::mem::take(&mut self.saved_tuning) {
            // The settings were valid before. A node that has stopped restarts with the demo's settings.
            let _ = call(machines, index, move |agent, now| agent.engine_mut(now).tune(tuning, now)).await;
        }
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

async fn running_nodes(machines: &impl Machines) -> Vec<usize> {
    let mut running = Vec::new();
    for index in 0..machines.names().len() {
        if call(machines, index, |_, _| ()).await.is_ok() {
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

async fn is_marked_as_down(machines: &impl Machines, subject: usize) -> bool {
    let names = machines.names();
    if call(machines, subject, |_, _| ()).await.is_ok() {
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

fn latest_own_write(agent: &Agent) -> Option<WriteId> {
    let mut latest = None;
    for record in agent.engine().state().facts_after(0) {
        if let Fact::Changed { key, write: Some((writer, sequence)), from: None, .. } = &record.fact
            && key.as_str() == SPREAD_KEY
        {
            latest = Some((writer, *sequence));
        }
    }
    latest.map(|(writer, sequence)| WriteId { writer: writer.clone(), sequence })
}

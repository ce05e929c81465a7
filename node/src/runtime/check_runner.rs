//! Runs the agent's network checks, and passes their results to it.
//!
//! Each check has its own task, so one that hangs delays nothing else. The agent receives only changed results.

use super::logic::{CallAgent, StoreCaller};
use crate::checks::monitor::Monitor;
use crate::checks::policy::CheckPolicy;
use crate::checks::probe;
use rumormill_agent::CheckReport;
use rumormill_agent::services::{CheckJob, MonitorOwner};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

/// Minimum time between the first runs of two checks. It spreads restored checks over their interval, and limits
/// the connections that a client can cause by replacing checks.
const START_GAP: Duration = Duration::from_millis(2);

/// Minimum time between two updates of the registry. Results that change together share one gossip message.
const BATCH_GAP: Duration = Duration::from_millis(20);

/// Maximum number of results in one update.
const BATCH_MAX: usize = 256;

/// The state that the tasks of all checks share.
struct CheckContext {
    policy: CheckPolicy,
    start_turn: Mutex<()>,
    reports: mpsc::Sender<CheckReport>,
    caller: StoreCaller,
}

/// Runs until the node stops. Its checks then stop too.
pub(crate) async fn run_checks(
    mut jobs: watch::Receiver<BTreeMap<u64, CheckJob>>,
    policy: CheckPolicy,
    caller: StoreCaller,
) {
    let (reports, receiver) = mpsc::channel(BATCH_MAX);
    let mut tasks = JoinSet::new();
    tasks.spawn(forward_reports(receiver, caller.clone()));
    let context = Arc::new(CheckContext { policy, start_turn: Mutex::new(()), reports, caller });
    let mut running: BTreeMap<u64, AbortHandle> = BTreeMap::new();
    while jobs.changed().await.is_ok() {
        let wanted = jobs.borrow_and_update().clone();
        for (_, task) in running.extract_if(.., |number, _| !wanted.contains_key(number)) {
            task.abort();
        }
        for (number, job) in wanted {
            running.entry(number).or_insert_with(|| tasks.spawn(run_check_job(number, job, context.clone())));
        }
        while tasks.try_join_next().is_some() {}
        sleep(BATCH_GAP).await;
    }
}

async fn forward_reports(mut receiver: mpsc::Receiver<CheckReport>, caller: StoreCaller) {
    loop {
        let mut reports = Vec::new();
        receiver.recv_many(&mut reports, BATCH_MAX).await;
        if caller.call_agent(|agent, now| agent.handle_check_reports(reports, now)).await.is_err() {
            return;
        }
        sleep(BATCH_GAP).await;
    }
}

async fn run_check_job(job_number: u64, job: CheckJob, context: Arc<CheckContext>) {
    let turn = context.start_turn.lock().await;
    sleep(START_GAP).await;
    drop(turn);

    let check = &*job.network_check;
    let run = || {
        probe::run_registered_check(&check.target, check.schedule.timeout(), &context.policy, check.requester)
    };
    let mut monitor = Monitor::new(check.schedule, check.schedule.interval());
    let recent_runs = monitor.recent_runs();
    let owner = MonitorOwner::Job(job_number);
    if context.caller.call_agent(|agent, _| agent.add_monitor(owner, recent_runs)).await.is_err() {
        return;
    }
    loop {
        let report =
            CheckReport { job_number, check_id: job.check_id.clone(), report: monitor.next(run).await };
        if context.reports.send(report).await.is_err() {
            return;
        }
    }
}

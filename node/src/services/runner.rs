//! Drives the registry: runs its timers and its network checks, and passes their results to it.
//!
//! Each check has its own task, so one that hangs delays nothing else. The driver receives only changed results.

use super::registry::MonitorOwner;
use super::table::CheckJob;
use crate::checks::monitor::{Monitor, Report};
use crate::checks::probe;
use crate::handle::NodeHandle;
use crate::runtime::store_driver::StoreDriver;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, mpsc};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

/// Minimum time between the first runs of two checks. It spreads restored checks over their interval, and limits
/// the connections that a client can cause by replacing checks.
const START_GAP: Duration = Duration::from_millis(2);

/// Minimum time between two updates of the registry. Results that change together share one gossip message.
const BATCH_GAP: Duration = Duration::from_millis(20);

/// Maximum number of results in one update.
const BATCH_MAX: usize = 256;

/// Maximum time between two readings of the clock while a timer runs. tokio's clock stops during system suspend.
const SLEEP_MAX: Duration = Duration::from_secs(1);

struct CheckJobReport {
    job_number: u64,
    check_id: String,
    health_report: Report,
}

/// The work that the registry requires.
struct CheckWork {
    jobs_revision: u64,
    /// `None` if the jobs are unchanged.
    changed_jobs: Option<BTreeMap<u64, CheckJob>>,
    /// The time until the next timer.
    until_next_timer: Option<Duration>,
}

/// Runs until the node stops. Its checks then stop too.
pub(crate) async fn run_checks_and_timers(node: NodeHandle) {
    let (sender, mut receiver) = mpsc::channel(BATCH_MAX);
    let start_turn = Arc::new(Mutex::new(()));
    let mut tasks = JoinSet::new();
    let mut running: BTreeMap<u64, AbortHandle> = BTreeMap::new();
    let mut jobs_revision = 0;
    let mut reports = Vec::new();
    while let Ok(plan) =
        node.call_driver(move |driver| apply_reports_and_timers(driver, reports, jobs_revision)).await
    {
        jobs_revision = plan.jobs_revision;
        if let Some(jobs) = plan.changed_jobs {
            for (_, task) in running.extract_if(.., |number, _| !jobs.contains_key(number)) {
                task.abort();
            }
            for (number, job) in jobs {
                let start = || {
                    tasks.spawn(run_check_job(number, job, start_turn.clone(), sender.clone(), node.clone()))
                };
                running.entry(number).or_insert_with(start);
            }
        }
        while tasks.try_join_next().is_some() {}

        let timer = sleep(plan.until_next_timer.unwrap_or_default().min(SLEEP_MAX));
        sleep(BATCH_GAP).await;
        reports = Vec::new();
        tokio::select! {
            biased;
            () = node.0.caller.exited() => return,
            _ = receiver.recv_many(&mut reports, BATCH_MAX) => {}
            () = node.0.registry_changed.notified() => {}
            () = timer, if plan.until_next_timer.is_some() => {}
        }
    }
}

fn apply_reports_and_timers(
    driver: &mut StoreDriver,
    reports: Vec<CheckJobReport>,
    known_revision: u64,
) -> CheckWork {
    let now = driver.now();
    let registry = &mut driver.registry;
    for CheckJobReport { job_number, check_id, health_report } in reports {
        registry.handle_check_result(&check_id, job_number, health_report.health, &health_report.reason, now);
    }
    registry.table.handle_timeout(now);
    registry.publish(&mut driver.engine, now);
    let jobs_revision = registry.table.revisions().network_checks;
    CheckWork {
        jobs_revision,
        changed_jobs: (jobs_revision != known_revision).then(|| registry.table.jobs()),
        until_next_timer: registry
            .table
            .deadline()
            .map(|at| Duration::from_micros(at.since(now).as_micros())),
    }
}

async fn run_check_job(
    number: u64,
    job: CheckJob,
    start_turn: Arc<Mutex<()>>,
    reports: mpsc::Sender<CheckJobReport>,
    node: NodeHandle,
) {
    let turn = start_turn.lock().await;
    sleep(START_GAP).await;
    drop(turn);

    let check = &*job.network_check;
    let run = || {
        probe::run_registered_check(
            &check.target,
            check.schedule.timeout(),
            &node.0.check_policy,
            check.requester,
        )
    };
    let mut monitor = Monitor::new(check.schedule, check.schedule.interval());
    let recent_runs = monitor.recent_runs();
    if node
        .call_driver(move |driver| driver.registry.add_monitor(MonitorOwner::Job(number), recent_runs))
        .await
        .is_err()
    {
        return;
    }
    loop {
        let report = monitor.next(run).await;
        if reports
            .send(CheckJobReport {
                job_number: number,
                check_id: job.check_id.clone(),
                health_report: report,
            })
            .await
            .is_err()
        {
            return;
        }
    }
}

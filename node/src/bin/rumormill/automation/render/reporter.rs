//! Reports the state of the output of `render --staged` to the inventory.

use crate::args::RenderArgs;
use crate::automation::consumer::inventory::{INSPECTION_INTERVAL, reported_path, send_report};
use crate::support::connect::client;
use hyper::StatusCode;
use rumormill_api::inventory::{MachineCause, MachineState};
use rumormill_api::reports::{InstalledKey, ReportBody};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Once;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::warn;
use xxhash_rust::xxh3::xxh3_64;

/// The time after which an unfinished update counts as a failure.
const UPDATE_TIME_MAX: Duration = Duration::from_secs(45);

/// Minimum time between two reports, which bounds the writes that a busy key causes.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

pub(super) struct Reporter(watch::Sender<Progress>);

#[derive(Default)]
struct Progress {
    /// The keys of the last output that the service has loaded.
    keys: Vec<InstalledKey>,
    /// `None` until an update has succeeded.
    output_hash: Option<u64>,
    updating_since: Option<Instant>,
    is_staged: bool,
    has_failed: bool,
}

impl Reporter {
    /// Starts to report, unless `render` runs without `--staged`.
    pub(super) fn start(args: &RenderArgs) -> Self {
        let (sender, progress) = watch::channel(Progress::default());
        if let Some(service) = args.staged_service.clone() {
            tokio::spawn(send_reports(progress, service, args.clone()));
        }
        Self(sender)
    }

    pub(super) fn begin_update(&self, stamps: &BTreeMap<String, u64>) {
        self.0.send_modify(|progress| {
            progress.updating_since = Some(Instant::now());
            if progress.keys.is_empty() {
                progress.keys = stamps.keys().map(|key| installed_key(key, None)).collect();
            }
        });
    }

    pub(super) fn record_success(
        &self,
        stamps: &BTreeMap<String, u64>,
        output_hash: Option<u64>,
        is_staged: bool,
    ) {
        let keys = stamps.iter().map(|(key, stamp_us)| installed_key(key, Some(*stamp_us))).collect();
        self.0.send_replace(Progress {
            keys,
            output_hash,
            updating_since: None,
            is_staged,
            has_failed: false,
        });
    }

    pub(super) fn record_failure(&self) {
        self.0.send_modify(|progress| progress.has_failed = true);
    }
}

impl Progress {
    /// Returns `None` while the process knows too little to replace the report of an earlier one.
    fn state(&self, out: &Path) -> Option<MachineState> {
        if self.keys.is_empty() && self.output_hash.is_none() {
            return None;
        }
        let state = if self.has_failed
            || self.updating_since.is_some_and(|since| since.elapsed() > UPDATE_TIME_MAX)
        {
            MachineState::Failing
        } else if self.output_hash.is_none() {
            MachineState::Pending
        } else if self.updating_since.is_none()
            && fs::read(out).ok().map(|bytes| xxh3_64(&bytes)) != self.output_hash
        {
            MachineState::Modified
        } else if self.is_staged {
            MachineState::Trying
        } else {
            MachineState::Current
        };
        Some(state)
    }
}

async fn send_reports(mut progress: watch::Receiver<Progress>, service: String, args: RenderArgs) {
    let refusal_warning = Once::new();
    let mut body = ReportBody::default();
    body.report.service = service;
    body.report.path = reported_path(&args.out);
    loop {
        let _ = timeout(INSPECTION_INTERVAL - INTERVAL_MIN, progress.changed()).await;
        sleep(INTERVAL_MIN).await;
        let Some(state) = progress.borrow_and_update().state(&args.out) else { continue };
        body.report.keys.clone_from(&progress.borrow().keys);
        body.report.state = state;
        body.report.cause = (state == MachineState::Failing).then_some(MachineCause::Render);
        // The consumer's other requests log an outage.
        if let Ok(client) = client(&args.target)
            && let Err(error) = send_report(&body, &client).await
            && error.status() == Some(StatusCode::CONFLICT)
        {
            refusal_warning.call_once(|| warn!("failed to report: {error}"));
        }
    }
}

fn installed_key(key: &str, stamp_us: Option<u64>) -> InstalledKey {
    InstalledKey {
        key: key.to_owned(),
        version: stamp_us.map(|stamp_us| stamp_us.to_string()),
        revision: None,
    }
}

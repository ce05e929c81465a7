//! The task that exchanges a consumer's state with its node. It keeps running while the worker runs a command.

use super::shared::SharedState;
use crate::args::TargetNode;
use crate::automation::polling::{Poller, REMOVAL_TIMEOUT, poll_and_reconnect};
use crate::support::connect::{client, explain_rollout_error};
use rumormill_agent::rollouts::{consumer_body, parse_offer};
use rumormill_api::exact::EntryView;
use rumormill_api::rollouts::{ConsumerBody, StagedValue};
use rumormill_core::Kind;
use rumormill_core::rollout::consumer::{ConsumerState, Offer, RESPONSE_TIMEOUT, Reconnect, Response};
use rumormill_node::client::{Client, ClientError};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

/// The node's limit for the total size of a consumer's keys and prefixes.
const INTEREST_BYTES_MAX: usize = 64 * 1_024;

/// The keys that a consumer uses.
#[derive(Debug, Clone, Default)]
pub(crate) struct UsedKeys {
    pub(crate) keys: BTreeSet<String>,
    pub(crate) prefixes: BTreeSet<String>,
}

#[derive(Clone)]
pub(super) struct RolloutPoller {
    pub(super) consumer_id: String,
    pub(super) service: String,
    pub(super) target: TargetNode,
    pub(super) state: SharedState,
    /// `None` until the worker has loaded its data.
    pub(super) used_keys: watch::Sender<Option<UsedKeys>>,
}

impl RolloutPoller {
    /// Polls until an error occurs that retrying cannot fix, and sends that to `fatal_error`.
    pub(super) async fn run(self, fatal_error: mpsc::Sender<anyhow::Error>) {
        let _ = self.used_keys.subscribe().wait_for(Option::is_some).await;
        let error = tokio::select! {
            error = poll_and_reconnect(&self, &self.target) => error,
            never = self.handle_timeouts() => match never {},
        };
        // The worker receives the error only between commands, and its command may hang.
        self.state.modify(ConsumerState::handle_stop);
        let _ = fatal_error.try_send(error.context("failed to receive staged values"));
    }

    pub(super) async fn remove_consumer(&self) {
        if let Ok(client) = client(&self.target) {
            let _ = timeout(REMOVAL_TIMEOUT, client.remove_consumer(&self.consumer_id)).await;
        }
    }

    async fn handle_timeouts(&self) -> Infallible {
        loop {
            self.state.sleep_until(ConsumerState::deadline).await;
            self.state.modify(ConsumerState::handle_timeout);
        }
    }

    fn parse_offer(&self, staged: StagedValue) -> Result<Offer<EntryView>, ClientError> {
        let to_entry = |staged: StagedValue| EntryView {
            key: staged.key,
            kind: Kind::Register,
            value: staged.value,
            author: None,
            stamp_us: None,
            expires_us: None,
            version: String::new(),
        };
        parse_offer(staged, to_entry, self.state.now()).ok_or_else(|| ClientError::UnexpectedResponse {
            url: self.target.url.clone(),
            why: "the ID of the rollout is invalid".to_owned(),
        })
    }

    fn request_body(&self) -> ConsumerBody {
        let mut body = consumer_body(self.state.read().request(), &self.service);
        let UsedKeys { keys, prefixes } = self.used_keys.borrow().clone().unwrap_or_default();
        let bytes: usize = keys.iter().chain(&prefixes).map(|text| text.len().max(1)).sum();
        if bytes > INTEREST_BYTES_MAX {
            body.prefixes.push(String::new());
        } else {
            body.keys.extend(keys);
            body.prefixes.extend(prefixes);
        }
        body
    }
}

impl Poller for RolloutPoller {
    async fn poll(&self, client: &Client) -> Result<(), ClientError> {
        let body = self.request_body();
        let time_limit = Duration::from_micros(RESPONSE_TIMEOUT.as_micros());
        let Ok(result) = timeout(time_limit, client.poll_consumer(&self.consumer_id, &body)).await else {
            let why = format!("no response within {} s", time_limit.as_secs());
            return Err(ClientError::Unreachable { url: client.url().to_owned(), why });
        };
        let view = result?;
        let offer = view.staged.map(|staged| self.parse_offer(staged)).transpose()?;
        let response = Response { offer, is_committed: view.committed };
        self.state.modify(|state, now| state.handle_response(response, now));
        Ok(())
    }

    fn handle_request_failure(&self, error: &str) -> Reconnect {
        self.state.modify(|state, now| state.handle_request_failure(error, now))
    }

    fn explain(error: ClientError) -> anyhow::Error {
        explain_rollout_error(error)
    }
}

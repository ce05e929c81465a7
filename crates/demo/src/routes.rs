//! Translates the HTTP routes that the dashboard uses to the queries and requests of an agent.

use crate::actions;
use crate::handle::{Failure, NodeHandle, until};
use crate::text::encode;
use percent_encoding::percent_decode_str;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_agent::request::{
    AbortRollout, Forget, Leave, RollBackKey, RollBackPrefix, StartRollout, require_ready,
};
use rumormill_api::access::Scope;
use rumormill_api::demo::gossip::ActionArguments;
use rumormill_api::demo::{Action, DemoKind, DemoView};
use rumormill_core::store::Key;
use rumormill_core::{Duration, NodeId};
use serde_json::from_str;

/// The number of versions in a list without a `limit`.
const LIMIT_DEFAULT: usize = 100;

const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);

const NO_SUCH_ROUTE: &str = "a simulated node does not have this route";

/// Returns the body of the response. It is empty if the dashboard does not read it.
pub(crate) async fn respond(
    node: &NodeHandle,
    method: &str,
    route: &str,
    body: &str,
) -> Result<String, Failure> {
    let (path, query) = route.split_once('?').unwrap_or((route, ""));
    let decoded: Vec<String> = path.split('/').map(decode).collect();
    let segments: Vec<&str> = decoded.iter().map(String::as_str).collect();
    // The stage does not depend on the node's store.
    if method == "GET" && path == "demo/stage" {
        return Ok(encode(&node.cluster.lock().stage));
    }
    require_ready(node).await?;
    Ok(match (method, &segments[..]) {
        ("GET", _) => read(node, &segments, query)?,
        ("POST", ["rollback"]) => encode(&node.request(RollBackPrefix { request: from_str(body)? }).await?),
        ("POST", &["rollback", "keys", key]) => {
            encode(&node.request(RollBackKey { key: key.into(), request: from_str(body)? }).await?)
        }
        ("POST", &["rollouts", key]) => {
            encode(&node.request(StartRollout { key: key.into(), body: from_str(body)?, token: None }).await?)
        }
        ("DELETE", &["rollouts", key]) => {
            encode(&node.request(AbortRollout { key: key.into(), id: parameter(query, "id") }).await?)
        }
        _ => {
            perform(node, method, &segments, query).await?;
            String::new()
        }
    })
}

fn read(node: &NodeHandle, segments: &[&str], query: &str) -> Result<String, Failure> {
    let limit = parameter(query, "limit").map_or(Ok(LIMIT_DEFAULT), |text| text.parse())?;
    node.call_agent(|agent, now| {
        Ok(match segments {
            ["demo"] => encode(&DemoView::new(DemoKind::Shop, None, None)),
            ["rollouts"] => encode(&agent.rollouts(&Scope::ALL, now)),
            ["rollouts", key] => encode(&agent.rollout(&Key::new(key)?, now)?),
            ["history", "keys", key] => encode(&agent.key_history(&Key::new(key)?, limit, now)),
            ["history", "minutes"] => encode(&agent.count_changes(now)),
            ["history", "diagnosis"] => {
                encode(&agent.diagnose(&parameter(query, "service").unwrap_or_default(), now))
            }
            ["history", "changes"] => {
                let prefix = parameter(query, "prefix").unwrap_or_default();
                let before_us = parameter(query, "before_us").map(|text| text.parse()).transpose()?;
                encode(&agent.recent_changes(&prefix, before_us, limit, now))
            }
            _ => return Err(NO_SUCH_ROUTE.into()),
        })
    })?
}

async fn perform(node: &NodeHandle, method: &str, segments: &[&str], query: &str) -> Result<(), Failure> {
    match (method, segments) {
        ("POST", ["demo", id]) => {
            let action = Action::ALL.into_iter().find(|action| action.id() == *id);
            let arguments = ActionArguments {
                node: parameter(query, "node").map(|name| NodeId::new(&name)).transpose()?,
                strategy: parameter(query, "strategy").map(|name| name.parse()).transpose()?,
            };
            actions::request(action.ok_or(NO_SUCH_ROUTE)?, arguments, node).await
        }
        ("POST", ["leave"]) => leave(node).await,
        ("POST", ["members", name, "leave"]) => leave(&node.member(&NodeId::new(name)?)?).await,
        ("DELETE", ["members", name]) => Ok(node.request(Forget { node: NodeId::new(name)? }).await?),
        ("DELETE", ["keys", key]) => Ok(node.write(key, ValidatedChange::Delete).await.map(drop)?),
        _ => Err(NO_SUCH_ROUTE.into()),
    }
}

async fn leave(node: &NodeHandle) -> Result<(), Failure> {
    node.request(Leave { limit: LEAVE_TIMEOUT, is_forced: true, is_permanent: true }).await?;
    until(|| node.call_agent(|agent, _| agent.engine().is_stopped().then_some(())).transpose()).await?;
    node.cluster.lock().stop(node.index);
    Ok(())
}

fn parameter(query: &str, name: &str) -> Option<String> {
    query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).map(decode)
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

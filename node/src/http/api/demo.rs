//! The routes through which the dashboard controls a demo. Only a node that was given [`DemoControls`] has them.

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, PathParams, QueryString, problem};
use crate::http::routes::Routes;
use crate::runtime::gate::SyncRequirement;
use axum::Json;
use axum::extract::State;
use axum::http::{Method, StatusCode};
use rumormill_agent::request::Session;
use rumormill_api::Role;
use rumormill_api::demo::gossip::{ActionArguments, DemoStatus};
use rumormill_api::demo::stage::StageView;
use rumormill_api::demo::{Action, DemoKind, DemoView};
use rumormill_api::exact::Json as JsonText;
use rumormill_api::room::{Audience, Invitation};
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;
use std::collections::BTreeMap;
use std::error::Error;
use std::iter;
use std::sync::{Arc, OnceLock};
use tokio::sync::{mpsc, oneshot, watch};

/// Connects a node to the program that runs a demo. This type is internal, and can change in any version.
#[doc(hidden)]
#[derive(Debug, Clone)]
pub struct DemoControls {
    pub kind: DemoKind,
    pub view: DemoView,
    /// The URLs of all nodes of the demo.
    pub urls: BTreeMap<NodeId, String>,
    pub status: watch::Sender<DemoStatus>,
    pub requests: mpsc::Sender<DemoRequest>,
    /// The state of the shop's machines, which they share.
    pub stage: watch::Sender<StageView>,
    /// The reports of the phones, if the demo has a room.
    pub audience: watch::Sender<Option<Audience>>,
    /// Set once the demo has opened a room.
    pub invitation: Arc<OnceLock<Invitation>>,
}

impl DemoControls {
    /// Returns the access with which the demo runs its experiments on a node.
    pub fn session(node: &NodeHandle) -> impl Session + use<> {
        node.session()
    }

    /// Records the state of the machine `index` on the stage. `staged` is the value that its shop has from a rollout.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn sample(
        &self,
        index: usize,
        node: &NodeHandle,
        staged: Option<JsonText>,
    ) -> Result<(), Stopped> {
        let stage = self.stage.clone();
        node.call_agent(move |agent, now| {
            stage.send_modify(|stage| stage.sample(index, agent.engine(), staged.as_ref(), now));
        })
        .await
    }
}

/// An administrator's request for an action. This type is internal, and can change in any version.
#[doc(hidden)]
#[derive(Debug)]
pub struct DemoRequest {
    pub action: Action,
    pub arguments: ActionArguments,
    /// The node that has received the request.
    pub node: NodeHandle,
    /// Receives the outcome, whose error is shown to the user with its causes.
    pub response: oneshot::Sender<Result<(), Box<dyn Error + Send + Sync>>>,
}

pub(in crate::http) fn routes(controls: Option<DemoControls>) -> Routes {
    let Some(controls) = controls else { return Routes::new() };
    let view = Json(controls.view.clone());
    let stage = controls.stage.clone();
    let read_stage = async move || Json(stage.borrow().clone());
    let invitation = Arc::clone(&controls.invitation);
    let read_invitation = async move || Json(invitation.get().cloned());
    let act =
        async move |State(node): State<NodeHandle>,
                    PathParams(id): PathParams<String>,
                    QueryString(arguments)| { perform(&controls, &id, arguments, node).await };
    let policy = |role| RoutePolicy::new(role, ScopeRule::Refused, SyncRequirement::Nothing);
    let routes = Routes::new().get("/api/v1/demo", async move || view, policy(Role::Read));
    let routes = routes.get("/api/v1/demo/stage", read_stage, policy(Role::Read));
    // The room's token allows writes to every key.
    let routes = routes.get("/api/v1/demo/room", read_invitation, policy(Role::Admin));
    routes.route(Method::POST, "/api/v1/demo/{action}", act, policy(Role::Admin))
}

async fn perform(
    controls: &DemoControls,
    id: &str,
    arguments: ActionArguments,
    node: NodeHandle,
) -> Result<StatusCode, Failure> {
    let Some(&action) = controls.kind.actions().iter().find(|action| action.id() == id) else {
        let detail = format!("the demo has no action '{id}'; see GET /api/v1/demo");
        return Err(problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail));
    };
    let (response, outcome) = oneshot::channel();
    controls.requests.send(DemoRequest { action, arguments, node, response }).await.map_err(|_| Stopped)?;
    match outcome.await.map_err(|_| Stopped)? {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(error) => {
            Err(problem(StatusCode::CONFLICT, "demo", "The action failed", describe_with_causes(&*error)))
        }
    }
}

fn describe_with_causes(error: &dyn Error) -> String {
    let chain = iter::successors(Some(error), |&error| error.source());
    let messages: Vec<String> = chain.map(ToString::to_string).collect();
    messages.join(": ")
}

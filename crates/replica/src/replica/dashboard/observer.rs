//! The connection of one dashboard: sends the status and the members, and responds to requests for samples.

use super::peers::{Connection, SampleError};
use super::source::{Overview, Source};
use crate::http::observer::{CloseReason, QUERIES_MAX, Session, Wakeup, too_many_queries};
use crate::trust::while_valid;
use rumormill_api::PeerQuery;
use rumormill_api::exact::{Command, Json, Reply, Request, ServerMessage};
use rumormill_api::sample::{Sample, SampleRequest};
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;
use serde::Serialize;
use serde_json::value::to_raw_value;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Time limit for a member's sample. The dashboard repeats a request after 6 s.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(3);

struct Observer<'a> {
    session: &'a mut Session,
    source: Arc<dyn Source>,
    /// The connections to members that no request is using.
    idle_connections: BTreeMap<NodeId, Connection>,
    remote_samples: JoinSet<RemoteSample>,
}

struct RemoteSample {
    request: SampleRequest,
    result: Result<(Sample, Connection), SampleError>,
}

pub(super) async fn serve(source: Arc<dyn Source>, mut session: Session) {
    let credential = session.permissions.credential.clone();
    let mut observer = Observer {
        session: &mut session,
        source,
        idle_connections: BTreeMap::new(),
        remote_samples: JoinSet::new(),
    };
    let reason = match while_valid(credential.as_ref(), observer.run()).await {
        Ok(Err(reason)) => reason,
        Err(_) => CloseReason::Invalidated,
    };
    session.close(reason).await;
}

impl From<Stopped> for CloseReason {
    fn from(_: Stopped) -> Self {
        Self::NodeStops
    }
}

impl Observer<'_> {
    async fn run(&mut self) -> Result<Infallible, CloseReason> {
        self.session.send_new_token().await?;
        let Overview { status, members } = self.read_changes().await?;
        let snapshot = ServerMessage::Snapshot {
            at_us: status.at_us,
            status,
            members,
            entries: Vec::new(),
            badge: None,
        };
        self.session.send_message(&snapshot).await?;
        let source = self.source.clone();
        let mut stopped = source.stopped();
        loop {
            tokio::select! {
                wakeup = self.session.wait() => {
                    if let Wakeup::Tick = wakeup {
                        self.send_update_if_due().await?;
                    } else if let Some(text) = self.session.handle(wakeup).await? {
                        self.handle_request(&text).await?;
                    }
                }
                Some(Ok(sample)) = self.remote_samples.join_next() => self.on_remote_sample(sample).await?,
                () = &mut stopped => return Err(CloseReason::NodeStops),
            }
        }
    }

    async fn read_changes(&mut self) -> Result<Overview, Stopped> {
        let mut overview = self.source.overview().await?;
        self.session.retain_changed_members(&mut overview.members);
        Ok(overview)
    }

    async fn send_update_if_due(&mut self) -> Result<(), CloseReason> {
        if self.session.begin_update(false) {
            let Overview { status, members } = self.read_changes().await?;
            let update = ServerMessage::Update {
                at_us: status.at_us,
                status,
                members,
                entries: Vec::new(),
                gone: Vec::new(),
            };
            self.session.send_message(&update).await?;
        }
        self.session.send_failover_tokens().await
    }

    async fn handle_request(&mut self, text: &str) -> Result<(), CloseReason> {
        if let Ok(request) = serde_json::from_str(text) {
            return self.sample(request).await;
        }
        let request: Request = match serde_json::from_str(text) {
            Ok(request) => request,
            Err(error) => return self.session.reject_malformed_request(text, &error).await,
        };
        let reply = match request.command {
            // This list shows the dashboard which members have been removed.
            Command::Query { at, query: PeerQuery::Members } if at == *self.source.id() => {
                shown(&self.source.overview().await?)
            }
            _ => Reply::Refused("this node has no store, and its dashboard is read-only".to_owned()),
        };
        self.reply(request.id, reply).await
    }

    async fn sample(&mut self, request: SampleRequest) -> Result<(), CloseReason> {
        if request.member == *self.source.id() {
            let sample = self.source.sample(request.after.unwrap_or_default()).await?;
            return self.reply(request.id, shown(&sample)).await;
        }
        if self.remote_samples.len() >= QUERIES_MAX {
            return self.reply(request.id, too_many_queries()).await;
        }
        let idle = self.idle_connections.remove(&request.member);
        let source = self.source.clone();
        self.remote_samples.spawn(async move {
            let result = timeout(SAMPLE_TIMEOUT, sample_member(&*source, idle, &request)).await;
            let result = result
                .unwrap_or_else(|_| Err(format!("no response within {} s", SAMPLE_TIMEOUT.as_secs()).into()));
            RemoteSample { request, result }
        });
        Ok(())
    }

    async fn on_remote_sample(
        &mut self,
        RemoteSample { request, result }: RemoteSample,
    ) -> Result<(), CloseReason> {
        let reply = match result {
            Ok((sample, connection)) => {
                if self.idle_connections.len() < QUERIES_MAX {
                    self.idle_connections.insert(request.member, connection);
                }
                shown(&sample)
            }
            Err(error) => Reply::Refused(format!("failed to read {}: {error}", request.member)),
        };
        self.reply(request.id, reply).await
    }

    async fn reply(&mut self, id: u64, reply: Reply) -> Result<(), CloseReason> {
        self.session.send_message(&ServerMessage::Answer { id, reply }).await
    }
}

async fn sample_member(
    source: &dyn Source,
    idle: Option<Connection>,
    request: &SampleRequest,
) -> Result<(Sample, Connection), SampleError> {
    // The member may have closed an idle connection, or have restarted.
    if let Some(mut connection) = idle
        && let Ok(sample) = connection.sample(request).await
    {
        return Ok((sample, connection));
    }
    let mut connection = Connection::open(source, &request.member).await?;
    Ok((connection.sample(request).await?, connection))
}

fn shown(value: &impl Serialize) -> Reply {
    Reply::Shown(Json(to_raw_value(value).expect("API types always encode")))
}

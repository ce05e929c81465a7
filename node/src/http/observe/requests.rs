//! Validates and executes the requests of an observer.

use super::close_reason::CloseReason;
use super::observer::Observer;
use crate::handle::NodeHandle;
use crate::http::api::keys::entry_of_kind;
use crate::http::api::peers;
use crate::http::auth::authorization::AffectedKeys;
use crate::http::policy::AllowedClients;
use crate::read::ScopedReader;
use crate::write::Condition;
use rumormill_agent::observe::validate_write;
use rumormill_api::exact::{Command, Reply, Request, ServerMessage};
use rumormill_api::sample::SampleRequest;
use rumormill_api::{ArrivalRequest, Role};
use std::time::Duration;
use tokio_tungstenite::tungstenite::Message;
use tracing::debug;

/// Maximum number of concurrent queries from one observer to other members.
const QUERIES_MAX: usize = 64;

impl Observer {
    pub(super) async fn handle_message(
        &mut self,
        message: Option<Result<Message, tokio_tungstenite::tungstenite::Error>>,
    ) -> Result<(), CloseReason> {
        match message {
            Some(Ok(Message::Text(text))) => match serde_json::from_str::<Request>(&text) {
                Ok(Request { id, command, ttl_ms, deadline_us, .. }) => {
                    let role = self.permissions.role.unwrap_or(Role::Metrics);
                    let reply = match command {
                        _ if let Err(refusal) = self.permissions.check_command(&command) => {
                            Reply::Refused(refusal.detail())
                        }
                        _ if is_past_deadline(&self.node, deadline_us).await => {
                            Reply::Refused("the request arrived after its deadline".to_owned())
                        }
                        _ if ttl_ms.is_some() && !matches!(command, Command::Set { .. }) => {
                            Reply::Refused("only `set` takes `ttl_ms`".to_owned())
                        }
                        Command::Query { .. } | Command::Configure { .. }
                            if self.queries.len() >= QUERIES_MAX =>
                        {
                            too_many_queries()
                        }
                        Command::Query { at, query } => {
                            let reader = self.reader.clone();
                            self.queries.spawn(id, &at, |turn| {
                                peers::query_member(reader, at.clone(), query, role, turn)
                            });
                            return Ok(());
                        }
                        Command::Configure { at, changes } => {
                            let reader = self.reader.clone();
                            self.queries.spawn(id, &at, |_| {
                                peers::configure_member(reader, at.clone(), changes, role)
                            });
                            return Ok(());
                        }
                        command => {
                            execute_write(
                                &self.node,
                                &self.reader,
                                command,
                                ttl_ms.map(Duration::from_millis),
                            )
                            .await
                        }
                    };
                    // An observer that has the response to a write also knows the write's identity.
                    self.send_facts().await?;
                    self.send_message(&ServerMessage::Answer { id, reply }).await
                }
                Err(_) if let Ok(request) = serde_json::from_str(&text) => {
                    self.query_write_arrival(request).await
                }
                Err(_) if let Ok(request) = serde_json::from_str(&text) => self.sample_member(request).await,
                Err(error) => self.reject_malformed_request(&text, &error).await,
            },
            Some(Ok(Message::Binary(_)) | Err(tokio_tungstenite::tungstenite::Error::Capacity(_))) => {
                Err(CloseReason::BadRequest)
            }
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => Ok(()),
            Some(Ok(Message::Close(_)) | Err(_)) | None => Err(CloseReason::Gone),
        }
    }

    async fn query_write_arrival(&mut self, request: ArrivalRequest) -> Result<(), CloseReason> {
        let id = request.id;
        if self.queries.len() >= QUERIES_MAX {
            return self.send_message(&ServerMessage::Answer { id, reply: too_many_queries() }).await;
        }
        let at = request.at.clone();
        let reader = self.reader.clone();
        let cache = self.member_cache.clone();
        self.queries.spawn(id, &at, |_| peers::query_write_arrival(reader, cache, request));
        Ok(())
    }

    async fn sample_member(&mut self, request: SampleRequest) -> Result<(), CloseReason> {
        let id = request.id;
        let reach = request.key.as_deref().map_or(AffectedKeys::Filtered, AffectedKeys::Key);
        if let Err(refusal) = self.permissions.check(AllowedClients::Role(Role::Read), reach) {
            return self
                .send_message(&ServerMessage::Answer { id, reply: Reply::Refused(refusal.detail()) })
                .await;
        }
        if self.queries.len() >= QUERIES_MAX {
            return self.send_message(&ServerMessage::Answer { id, reply: too_many_queries() }).await;
        }
        let member = request.member.clone();
        let reader = self.reader.clone();
        let cache = self.member_cache.clone();
        self.queries.spawn(id, &member, |_| peers::sample_member(reader, cache, request));
        Ok(())
    }

    /// Replies with an error to a malformed request that has an ID, and otherwise closes the connection.
    async fn reject_malformed_request(
        &mut self,
        text: &str,
        error: &serde_json::Error,
    ) -> Result<(), CloseReason> {
        debug!(%error, "an observer sent an invalid request");
        let id = serde_json::from_str::<serde_json::Value>(text).ok().and_then(|value| value["id"].as_u64());
        match id {
            Some(id) => {
                let reply = Reply::Refused(format!("not a request: {error}"));
                self.send_message(&ServerMessage::Answer { id, reply }).await
            }
            None => Err(CloseReason::BadRequest),
        }
    }
}

fn too_many_queries() -> Reply {
    Reply::Refused(format!("{QUERIES_MAX} queries to other members are already in progress; retry later"))
}

/// Returns `true` if the deadline has passed on the clock that the node reports to observers.
async fn is_past_deadline(node: &NodeHandle, deadline_us: Option<u64>) -> bool {
    let Some(deadline_us) = deadline_us else { return false };
    let now = node.call_agent(|agent, now| agent.engine().state().unix(now)).await;
    now.is_ok_and(|now| now.as_micros() > deadline_us)
}

/// Executes an observer's write command.
async fn execute_write(
    node: &NodeHandle,
    reader: &ScopedReader,
    command: Command,
    ttl: Option<Duration>,
) -> Reply {
    let key = command.key();
    let kind = command.kind();
    let written =
        async { node.change_client_key(key, validate_write(&command, ttl)?, Condition::Always).await };
    let changed = match written.await {
        Ok((changed, _)) => changed,
        Err(why) => return Reply::Refused(why.to_string()),
    };
    let entry = match kind {
        Some(kind) => entry_of_kind(reader, key, kind).await.ok(),
        None => None,
    };
    entry.map_or(Reply::Gone { changed }, Reply::Done)
}

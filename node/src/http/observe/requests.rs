//! Validates and executes the requests of an observer.

use super::observer::Observer;
use crate::handle::NodeHandle;
use crate::http::api::keys::entry_of_kind;
use crate::http::api::peers;
use crate::read::ScopedReader;
use crate::write::Condition;
use rumormill_agent::observe::validate_write;
use rumormill_api::exact::{Command, Reply, Request, ServerMessage};
use rumormill_api::sample::SampleRequest;
use rumormill_api::{ArrivalRequest, Role};
use rumormill_replica::http::auth::authorization::{AffectedKeys, AllowedClients};
use rumormill_replica::http::observer::{CloseReason, QUERIES_MAX, too_many_queries};
use std::time::Duration;

impl Observer<'_> {
    pub(super) async fn handle_request(&mut self, text: &str) -> Result<(), CloseReason> {
        match serde_json::from_str::<Request>(text) {
            Ok(Request { id, command, ttl_ms, deadline_us, .. }) => {
                let role = self.session.permissions.role.unwrap_or(Role::Metrics);
                let reply = match command {
                    _ if let Err(refusal) = self.session.permissions.check_command(&command) => {
                        Reply::Refused(refusal.detail)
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
                        self.queries
                            .spawn(id, &at, |_| peers::configure_member(reader, at.clone(), changes, role));
                        return Ok(());
                    }
                    command => {
                        execute_write(&self.node, &self.reader, command, ttl_ms.map(Duration::from_millis))
                            .await
                    }
                };
                // An observer that has the response to a write also knows the write's identity.
                self.send_facts().await?;
                self.session.send_message(&ServerMessage::Answer { id, reply }).await
            }
            Err(_) if let Ok(request) = serde_json::from_str(text) => self.query_write_arrival(request).await,
            Err(_) if let Ok(request) = serde_json::from_str(text) => self.sample_member(request).await,
            Err(error) => self.session.reject_malformed_request(text, &error).await,
        }
    }

    async fn query_write_arrival(&mut self, request: ArrivalRequest) -> Result<(), CloseReason> {
        let id = request.id;
        if self.queries.len() >= QUERIES_MAX {
            return self.session.send_message(&ServerMessage::Answer { id, reply: too_many_queries() }).await;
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
        if let Err(refusal) = self.session.permissions.check(AllowedClients::Role(Role::Read), reach) {
            return self
                .session
                .send_message(&ServerMessage::Answer { id, reply: Reply::Refused(refusal.detail) })
                .await;
        }
        if self.queries.len() >= QUERIES_MAX {
            return self.session.send_message(&ServerMessage::Answer { id, reply: too_many_queries() }).await;
        }
        let member = request.member.clone();
        let reader = self.reader.clone();
        let cache = self.member_cache.clone();
        self.queries.spawn(id, &member, |_| peers::sample_member(reader, cache, request));
        Ok(())
    }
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

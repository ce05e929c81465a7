//! Writes one key, or many.

use super::session::{Request, Session, call, require_ready, save};
use crate::Agent;
use crate::keys::convert::{self, Entry, to_entry_view};
use crate::keys::write::{ChangeError, Condition, ValidatedChange, depends_on_stored_data, parse_client_key};
use rumormill_core::store::Key;

/// Number of writes of a batch after which the agent can do other work.
const WRITES_PER_CALL: usize = 100;

/// Applies a change to a key if the condition is met on this node. It does not wait for the disk, so that several writes can share
/// one [`save`](super::save).
#[derive(Debug, Clone)]
pub struct WriteKey {
    pub key: String,
    pub change: ValidatedChange,
    pub condition: Condition,
}

impl Request for WriteKey {
    /// Whether the store has changed, and the entry after the write.
    type Response = (bool, Option<Entry>);
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<(bool, Option<Entry>), ChangeError> {
        self.apply(&session, session.is_durable()).await
    }
}

impl WriteKey {
    /// Applies the change. If it `must_be_saved`, a failing disk accepts only removals, which may be what frees it.
    pub(super) async fn apply(
        self,
        session: &impl Session,
        must_be_saved: bool,
    ) -> Result<(bool, Option<Entry>), ChangeError> {
        let Self { key, change, condition } = self;
        let key = parse_client_key(&key)?;
        if depends_on_stored_data(&change, &condition) {
            require_ready(session).await?;
        }
        let token = session.token_name();
        call(session, move |agent, now| {
            check_write(agent, &key, &change, &condition, must_be_saved)?;
            let kind = change.result_kind();
            let changed = agent.apply_change(&key, change, token, now)?;
            let entry = kind.and_then(|kind| convert::entry_of_kind(&agent.engine, &key, kind));
            Ok((changed, entry))
        })
        .await?
    }
}

/// Applies independent writes, and waits for the disk once if the session is durable. The node must be ready.
#[derive(Debug, Clone)]
pub struct WriteKeys(pub Vec<WriteKey>);

impl Request for WriteKeys {
    /// The result of each write.
    type Response = Vec<Result<(), ChangeError>>;
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<Self::Response, ChangeError> {
        require_ready(&session).await?;
        let must_be_saved = session.is_durable();
        let mut results = Vec::new();
        let mut writes = self.0.into_iter().peekable();
        while writes.peek().is_some() {
            let part: Vec<WriteKey> = writes.by_ref().take(WRITES_PER_CALL).collect();
            let token = session.token_name();
            let applied = call(&session, move |agent, now| {
                let apply = |WriteKey { key, change, condition }| {
                    let key = parse_client_key(&key)?;
                    check_write(agent, &key, &change, &condition, must_be_saved)?;
                    agent.apply_change(&key, change, token.clone(), now).map(drop)
                };
                part.into_iter().map(apply).collect::<Vec<_>>()
            });
            results.extend(applied.await?);
        }
        if results.iter().any(Result::is_ok) {
            save(&session).await?;
        }
        Ok(results)
    }
}

fn check_write(
    agent: &Agent,
    key: &Key,
    change: &ValidatedChange,
    condition: &Condition,
    must_be_saved: bool,
) -> Result<(), ChangeError> {
    agent.require_member()?;
    if must_be_saved && !change.is_removal() {
        agent.require_working_disk()?;
    }
    if *condition != Condition::Always {
        let current = convert::entry(&agent.engine, key);
        if !condition.is_satisfied_by(current.as_ref()) {
            let current = current.map(to_entry_view).map(Box::new);
            return Err(ChangeError::PreconditionFailed { key: key.clone(), current });
        }
    }
    Ok(())
}

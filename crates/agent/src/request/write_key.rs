//! Writes a key.

use super::session::{Request, Session, call, require_ready};
use crate::keys::convert::{self, Entry, to_entry_view};
use crate::keys::write::{ChangeError, Condition, ValidatedChange, depends_on_stored_data, parse_client_key};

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
            agent.require_member()?;
            if must_be_saved && !change.is_removal() {
                agent.require_working_disk()?;
            }
            if condition != Condition::Always {
                let current = convert::entry(&agent.engine, &key);
                if !condition.is_satisfied_by(current.as_ref()) {
                    let current = current.map(to_entry_view).map(Box::new);
                    return Err(ChangeError::PreconditionFailed { key, current });
                }
            }
            let kind = change.result_kind();
            let changed = agent.apply_change(&key, change, token, now)?;
            let entry = kind.and_then(|kind| convert::entry_of_kind(&agent.engine, &key, kind));
            Ok((changed, entry))
        })
        .await?
    }
}

//! Writes a key.

use super::session::{Request, Session, call, require_ready, require_seed_contact};
use crate::convert::{self, Entry, to_entry_view};
use crate::write::{ChangeError, Condition, ValidatedChange, depends_on_stored_data, parse_client_key};

/// Applies a change to a key if the condition is met on this node.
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
        let Self { key, change, condition } = self;
        let key = parse_client_key(&key)?;
        require_seed_contact(&session).await?;
        if depends_on_stored_data(&change, &condition) {
            require_ready(&session).await?;
        }
        let token = session.token_name();
        call(&session, move |agent, now| {
            agent.require_member()?;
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

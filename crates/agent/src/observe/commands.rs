//! Converts the commands of observers to changes.

use crate::keys::write::{ChangeError, ValidatedChange, to_store_value};
use rumormill_api::exact::Command;
use std::time::Duration;

/// Returns the change that a write command describes. The caller handles queries and settings.
///
/// # Errors
/// Fails if the value or the TTL is invalid.
pub fn validate_write(command: &Command, ttl: Option<Duration>) -> Result<ValidatedChange, ChangeError> {
    Ok(match command {
        Command::Set { value, .. } => ValidatedChange::set(to_store_value(value)?, ttl)?,
        Command::Put { value, .. } => ValidatedChange::Put(to_store_value(value)?),
        Command::Add { element, .. } => ValidatedChange::Add(to_store_value(element)?),
        Command::Remove { element, .. } => ValidatedChange::Remove(to_store_value(element)?),
        Command::Delete { .. } => ValidatedChange::Delete,
        Command::Increment { by, .. } => ValidatedChange::Increment(*by),
        Command::Query { .. } | Command::Configure { .. } => {
            unreachable!("the caller handles these commands")
        }
    })
}

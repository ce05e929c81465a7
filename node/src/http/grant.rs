//! Who may do what: the role that each request takes, and the one that whoever asks has. How somebody proves who he is,
//! `door` knows. Of the API, reading takes the role for it, and a change that is not named here the highest; everything beside
//! the API that is not named only shows the page.

use super::problem::{Failure, problem};
use crate::address::GOSSIP_PATH;
use crate::address::OBSERVE_PATH;
use crate::trust::Bond;
use axum::http::{Method, StatusCode};
use rumormill_api::Role;
use rumormill_api::exact::Command;
use std::fmt;

/// What a request takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// Nothing: probes, and the page's files.
    Nothing,
    /// This role.
    Role(Role),
    /// The cluster's key.
    Key,
    /// The key, or the role of a writer: from a page that takes part, which may speak for itself only.
    Member,
}

/// What a request takes, by its method and path.
pub(super) fn need(method: &Method, path: &str) -> Need {
    let reads = [Method::GET, Method::HEAD].contains(method);
    let Some(route) = path.strip_prefix("/api/v1/") else {
        return match path {
            "/metrics" => Need::Role(Role::Metrics),
            OBSERVE_PATH => Need::Role(Role::Read),
            GOSSIP_PATH => Need::Member,
            _ => Need::Nothing,
        };
    };
    match route.split('/').next().unwrap_or_default() {
        // A code lets somebody in for longer than a token that asks for it may be good.
        "codes" => Need::Key,
        // It is the same everywhere, and no secret.
        "openapi.json" if reads => Need::Nothing,
        _ if reads => Need::Role(Role::Read),
        "keys" | "counters" | "sets" | "services" => Need::Role(Role::Write),
        _ => Need::Role(Role::Admin),
    }
}

/// What a command of an observer takes.
pub(super) fn needed_by(command: &Command) -> Role {
    match command {
        Command::Query { .. } => Role::Read,
        Command::Set { .. }
        | Command::Put { .. }
        | Command::Add { .. }
        | Command::Remove { .. }
        | Command::Delete { .. }
        | Command::Increment { .. } => Role::Write,
        Command::Configure { .. } => Role::Admin,
    }
}

/// What whoever asks may do, and for how long.
#[derive(Clone)]
pub(crate) struct Grant {
    /// None where nobody has proved anything.
    pub(super) role: Option<Role>,
    /// What it depends on; nothing where there is no key.
    pub(super) bond: Option<Bond>,
    /// Is it by the key itself?
    pub(super) has_key: bool,
    /// The token that it is by.
    pub(super) token: Option<String>,
    /// Does it take the place of the code that was used up for this?
    pub(super) is_new: bool,
}

impl fmt::Debug for Grant {
    /// Without the token, which opens the node for whoever reads it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Grant({:?})", self.role)
    }
}

impl Grant {
    /// All there is, where nobody has to prove anything.
    pub(super) const ALL: Self =
        Self { role: Some(Role::Admin), bond: None, has_key: true, token: None, is_new: false };

    /// Nothing but what everybody may do.
    pub(super) const NOTHING: Self =
        Self { role: None, bond: None, has_key: false, token: None, is_new: false };

    /// May it be?
    pub(super) fn check(&self, need: Need) -> Result<(), Failure> {
        let needed = match need {
            Need::Nothing => return Ok(()),
            Need::Key | Need::Member if self.has_key => return Ok(()),
            Need::Key => {
                let detail = "this takes the cluster's key: name its file with --key-file";
                return Err(problem(StatusCode::FORBIDDEN, "no-key", "Not without the key", detail));
            }
            Need::Member => Role::Write,
            Need::Role(needed) => needed,
        };
        let Some(role) = self.role else {
            let detail = "this cluster has a key. Commands find it by --key-file; `rumormill dashboard` opens the page; programs \
                          send a token, which `rumormill token` makes, as `Authorization: Bearer`";
            return Err(problem(StatusCode::UNAUTHORIZED, "no-token", "Who asks?", detail));
        };
        if role >= needed {
            return Ok(());
        }
        Err(problem(StatusCode::FORBIDDEN, "role", "Not with this role", too_little(role, needed)))
    }
}

/// Why a role does not do.
pub(super) fn too_little(role: Role, needed: Role) -> String {
    format!(
        "this takes the role '{needed}', and the token is for '{role}'; make another one with `rumormill token`"
    )
}

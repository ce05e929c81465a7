//! Revokes an access token. A revocation is a reserved key in the store, so it is replicated like any other write.

use super::fleet::abort;
use super::session::{Request, Session, call, save_regardless};
use crate::keys::reserved::Family;
use crate::keys::write::{Change, ChangeError};
use rumormill_api::access::{TOKEN_LIFETIME_MAX, TokenId};
use rumormill_api::rollouts::RevokedRollouts;
use rumormill_rollout::{self as rollout, Starter};

/// Revokes a token, and aborts the rollouts that it has started.
#[derive(Debug, Clone)]
pub struct Revoke {
    pub token: TokenId,
    /// Whether the request waits for another node to confirm the aborts.
    pub confirms_aborts: bool,
}

impl Request for Revoke {
    type Response = RevokedRollouts;
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<RevokedRollouts, ChangeError> {
        let Self { token, confirms_aborts } = self;
        let key = Family::Revocation.key(&token);
        let change = Change::Set { value: true.into(), ttl: Some(TOKEN_LIFETIME_MAX) }.try_into()?;
        let starter = Starter::Token(token.to_string());
        let author = session.token_name();
        // One call revokes and aborts. Otherwise the protocol could close a rollout before this call has listed it.
        let revoked = call(&session, move |agent, now| {
            let running = rollout::running(agent.engine.state(), "");
            let (started, mut others): (Vec<_>, _) =
                running.into_iter().partition(|status| status.plan.options.starter == starter);
            others.retain(|status| status.plan.options.starter == Starter::Unknown);
            agent.apply_change(&key, change, author, now)?;

            let mut report = RevokedRollouts::default();
            report.aborted.rollouts = abort::abort_revoked(&started, agent, now)?;
            report.unattributed = abort::describe(&others, agent, now);
            Ok::<_, ChangeError>(report)
        });
        let mut report = revoked.await??;
        if confirms_aborts {
            report.aborted = abort::confirm_aborts(report.aborted.rollouts, &session).await?;
        }
        // Otherwise the token could become valid again after a power failure.
        save_regardless(&session).await?;
        Ok(report)
    }
}

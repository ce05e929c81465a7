//! The guard's comparison of [identities](rumormill_core::identity). Offers carry them, so that the rules for epochs can take precedence.

use super::guard::EpochGuard;
use super::message::Offer;
use crate::LOG_TARGET;
use crate::cluster::identity::{LatestRefusal, REFUSAL_REASON, Refusal};
use rumormill_core::identity::{Intent, Relation};
use rumormill_core::wire::CloseReason;
use rumormill_core::{CloseCode, Duration, Engine, Instant, LinkId, Store};
use tracing::warn;

/// Time without a further attempt after which a refusal is no longer reported. A seed is redialled at least every 30 s.
const REFUSAL_TTL: Duration = Duration::from_secs(120);

impl EpochGuard {
    /// Returns the latest refusal, unless its cause has ended.
    pub(crate) fn refusal(&self, now: Instant) -> Option<&Refusal> {
        let latest = self.latest_refusal.as_ref()?;
        let has_ended = now >= latest.at + REFUSAL_TTL || latest.identity.overlaps(self.identity.get());
        (!has_ended).then_some(&latest.refusal)
    }

    /// Returns `true` if the sender of `offer` is compatible with this node, and `false` while that is undecided.
    ///
    /// # Errors
    /// Fails if it belongs to another cluster.
    pub(super) fn accepts(
        &mut self,
        id: LinkId,
        offer: &Offer,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        let intent = self.intent(id, engine);
        let comparison = self.links.comparison(id);
        let (Some(theirs), Some(comparison)) = (&offer.introduction, comparison) else { return Ok(true) };
        match self.identity.judge((id, intent), comparison, (&offer.node, theirs), engine, now) {
            Relation::Compatible => return Ok(true),
            Relation::Undecided => return Ok(false),
            Relation::Foreign => {}
        }
        // The peer needs this node's verdict to report the refusal too.
        self.send_offer_if_changed(id, engine, now);
        let refusal = Refusal { peer: offer.node.clone(), address: theirs.address.clone() };
        if self.refusal(now).is_none() {
            warn!(target: LOG_TARGET, node = %engine.id(), "refused a peer: {refusal}");
        }
        if let Some(join) = self.deliberate_join.as_mut().filter(|join| join.has_dialled(id, engine)) {
            join.refusal = Some(refusal.clone());
        }
        self.latest_refusal = Some(LatestRefusal { refusal, identity: theirs.identity.clone(), at: now });
        Err(CloseReason::new(CloseCode::Cluster, REFUSAL_REASON))
    }

    /// Like [`accepts`](Self::accepts), for the offer of a later epoch that admits this node's data.
    pub(super) fn accepts_later_epoch(
        &mut self,
        id: LinkId,
        offer: &Offer,
        engine: &mut Engine<Store>,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        // A newcomer may have joined the cluster that the peer's has replaced. Only the data that is on its way can show that.
        if self.identity.is_newcomer() && !self.links.table[&id].agrees_with(self.identity.get()) {
            if self.links.has_open_comparison() {
                return Ok(false);
            }
            self.identity.revoke_adoption();
        }
        self.accepts(id, offer, engine, now)
    }

    /// Combines this node's identity with that of an accepted peer.
    pub(super) fn adopt_identity(
        &mut self,
        id: LinkId,
        offer: &Offer,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        if let (Some(theirs), Some(comparison)) = (&offer.introduction, self.links.comparison(id)) {
            self.identity.adopt(comparison, (&offer.node, theirs), engine, now);
            // The operator's request must not apply to a further cluster that appears at the address.
            if let Some(join) = self.deliberate_join.as_mut().filter(|join| join.has_dialled(id, engine))
                && theirs.identity.is_established()
            {
                join.intent = Intent::None;
            }
        }
    }

    /// Sends a changed identity to all peers, and pauses or opens their links accordingly.
    pub(crate) fn announce_identity(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.identity.refresh(engine);
        for id in self.links.ids() {
            // The offer must precede the frames that have waited.
            self.send_offer_if_changed(id, engine, now);
            self.update_stage(id, now);
        }
    }

    fn send_offer_if_changed(&mut self, id: LinkId, engine: &Engine<Store>, now: Instant) {
        let has_changed =
            self.links.comparison(id).is_some_and(|comparison| self.identity.has_unsent_change(comparison));
        if has_changed && !self.links.is_transferring(id) {
            self.send_offer(id, false, engine, now);
        }
    }
}

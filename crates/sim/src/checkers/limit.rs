//! Checks that no node exceeds its rate limit. Messages are counted from the trace, independently of the rate
//! limiter's implementation.

use super::{CheckContext, Checker, Property};
use crate::scenario::Act;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Cause, Duration, Instant, LimiterConfig, MessageKind, NodeId, Status};
use std::collections::{BTreeMap, BTreeSet};

/// Returns `true` if a message consumes a rate-limiter token. Handshakes and the member records that
/// accompany them, probe responses, receipts, prunes and status requests are exempt.
fn is_rate_limited(kind: MessageKind, cause: Cause) -> bool {
    !matches!(cause, Cause::Greeting | Cause::Receipt)
        && matches!(
            kind,
            MessageKind::Summary
                | MessageKind::Digest
                | MessageKind::Delta
                | MessageKind::Rumor
                | MessageKind::Members
                | MessageKind::Announce
                | MessageKind::Graft
        )
}

/// The rate-limited messages that one node has sent, as counted from the trace.
#[derive(Debug, Clone, Copy, Default)]
struct RateLimitUsage {
    /// How much of its rate limit the node has used. For a token bucket, this is the tokens in use after the
    /// last send, in millionths of a token. For a fixed window, it is the number of messages in the current
    /// window.
    used_allowance: u64,
    last_sent_at: Instant,
    window_index: u64,
    total_messages: u64,
    /// The number of messages to outbound-only peers that have not been counted yet.
    uncounted_outbound_only_messages: usize,
    /// Whether the node is leaving the cluster. A leaving node is exempt from the rate limit.
    is_node_leaving: bool,
}

/// Checks the messages of every node against one rate limit.
#[derive(Debug)]
pub struct Limit {
    limiter: LimiterConfig,
    /// For each node, the time at which its first rate-limit window began.
    limiter_started_at: BTreeMap<NodeId, Instant>,
    usage_by_node: BTreeMap<NodeId, RateLimitUsage>,
    peak_messages_per_window: u64,
    paused_nodes: BTreeSet<NodeId>,
    /// The processing delay of each slow node. When a delay changes, inputs that are already queued keep the
    /// old delay, and `queued_inputs_handled_by` is the time by which all of those have been handled.
    input_delay_by_node: BTreeMap<NodeId, Duration>,
    queued_inputs_handled_by: Instant,
    /// Whether any node's clock has been given an offset or a drift.
    has_clock_skew: bool,
    /// The outbound-only nodes. One token pays for a message to each of them.
    outbound_only_nodes: BTreeSet<NodeId>,
    /// For each node, the peers that it knows to be leaving. Its responses to them need no token.
    leaving_peers_by_node: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl Limit {
    /// Creates a checker for the given rate limit, with no messages counted.
    pub fn new(limiter: LimiterConfig) -> Self {
        Self {
            limiter,
            limiter_started_at: BTreeMap::new(),
            usage_by_node: BTreeMap::new(),
            peak_messages_per_window: 0,
            paused_nodes: BTreeSet::new(),
            input_delay_by_node: BTreeMap::new(),
            queued_inputs_handled_by: Instant::ZERO,
            has_clock_skew: false,
            outbound_only_nodes: BTreeSet::new(),
            leaving_peers_by_node: BTreeMap::new(),
        }
    }

    /// Returns the number of tokens that a node can have taken before the messages that they pay for: one for rumors
    /// and one for repairs, and one for the messages that this checker has not counted yet.
    fn prepaid_tokens_max(&self) -> u64 {
        if self.outbound_only_nodes.is_empty() { 0 } else { 3 }
    }

    /// Switches to another rate limit at `now`. If the limit differs from the current one, every node starts
    /// again with all its tokens.
    pub fn change(&mut self, limiter: LimiterConfig, now: Instant) {
        if limiter != self.limiter {
            self.limiter = limiter;
            for (node, sent) in &mut self.usage_by_node {
                *sent = RateLimitUsage {
                    total_messages: sent.total_messages,
                    is_node_leaving: sent.is_node_leaving,
                    ..RateLimitUsage::default()
                };
                self.limiter_started_at.insert(node.clone(), now);
            }
        }
    }

    /// Returns the highest message count of any node: per window for a window limiter, and in total
    /// otherwise.
    pub fn most(&self) -> u64 {
        match self.limiter {
            LimiterConfig::Window { .. } => self.peak_messages_per_window,
            _ => self.usage_by_node.values().map(|sent| sent.total_messages).max().unwrap_or(0),
        }
    }

    /// Processes a trace record. Returns an error if a node exceeded the limit or the trace has a gap.
    pub fn count(&mut self, record: &TraceRecord) -> Result<(), String> {
        match (&record.node, &record.event) {
            (_, TraceEvent::Skipped(count)) => Err(format!("the trace has a gap of {count} records")),
            (Some(node), TraceEvent::Started { .. } | TraceEvent::Recovered { .. }) => {
                let sent = self.usage_by_node.entry(node.clone()).or_default();
                *sent = RateLimitUsage { total_messages: sent.total_messages, ..RateLimitUsage::default() };
                self.limiter_started_at.insert(node.clone(), record.at);
                self.leaving_peers_by_node.remove(node);
                Ok(())
            }
            (Some(node), TraceEvent::Node(Event::Member { id, status, .. })) if id == node => {
                self.usage_by_node.entry(node.clone()).or_default().is_node_leaving = !status.is_active();
                Ok(())
            }
            (Some(node), TraceEvent::Node(Event::Member { id, status, .. })) => {
                let leaving_peers = self.leaving_peers_by_node.entry(node.clone()).or_default();
                if *status == Status::Leaving {
                    leaving_peers.insert(id.clone());
                } else {
                    leaving_peers.remove(id);
                }
                Ok(())
            }
            (Some(node), TraceEvent::Node(Event::Sent { to, kind, cause, .. }))
                if is_rate_limited(*kind, *cause)
                    && !self.is_response_to_leaving_peer(node, to.as_ref(), *kind) =>
            {
                if to.as_ref().is_some_and(|to| self.outbound_only_nodes.contains(to)) {
                    let sent = self.usage_by_node.entry(node.clone()).or_default();
                    sent.uncounted_outbound_only_messages =
                        (sent.uncounted_outbound_only_messages + 1) % self.outbound_only_nodes.len();
                    if sent.uncounted_outbound_only_messages > 0 {
                        return Ok(());
                    }
                }
                self.charge_sent_message(node, record.at)
            }
            (Some(node), TraceEvent::Paused) => {
                self.paused_nodes.insert(node.clone());
                Ok(())
            }
            (Some(node), TraceEvent::Resumed | TraceEvent::Crashed) => {
                self.paused_nodes.remove(node);
                Ok(())
            }
            (Some(node), TraceEvent::Slowed { delay_us }) => {
                let before = self.input_delay_by_node.insert(node.clone(), *delay_us).unwrap_or_default();
                self.queued_inputs_handled_by = self.queued_inputs_handled_by.max(record.at + before);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn is_response_to_leaving_peer(&self, node: &NodeId, to: Option<&NodeId>, kind: MessageKind) -> bool {
        let Some(to) = to else { return false };
        let is_broadcast = matches!(kind, MessageKind::Rumor | MessageKind::Announce);
        !is_broadcast && self.leaving_peers_by_node.get(node).is_some_and(|peers| peers.contains(to))
    }

    /// Returns `true` if some node is paused or slow, and would therefore apply a settings change later than
    /// `now`.
    fn has_paused_or_slow_node(&self, now: Instant) -> bool {
        let is_slow = self.input_delay_by_node.values().any(|delay| *delay > Duration::ZERO);
        !self.paused_nodes.is_empty() || is_slow || now < self.queued_inputs_handled_by
    }

    fn charge_sent_message(&mut self, node: &NodeId, at: Instant) -> Result<(), String> {
        let prepaid = self.prepaid_tokens_max();
        let since = self.limiter_started_at.get(node).copied().unwrap_or(Instant::ZERO);
        let sent = self.usage_by_node.entry(node.clone()).or_default();
        if sent.is_node_leaving {
            return Ok(());
        }
        sent.total_messages += 1;
        match self.limiter {
            LimiterConfig::Unlimited => Ok(()),
            LimiterConfig::Bucket { capacity, refill_per_s, .. } => {
                let flowed = at.since(sent.last_sent_at).as_micros().saturating_mul(refill_per_s.into());
                sent.used_allowance = sent.used_allowance.saturating_sub(flowed) + 1_000_000;
                sent.last_sent_at = at;
                let over = sent.used_allowance > (u64::from(capacity) + prepaid) * 1_000_000;
                let used_allowance = sent.used_allowance.div_ceil(1_000_000);
                if over {
                    Err(format!("{node} used {used_allowance} tokens from a bucket of {capacity}"))
                } else {
                    Ok(())
                }
            }
            LimiterConfig::Window { tokens, period_us, .. } => {
                let window = at.since(since).as_micros() / period_us.as_micros().max(1);
                if window != sent.window_index {
                    sent.window_index = window;
                    sent.used_allowance = 0;
                }
                sent.used_allowance += 1;
                self.peak_messages_per_window = self.peak_messages_per_window.max(sent.used_allowance);
                let over = sent.used_allowance > u64::from(tokens) + prepaid;
                let used_allowance = sent.used_allowance;
                if over {
                    Err(format!("{node} sent {used_allowance} messages in a window that allows {tokens}"))
                } else {
                    Ok(())
                }
            }
        }
    }
}

impl Checker for Limit {
    fn property(&self) -> Property {
        Property::Limit
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        self.count(record)
    }

    fn on_act(&mut self, act: &Act, context: &CheckContext<'_>) {
        let now = context.sim.now();
        match act {
            Act::Tune(_) if self.has_paused_or_slow_node(now) || self.has_clock_skew => {
                self.change(LimiterConfig::Unlimited, now)
            }
            Act::Tune(tuning) => self.change(tuning.limiter, now),
            // Stop checking the limit. Each rate limiter runs on its node's clock, so once a clock is wrong,
            // the available tokens cannot be computed from simulated time.
            Act::Clock { .. } | Act::Drift { .. } => {
                self.has_clock_skew = true;
                self.change(LimiterConfig::Unlimited, now);
            }
            Act::OutboundOnly { node } => {
                self.outbound_only_nodes.insert(context.sim.node(*node).id.clone());
            }
            // The delay of a settings change on a shared processor has no bound.
            Act::SharedCpu { .. } => self.queued_inputs_handled_by = Instant::from_micros(u64::MAX),
            _ => {}
        }
    }
}

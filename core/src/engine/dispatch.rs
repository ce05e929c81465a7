//! The calls of a driver's loop, and the dispatch of each input to its handler.

use super::Engine;
use super::io::{Input, LinkFailure, Output};
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::wire::CloseCode;

impl<S: State> Engine<S> {
    /// Processes an input. Any input is valid at any time.
    ///
    /// Call [`poll`](Self::poll) afterwards. Handling several inputs first lets the engine send fewer
    /// messages.
    pub fn handle(&mut self, input: Input, now: Instant) {
        if self.lifecycle.is_stopped() {
            return;
        }
        self.advance_time(now);
        self.detect_suspension(now);
        match input {
            Input::LinkUp { link, .. } | Input::GuestUp { link, .. } if self.is_open_accepted_link(link) => {
                self.on_reused_link_id(link);
            }
            Input::LinkUp { link, codec } => self.on_link_up(link, codec, now),
            Input::GuestUp { link, codec, name } => self.on_browser_client_up(link, codec, name, now),
            Input::LinkDown { link, reason } => self.on_link_down(link, None, reason, now),
            Input::LinkFailed { link, failure, reason } => {
                let refused =
                    if failure == LinkFailure::Refused { self.links.dialled_peer(link) } else { None };
                if failure == LinkFailure::HandshakeStalled {
                    self.shrink_segments(link);
                }
                self.on_link_down(link, None, reason, now);
                if let Some(peer) = refused {
                    self.on_refused_dial(&peer, now);
                }
            }
            Input::LinkClosed { link, refusal } => {
                // The link works in one direction only, which is typical of a large packet in the other.
                if refusal.code == CloseCode::Silent {
                    self.shrink_segments(link);
                }
                self.on_link_down(link, Some(refusal.code), refusal.reason, now);
            }
            Input::Received { link, frame } => self.on_frame_received(link, &frame, now),
            Input::Invalid { link, refusal } => self.close(link, refusal),
            Input::Sent { link } => self.on_frame_written(link),
            Input::Timeout => self.on_timeout(now),
        }
        self.update_hubs();
        self.update_client_relay();
        self.update_first_sync_state();
    }

    /// Returns the next action for the driver, or `None` if there is none at present.
    pub fn poll(&mut self) -> Option<Output> {
        if self.outputs.is_empty()
            && core::mem::take(&mut self.must_flush_outboxes)
            && !self.lifecycle.is_stopped()
        {
            self.flush_outboxes(self.now);
        }
        self.outputs.pop_front()
    }

    /// Returns when the driver must pass [`Input::Timeout`], or `None` if the engine has stopped.
    ///
    /// The deadline is immediate until [`poll`](Self::poll) has returned `None`.
    pub fn deadline(&self) -> Option<Instant> {
        self.due().map(|(at, _)| at)
    }

    fn on_timeout(&mut self, now: Instant) {
        // The same timer can be due several times in a row, as when many values expire together. Its delay
        // must be counted only once.
        let timed_out_at = self.suspension.on_timeout(now);
        let late = self.next_timer().map_or(Duration::ZERO, |(at, _)| now.since(at.max(timed_out_at)));
        if !self.lifecycle.is_stopped() && self.state.deadline().is_some_and(|at| now >= at) {
            let ended = self.state.expire(now);
            self.emit_changes(ended, None);
        }
        if !self.lifecycle.is_running() {
            if self.lifecycle.deadline().is_some_and(|at| now >= at) {
                self.advance_leave(now);
            }
            return;
        }
        self.record_timer_delay(late, now);
        self.run_failure_detector(now);
        self.check_uplinks(now);
        self.check_outbound_only_members(now);
        self.admit_overdue_name_claimants(now);
        self.request_data_discarded_on_resume(now);
        self.send_due_announcements_and_grafts(now);
        self.expire_services(now);
        self.dial_absent_members(now);
        if now >= self.round_timer.deadline() {
            self.on_round(now);
        }
    }
}

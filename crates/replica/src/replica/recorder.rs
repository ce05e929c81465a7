//! Records a replica's latest changes, and its latest messages while a dashboard samples it.

use crate::log;
use rumormill_api::exact::Json;
use rumormill_api::sample::{
    Activity, CHANGES_MAX, Cursor, KeyChange, MESSAGES_MAX, SampledEntry, SampledValue, SentMessage,
};
use rumormill_api::views::{SURVEY_INTERVAL, SURVEYED, format_hash};
use rumormill_core::identity::StateChange;
use rumormill_core::{Duration, Engine, Event, Instant, State, TraceEvent, TraceRecord};
use serde_json::value::to_raw_value;
use std::collections::VecDeque;

/// How long messages are traced after a sample. It covers several intervals of the dashboard.
const TRACE_SPAN: Duration = Duration::from_secs(10);

/// Maximum length of a state's description.
const TEXT_CHARS_MAX: usize = 200;

type Describe<S> = Box<dyn Fn(&S) -> String + Send>;

pub(super) struct Recorder<S> {
    pub(super) describe: Option<Describe<S>>,
    changes: VecDeque<KeyChange>,
    /// One more message than a sample has, so that the sample can report its truncation.
    messages: VecDeque<TraceRecord>,
    trace_until: Option<Instant>,
    next_survey_at: Instant,
}

impl<S> Default for Recorder<S> {
    fn default() -> Self {
        Self {
            describe: None,
            changes: VecDeque::new(),
            messages: VecDeque::new(),
            trace_until: None,
            next_survey_at: Instant::ZERO,
        }
    }
}

impl<S: State> Recorder<S> {
    pub(super) fn on_change(&mut self, change: StateChange, now: Instant) {
        if self.changes.len() == CHANGES_MAX {
            self.changes.pop_front();
        }
        self.changes.push_back(KeyChange { at_us: now.as_micros(), from: change.from, write: None });
    }

    pub(super) fn on_event(&mut self, event: Event, engine: &mut Engine<S>, now: Instant) {
        if self.trace_until.take_if(|until| *until <= now).is_some() {
            engine.set_tracing(log::shows_messages());
        }
        let record = TraceRecord { at: now, node: None, event: TraceEvent::Node(event) };
        if SentMessage::of(&record).is_some() {
            if self.messages.len() > MESSAGES_MAX {
                self.messages.pop_front();
            }
            self.messages.push_back(record);
        }
    }

    /// Requests the hashes of some members, unless another observer has just done so.
    pub(super) fn survey(&mut self, engine: &mut Engine<S>, now: Instant) {
        if now >= self.next_survey_at {
            self.next_survey_at = now + SURVEY_INTERVAL;
            engine.request_status(SURVEYED, now);
        }
    }

    pub(super) fn entry(&self, state: &S) -> SampledEntry {
        let text = self
            .describe
            .as_ref()
            .map(|describe| describe(state).chars().take(TEXT_CHARS_MAX).collect::<String>());
        let version = state.version();
        SampledEntry {
            value: SampledValue::Json(Json(to_raw_value(&text).expect("a string always encodes"))),
            version: format_hash(version.hash.0),
            stamp_us: None,
            writes: Some(version.writes),
        }
    }

    /// Returns the activity after the cursor, and keeps the engine tracing.
    pub(super) fn activity(&mut self, after: Cursor, engine: &mut Engine<S>, now: Instant) -> Activity {
        self.trace_until = Some(now + TRACE_SPAN);
        engine.set_tracing(true);
        let mut activity = Activity::new(self.messages.make_contiguous(), after, now.as_micros());
        activity.changes =
            self.changes.iter().filter(|change| change.at_us > after.facts_us).cloned().collect();
        if let Some(newest) = activity.changes.last() {
            activity.cursor.facts_us = newest.at_us;
        }
        activity
    }
}

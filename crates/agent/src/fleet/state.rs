//! A node's state of all features of the fleet, and the inputs that need no other part of the agent.

use super::chunks::ChunkKeeper;
use super::deploy::admission::Admissions;
use super::deploy::dial_back::DialBack;
use super::deploy::dial_test::DialTest;
use super::deploy::inventory::Inventory;
use super::deploy::leaf_table::LeafTable;
use super::deploy::leases::ReportLeases;
use super::incidents::DeploymentIncidents;
use super::leaf_hub::LeafHub;
use super::leaf_hub::registers::{carry_over_removals, read_leaf_table, update_leaf_table};
use super::leaf_uplink::Uplink;
use super::rollouts::RolloutStartMarks;
use super::rollouts::local::LocalRollouts;
use rumormill_core::{Engine, Event, Input, Instant, Output, Store};

#[derive(Debug)]
pub(crate) struct Fleet {
    pub(crate) rollouts: LocalRollouts,
    /// The number of surveys that this process has begun.
    pub(crate) survey_count: u64,
    pub(crate) chunks: ChunkKeeper,
    pub(crate) admissions: Admissions,
    pub(crate) report_leases: ReportLeases,
    pub(crate) dial_test: DialTest,
    pub(crate) dial_back: DialBack,
    pub(crate) incidents: DeploymentIncidents,
    pub(crate) leaf_table: LeafTable,
    /// `None` unless the node has the fleet key.
    pub(crate) hub: Option<Box<LeafHub>>,
    /// `None` unless the node is a leaf.
    pub(crate) uplink: Option<Box<Uplink>>,
}

impl Fleet {
    pub(crate) fn new(start_marks: RolloutStartMarks, store: &Store) -> Self {
        let mut rollouts = LocalRollouts::default();
        rollouts.set_start_marks(start_marks);
        Self {
            rollouts,
            survey_count: 0,
            chunks: ChunkKeeper::new(store),
            admissions: Admissions::default(),
            report_leases: ReportLeases::default(),
            dial_test: DialTest::default(),
            dial_back: DialBack::default(),
            incidents: DeploymentIncidents::default(),
            leaf_table: read_leaf_table(store),
            hub: None,
            uplink: None,
        }
    }

    pub(crate) fn is_leaf(&self) -> bool {
        self.uplink.is_some()
    }

    pub(crate) fn is_hub(&self) -> bool {
        self.hub.is_some()
    }

    /// Returns `true` for a leaf that has a connection to a hub.
    pub(crate) fn is_connected_leaf(&self) -> bool {
        self.uplink.as_ref().is_some_and(|uplink| uplink.is_connected())
    }

    /// Returns `true` for a leaf that has not copied its keys yet.
    pub(crate) fn awaits_first_copy(&self) -> bool {
        self.uplink.as_ref().is_some_and(|uplink| uplink.grant().is_none())
    }

    pub(crate) fn inventory<'a>(&'a self, engine: &'a Engine<Store>) -> Inventory<'a> {
        Inventory::read(engine, &self.leaf_table).with_pauses(&self.incidents.pauses)
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        let deadlines = [
            self.rollouts.deadline(),
            self.report_leases.deadline(),
            self.dial_test.deadline(),
            self.hub.as_ref().and_then(|hub| hub.deadline()),
            self.uplink.as_ref().and_then(|uplink| uplink.deadline()),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Passes an input to the tests of connections. Returns `true` if it concerns one of their links, and not the engine.
    pub(crate) fn handle_test_link(&mut self, input: &Input, engine: &Engine<Store>, now: Instant) -> bool {
        self.dial_test.handle(input, engine, now) || self.dial_back.handle(input, now)
    }

    pub(crate) fn take_test_link_outputs(&mut self) -> impl Iterator<Item = Output> {
        self.dial_test.outputs.drain(..).chain(self.dial_back.outputs.drain(..))
    }

    pub(crate) fn on_timeout(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.rollouts.on_timeout(now);
        if self.report_leases.deadline().is_some_and(|at| at <= now) {
            self.report_leases.expire(engine, now);
        }
    }

    pub(crate) fn on_event(&mut self, event: &Event, engine: &mut Engine<Store>, now: Instant) {
        if let Event::Changed { key, from, .. } = event {
            self.dial_back.on_key_changed(key, engine);
            self.chunks.on_key_changed(key, from.is_none(), engine, now);
        }
        self.rollouts.on_event(event);
        self.incidents.on_event(event);
        if let Some(uplink) = &mut self.uplink {
            uplink.on_event(event, engine, now);
        } else if let Event::Changed { key, .. } = event {
            update_leaf_table(key, &mut self.leaf_table, engine.state());
            if let Some(hub) = &mut self.hub {
                hub.on_key_changed(key, engine, now);
            }
        }
    }

    pub(crate) fn on_round(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.report_leases.expire(engine, now);
        self.incidents.on_round(engine, &self.leaf_table, now);
    }

    /// Handles the discard of the store `previous`. Its removals of leaves stay in effect.
    pub(crate) fn on_store_replaced(&mut self, previous: &Store, engine: &mut Engine<Store>, now: Instant) {
        self.chunks.on_store_replaced(engine.state());
        carry_over_removals(previous, engine, now);
        self.leaf_table = read_leaf_table(engine.state());
        if let Some(hub) = &mut self.hub {
            hub.close_all();
        }
    }
}

//! Who has a change, since when, from whom, and over how many hops. It watches;
//! nothing depends on it.

use rumormill_core::id::Writer;
use rumormill_core::store::Place;
use rumormill_core::{Cause, Engine, Instant, MessageKind, Store};

/// How a node learned of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Learned {
    /// When.
    pub at: Instant,
    /// Over how many messages it came from the node that wrote it: 0 there.
    pub hops: u32,
    /// From whom: the node itself, if it wrote it.
    pub from: u32,
    /// In which message, and why that was sent; none where it was written.
    pub by: Option<(MessageKind, Cause)>,
}

/// A change and its spreading.
#[derive(Debug, Clone)]
pub struct Watch {
    /// Counts the writes of a run, from 1.
    pub number: u64,
    /// The node that wrote it.
    pub node: u32,
    /// As whom.
    pub writer: Writer,
    /// The writer's sequence number for it.
    pub sequence: u32,
    /// Where.
    pub place: Option<Place>,
    /// The key.
    pub key: String,
    /// When it was written.
    pub at: Instant,
    /// Kept when a node loses its data: what it had sent is still under way.
    learned: Vec<Option<Learned>>,
    /// How nodes had learned of it before they lost their data and learned of it again, oldest first.
    earlier: Vec<(u32, Learned)>,
    has: Vec<bool>,
    informed: u32,
    hops_max: u32,
}

impl Watch {
    pub(crate) fn new(
        (number, key): (u64, &str),
        node: u32,
        engine: &Engine<Store>,
        now: Instant,
        nodes: u32,
    ) -> Self {
        let writer = engine.state().writer().clone();
        let sequence = engine.state().sequence();
        let place = engine.state().place(&writer, sequence).cloned();
        let (mut learned, mut has) = (vec![None; nodes as usize], vec![false; nodes as usize]);
        learned[node as usize] = Some(Learned { at: now, hops: 0, from: node, by: None });
        has[node as usize] = true;
        let (key, earlier) = (key.into(), Vec::new());
        Self {
            number,
            node,
            writer,
            sequence,
            place,
            key,
            at: now,
            learned,
            earlier,
            has,
            informed: 1,
            hops_max: 0,
        }
    }

    /// When and how a node learned of it; none if it does not have it.
    pub fn learned(&self, node: u32) -> Option<Learned> {
        self.has.get(node as usize).filter(|has| **has).and_then(|_| self.learned[node as usize])
    }

    /// The way on which it came to a node, from the node that wrote it on: each
    /// node with how it learned of it. Empty if the node does not have it; a way
    /// over a node that has lost its data since tells how it had learned.
    pub fn path(&self, node: u32) -> Vec<(u32, Learned)> {
        let mut path = Vec::new();
        let mut next = self.learned(node).map(|learned| (node, learned));
        while let Some((node, learned)) = next {
            path.push((node, learned));
            let earlier = self.earlier.iter().copied().filter(|(sender, _)| *sender == learned.from);
            let mut of_sender =
                earlier.chain(self.learned[learned.from as usize].map(|it| (learned.from, it)));
            next = of_sender.rfind(|(_, it)| it.hops < learned.hops && it.at <= learned.at);
        }
        path.reverse();
        path
    }

    /// How many nodes that are up have it.
    pub fn informed(&self) -> u32 {
        self.informed
    }

    /// The longest way that it came to any node, in messages.
    pub fn hops_max(&self) -> u32 {
        self.hops_max
    }

    /// When it was learned, node by node, in the order of nodes.
    pub fn iter(&self) -> impl Iterator<Item = Option<Learned>> {
        self.learned.iter().zip(&self.has).map(|(learned, has)| learned.filter(|_| *has))
    }

    /// Has a node seen it, by its own word?
    pub fn is_seen(&self, engine: &Engine<Store>) -> bool {
        let place = self.place.as_ref();
        place.is_some_and(|place| engine.state().has_seen(&self.writer, self.sequence, place))
    }

    /// A node took in a message that may have carried the change. True if it has learned of it by that.
    pub(crate) fn look(
        &mut self,
        node: u32,
        from: u32,
        by: (MessageKind, Cause),
        engine: &Engine<Store>,
        now: Instant,
    ) -> bool {
        if self.has[node as usize] || !self.is_seen(engine) {
            return false;
        }
        let hops = self.learned[from as usize].map_or(0, |learned| learned.hops).saturating_add(1);
        let before = self.learned[node as usize].replace(Learned { at: now, hops, from, by: Some(by) });
        self.earlier.extend(before.map(|before| (node, before)));
        self.has[node as usize] = true;
        self.informed += 1;
        self.hops_max = self.hops_max.max(hops);
        true
    }

    /// A node is up again, with the data that it had. It learns nothing by that.
    pub(crate) fn recover(&mut self, node: u32, engine: &Engine<Store>, now: Instant) {
        if self.is_seen(engine) {
            self.learned[node as usize].get_or_insert(Learned { at: now, hops: 0, from: node, by: None });
            self.has[node as usize] = true;
            self.informed += 1;
        }
    }

    /// A node is not up any more.
    pub(crate) fn forget(&mut self, node: u32) {
        let had = std::mem::take(&mut self.has[node as usize]);
        self.informed -= u32::from(had);
    }
}

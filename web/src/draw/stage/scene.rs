//! The content of the stage at one moment. Nodes are identified by their position in [`Scene::nodes`].

use crate::draw::looks::Look;
use crate::draw::shapes::Color;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Scene {
    /// States what is happening, or the result.
    pub headline: String,
    pub detail: String,
    /// Says how the picture differs from real time, or from all messages. It may be empty.
    pub note: String,
    /// Whether the headline is still changing.
    pub is_playing: bool,
    /// Whether nothing will move until the user acts.
    pub is_at_rest: bool,
    pub arrangement: Arrangement,
    /// The nodes, clockwise from the top.
    pub nodes: Vec<StageNode>,
    pub trails: Vec<Trail>,
    pub dots: Vec<Dot>,
    /// The first node on the second side of a partition.
    pub split_before: Option<usize>,
    pub legend: Vec<LegendItem>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct StageNode {
    pub name: String,
    pub device: Device,
    pub look: Look,
    /// A short value, which is drawn inside the node.
    pub label: String,
    /// A few words below the name, or below the label if the arrangement has no names.
    pub remark: &'static str,
    /// The node's state in words, without its name.
    pub description: String,
    pub tokens: Option<Tokens>,
    /// The number of writes that queue in front of the node.
    pub waiting_count: u32,
    /// The progress of the ripple that marks an arrival, from 0 to 1.
    pub ripple: Option<f32>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Device {
    #[default]
    Server,
    /// A phone in a room, and the server to which it is connected.
    Phone { host: usize },
}

/// Where the nodes are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Arrangement {
    /// On a ring, with their names around it.
    #[default]
    NamedRing,
    /// On a ring, without names.
    Ring,
    /// In the levels of a binary tree, without names.
    Tree,
    /// The servers on an inner ring, and the phones with their names on an outer one. The servers come first.
    Room,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tokens {
    pub left: u32,
    pub capacity: u32,
}

/// A line that stays between two nodes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Trail {
    pub from: usize,
    pub to: usize,
    pub color: Color,
    pub is_dashed: bool,
    /// The part that is drawn, from 0 to 1.
    pub progress: f32,
}

/// A message on its way.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Dot {
    pub from: usize,
    pub to: usize,
    /// The colour of the write that the message carries, or `None` for routine gossip.
    pub color: Option<Color>,
    /// The part of the way that the message has travelled, from 0 to 1.
    pub progress: f32,
    /// The time of the record that shows this message, in microseconds.
    pub recorded_us: u64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct LegendItem {
    pub look: Look,
    pub text: String,
}

impl LegendItem {
    pub fn new(look: Look, text: impl Into<String>) -> Self {
        Self { look, text: text.into() }
    }
}

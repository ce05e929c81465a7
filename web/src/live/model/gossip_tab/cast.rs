//! The common part of all scenes: the members, their failures, the demo's split, and the routine gossip.

use crate::draw::shapes::Color;
use crate::draw::stage::{Dot, LegendItem, Look, Moment, Scene, StageNode, Tokens, Trail};
use crate::format::counted;
use crate::live::model::nodes_tab::members::{Health, MemberRow};
use crate::live::model::sources::gossip::GossipState;
use crate::live::model::sources::reading::Bucket;
use crate::live::model::sources::write_route::HOP_MS;
use crate::live::model::state::View;
use rumormill_core::NodeId;
use rumormill_core::ordered::Map;

/// The duration of a routine message on the stage, in milliseconds.
const ROUTINE_MS: f64 = 800.0;

/// The duration of the ripple around a node that has received a write, in milliseconds.
const RIPPLE_MS: f64 = 600.0;

/// Maximum number of routine messages on the stage. More would hide the write.
const ROUTINE_DOTS_MAX: usize = 120;

/// A scene under construction.
pub(super) struct Cast<'a> {
    pub(super) view: &'a View,
    pub(super) state: &'a GossipState,
    /// The members, in the order of the scene's nodes. A room's phones follow them in the scene.
    pub(super) rows: Vec<&'a MemberRow>,
    pub(super) scene: Scene,
    /// The time up to which scheduled changes are shown, in milliseconds. Without motion, all are.
    pub(super) shown_ms: u64,
    moment: Moment,
    indexes: Map<&'a NodeId, usize>,
}

/// A write on its way from one member to another.
pub(super) struct Hop<'a> {
    pub(super) from: &'a NodeId,
    pub(super) to: &'a NodeId,
    pub(super) color: Color,
    /// The time of the arrival on the stage, in milliseconds.
    pub(super) arrival_ms: u64,
    /// The time of the receiver's fact, in microseconds.
    pub(super) recorded_us: u64,
    pub(super) leaves_trail: bool,
}

impl<'a> Cast<'a> {
    pub(super) fn new(view: &'a View, rows: &'a [MemberRow], moment: Moment) -> Self {
        let rows: Vec<&MemberRow> = rows.iter().filter(|row| row.is_expected()).collect();
        let mut cast = Self {
            view,
            state: &view.queries.gossip,
            indexes: rows.iter().enumerate().map(|(index, row)| (&row.id, index)).collect(),
            rows,
            scene: Scene::default(),
            shown_ms: if moment.is_still { u64::MAX } else { moment.now_ms as u64 },
            moment,
        };
        cast.scene.nodes = cast.rows.iter().map(|row| cast.node(row)).collect();
        let first_far = cast.state.demo.as_ref().and_then(|demo| demo.far_side.first());
        cast.scene.split_before = first_far.and_then(|member| cast.index(member));
        cast
    }

    pub(super) fn add_phone(&mut self, id: &'a NodeId, phone: StageNode) {
        self.indexes.insert(id, self.scene.nodes.len());
        self.scene.nodes.push(phone);
    }

    pub(super) fn index(&self, member: &NodeId) -> Option<usize> {
        self.indexes.get(&member).copied()
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.moment.now_ms as u64
    }

    /// Returns `true` unless the node has failed, or is suspected of that.
    pub(super) fn is_running(&self, index: usize) -> bool {
        !matches!(self.scene.nodes[index].look, Look::Down | Look::Suspect)
    }

    pub(super) fn count(&self, look: Look) -> usize {
        self.scene.nodes.iter().filter(|node| node.look == look).count()
    }

    /// Marks a running node as one that has not reported anything.
    pub(super) fn mark_unknown(&mut self, index: usize, error: Option<&String>) {
        let is_queried = self.state.members.contains(&self.rows[index].id);
        let node = &mut self.scene.nodes[index];
        node.look = Look::Unknown;
        node.description = match error {
            Some(error) => format!("unknown: {error}"),
            None if is_queried => "no response yet".to_owned(),
            None => "not queried".to_owned(),
        };
    }

    /// Draws the part of a hop that has happened.
    pub(super) fn add_hop(&mut self, hop: &Hop<'_>) {
        let (Some(from), Some(to)) = (self.index(hop.from), self.index(hop.to)) else { return };
        let remaining_ms =
            if self.moment.is_still { f64::MIN } else { hop.arrival_ms as f64 - self.moment.now_ms };
        let progress = (1.0 - remaining_ms / HOP_MS as f64).min(1.0) as f32;
        if progress <= 0.0 || from == to {
            return;
        }
        let color = hop.color;
        if hop.leaves_trail {
            self.scene.trails.push(Trail { from, to, color, is_dashed: false, progress });
        }
        if progress < 1.0 {
            self.scene.dots.push(Dot {
                from,
                to,
                color: Some(color),
                progress,
                recorded_us: hop.recorded_us,
            });
        }
    }

    /// Marks a node whose value has changed at `changed_ms`, for a moment.
    pub(super) fn add_ripple(&mut self, index: usize, changed_ms: u64) {
        let progress = (self.moment.now_ms - changed_ms as f64) / RIPPLE_MS;
        if !self.moment.is_still && (0.0..1.0).contains(&progress) {
            self.scene.nodes[index].ripple = Some(progress as f32);
        }
    }

    /// Draws a node's tokens, and adds them to its description.
    pub(super) fn add_tokens(&mut self, index: usize) {
        let Some(reading) = self.state.reading(&self.rows[index].id) else { return };
        // A node must not spend tokens on a write that the stage has not brought to it yet.
        let shown_ms = self.state.history.caught_up_to_ms(&self.rows[index].id, self.shown_ms);
        let Some(Bucket { tokens, capacity }) = reading.bucket_at(shown_ms) else { return };
        let deferred = counted(reading.sample.deferred as usize, "send", "sends");
        let node = &mut self.scene.nodes[index];
        node.tokens = Some(Tokens { left: tokens, capacity });
        node.description += &format!("; {tokens} of {capacity} tokens, {deferred} deferred");
    }

    /// Adds the routine gossip, the throttled nodes and the rest of the legend.
    pub(super) fn finish(mut self) -> Scene {
        for index in 0..self.rows.len() {
            let reading = self.state.reading(&self.rows[index].id);
            let is_throttled = reading.is_some_and(|reading| reading.is_throttled(self.now_ms()));
            if is_throttled && self.scene.nodes[index].tokens.is_none() {
                self.add_tokens(index);
                self.scene.nodes[index].remark = "throttled";
            }
        }
        if !self.moment.is_still {
            self.add_routine_gossip();
            self.scene.legend.push(LegendItem::new(Look::Filled(Color::ControlMessage), "routine gossip"));
        }
        if self.scene.nodes.iter().any(|node| node.tokens.is_some()) {
            self.scene.legend.push(LegendItem::new(Look::Filled(Color::Token), "tokens left"));
        }
        for look in [Look::Suspect, Look::Down, Look::Unknown] {
            if self.count(look) > 0 {
                self.scene.legend.push(LegendItem::new(look, look.as_str()));
            }
        }
        if self.state.is_flooded(self.now_ms()) {
            self.scene.note = "Too many writes to draw: this is a sample".to_owned();
        }
        self.scene
    }

    fn node(&self, row: &MemberRow) -> StageNode {
        // Beyond a split, a node responds although the connected node has marked it as down.
        let responds = self.state.reading(&row.id).is_some();
        let (look, description) = match row.health {
            _ if !self.view.is_current() => (Look::Unknown, "unknown"),
            _ if self.state.is_stopped(&row.id) => (Look::Down, "down"),
            Health::Down if !responds => (Look::Down, "down"),
            Health::Suspect if !responds => (Look::Suspect, "suspect"),
            _ => (Look::Hollow, "running"),
        };
        StageNode {
            name: row.id.to_string(),
            look,
            remark: if row.is_outbound_only { "outbound-only" } else { "" },
            description: description.to_owned(),
            ..StageNode::default()
        }
    }

    fn add_routine_gossip(&mut self) {
        // The writes that the scene follows have their own dots, at other times.
        let shows_writes = self.state.is_flooded(self.now_ms());
        let mut dots = Vec::new();
        for flash in &self.view.flashes {
            let progress = (self.moment.now_ms - flash.departs_ms) / ROUTINE_MS;
            if !(0.0..1.0).contains(&progress) || (flash.is_payload && !shows_writes) {
                continue;
            }
            let (Some(from), Some(to)) = (self.index(&flash.from), self.index(&flash.to)) else { continue };
            // The stage shows a crash or a split immediately, and messages with a delay.
            if from == to
                || self.state.is_stopped(&flash.from)
                || self.state.are_separated(&flash.from, &flash.to)
            {
                continue;
            }
            dots.push(Dot {
                from,
                to,
                color: None,
                progress: progress as f32,
                recorded_us: flash.recorded_us,
            });
        }
        dots.truncate(ROUTINE_DOTS_MAX);
        self.scene.dots.extend(dots);
    }
}

/// Returns "both nodes" or "all 5 nodes", or "the only node".
pub(super) fn all_nodes(count: usize) -> String {
    match count {
        1 => "the only node".to_owned(),
        2 => "both nodes".to_owned(),
        _ => format!("all {count} nodes"),
    }
}

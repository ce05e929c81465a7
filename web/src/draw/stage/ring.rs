//! Places the nodes of the stage on a ring, and their names outside it.

use super::names::shorten;
use super::scene::{Arrangement, Device, StageNode};
use crate::browser::canvas::Size;
use crate::draw::layout::Point;
use crate::draw::shapes::Anchor;
use std::f32::consts::{FRAC_PI_2, TAU};

/// The average width of a character, as a fraction of the font's height. It allows for a wide font.
pub(super) const CHAR_WIDTH: f32 = 0.64;

/// The distance between a node and its name, in pixels. It leaves space for the node's tokens.
const NAME_GAP: f32 = 11.0;

/// The distance between a phone and its name, in pixels.
const PHONE_NAME_GAP: f32 = 5.0;

/// The space around nodes that have no names, in pixels.
const MARGIN: f32 = 14.0;

/// Maximum number of nodes that all get a name. On a larger ring, a name that would overlap another is omitted.
const NAMED_MAX: usize = 32;

/// The width below which the stage uses smaller text, in pixels.
const NARROW_WIDTH: f32 = 520.0;

/// Maximum distance from a small node at which a click or a tap selects it, in pixels.
const REACH: f32 = 20.0;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Ring {
    pub(super) arrangement: Arrangement,
    pub(super) size: Size,
    pub(super) center: Point,
    pub(super) radius: f32,
    pub(super) node_radius: f32,
    /// Half the height of a phone, in pixels.
    pub(super) phone_radius: f32,
    /// The height of the names, in pixels.
    pub(super) font: f32,
    pub(super) places: Vec<Point>,
    /// The name of each node, or `None` if there is no space for it.
    pub(super) names: Vec<Option<Name>>,
    /// The nodes for which the ring was laid out.
    inputs: Vec<LayoutInput>,
}

/// The properties of a node that affect the layout.
#[derive(Debug, Clone, PartialEq)]
struct LayoutInput {
    name: String,
    remark: &'static str,
    device: Device,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Name {
    pub(super) text: String,
    pub(super) at: Point,
    pub(super) anchor: Anchor,
    bounds: Bounds,
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct Bounds {
    left: f32,
    top: f32,
    right: f32,
    bottom: f32,
}

impl Bounds {
    fn overlaps(self, other: Self) -> bool {
        self.left < other.right
            && other.left < self.right
            && self.top < other.bottom
            && other.top < self.bottom
    }

    fn touches_circle(self, center: Point, radius: f32) -> bool {
        let nearest =
            Point::new(center.x.clamp(self.left, self.right), center.y.clamp(self.top, self.bottom));
        nearest.distance(center) < radius
    }

    fn is_within(self, size: Size) -> bool {
        self.left >= 0.0 && self.top >= 0.0 && self.right <= size.width && self.bottom <= size.height
    }
}

impl Ring {
    pub(super) fn new(size: Size, arrangement: Arrangement, nodes: &[StageNode]) -> Self {
        let mut ring = Self {
            arrangement,
            size,
            center: Point::new(size.width / 2.0, size.height / 2.0),
            font: if size.width < NARROW_WIDTH { 11.0 } else { 13.0 },
            names: vec![None; nodes.len()],
            inputs: nodes
                .iter()
                .map(|node| LayoutInput { name: node.name.clone(), remark: node.remark, device: node.device })
                .collect(),
            ..Self::default()
        };
        match arrangement {
            Arrangement::NamedRing => ring.place_nodes_and_names(nodes),
            Arrangement::Ring => {
                ring.place_nodes((size.width.min(size.height) / 2.0 - MARGIN).max(8.0), nodes.len())
            }
            Arrangement::Tree => ring.place_tree(nodes.len() as u32),
            Arrangement::Room => ring.place_room(nodes),
        }
        ring
    }

    fn place_nodes_and_names(&mut self, nodes: &[StageNode]) {
        let Self { size, font, .. } = *self;
        let chars_max = ((size.width * 0.17 / (font * CHAR_WIDTH)) as usize).clamp(4, 20);
        let names = shorten(&nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>(), chars_max);
        let longest = names.iter().map(|name| name.chars().count()).max().unwrap_or(0);
        let widest = longest as f32 * font * CHAR_WIDTH;
        let mut outer_radius =
            (size.width / 2.0 - widest).min(size.height / 2.0 - font * 1.4) - NAME_GAP - 4.0;
        // Long names stack up at the top and at the bottom, for which a smaller ring makes room.
        for _ in 0..12 {
            self.place_nodes(outer_radius.max(8.0), nodes.len());
            self.place_names(&names, nodes);
            if self.is_crowded() || self.names.iter().all(Option::is_some) {
                break;
            }
            outer_radius -= font * 0.5;
        }
    }

    /// Places the nodes level by level. The children of node `n` are `2n + 1` and `2n + 2`.
    fn place_tree(&mut self, count: u32) {
        let last_level = count.max(2).ilog2();
        let width = (self.size.width - 2.0 * MARGIN).min(self.size.height * 1.7);
        self.node_radius = (width / (1 << last_level) as f32 * 0.34).min(22.0);
        let top = MARGIN + self.node_radius;
        let height = self.size.height - top - self.node_radius * 2.5;
        for node in 0..count {
            let level = (node + 1).ilog2();
            let level_size = 1 << level;
            let across = ((node + 1 - level_size) as f32 + 0.5) / level_size as f32 - 0.5;
            let down = level as f32 / last_level as f32;
            self.places.push(Point::new(self.center.x + across * width, top + down * height));
        }
    }

    pub(super) fn is_for(&self, size: Size, arrangement: Arrangement, nodes: &[StageNode]) -> bool {
        let is_same = |(input, node): (&LayoutInput, &StageNode)| {
            input.name == node.name && input.remark == node.remark && input.device == node.device
        };
        self.size == size
            && self.arrangement == arrangement
            && self.inputs.len() == nodes.len()
            && self.inputs.iter().zip(nodes).all(is_same)
    }

    /// Returns `true` if there are too many nodes to name them all.
    pub(super) fn is_crowded(&self) -> bool {
        self.arrangement != Arrangement::Room && self.places.len() > NAMED_MAX
    }

    pub(super) fn radius_of(&self, index: usize) -> f32 {
        match self.inputs[index].device {
            Device::Server => self.node_radius,
            Device::Phone { .. } => self.phone_radius,
        }
    }

    /// Returns the direction from the centre to a position on the ring, which may be between two nodes.
    pub(super) fn angle(&self, position: f32) -> f32 {
        TAU * position / self.places.len().max(1) as f32 - FRAC_PI_2
    }

    /// Returns the node at a point.
    pub(super) fn hit(&self, point: Point) -> Option<usize> {
        let distances = self.places.iter().map(|place| place.distance(point)).enumerate();
        let (index, distance) = distances.min_by(|(_, a), (_, b)| a.total_cmp(b))?;
        (distance <= REACH.max(self.node_radius + 6.0)).then_some(index)
    }

    fn place_nodes(&mut self, outer_radius: f32, count: usize) {
        let largest = if count <= 6 { 36.0 } else { 25.0 };
        let spacing = TAU * outer_radius / count.max(1) as f32;
        self.node_radius = (spacing * 0.26).min(outer_radius * 0.2).clamp(1.5, largest);
        self.radius = if count == 1 { 0.0 } else { outer_radius - self.node_radius };
        self.places = vec![self.center; count];
        for index in 0..count {
            self.places[index] = self.center.offset_by_angle(self.angle(index as f32), self.radius);
        }
    }

    /// Places the names from the sides towards the top and the bottom, where a name moves outwards to avoid its neighbours.
    /// An empty name is omitted.
    pub(super) fn place_names(&mut self, names: &[String], nodes: &[StageNode]) {
        let mut order: Vec<usize> = (0..names.len()).filter(|index| !names[*index].is_empty()).collect();
        let height = |index: &usize| (self.places[*index].y - self.center.y).abs();
        rumormill_core::sort::sort_by(&mut order, |a, b| height(a).total_cmp(&height(b)));
        let shift_count = if self.is_crowded() { 1 } else { 24 };
        self.names = vec![None; names.len()];
        for index in order {
            let mut candidates =
                (0..shift_count).map(|shift| self.name(index, &names[index], nodes[index].remark, shift));
            let name = candidates.find(|name| self.is_free(name.bounds));
            self.names[index] = name;
        }
    }

    fn name(&self, index: usize, text: &str, remark: &str, shift: u32) -> Name {
        let place = self.places[index];
        let (angle, gap) = match self.arrangement {
            Arrangement::Room => ((place.y - self.center.y).atan2(place.x - self.center.x), PHONE_NAME_GAP),
            _ => (self.angle(index as f32), NAME_GAP),
        };
        let radius = self.radius_of(index);
        let direction = Point::default().offset_by_angle(angle, 1.0);
        let mut at = place.offset_by_angle(angle, radius + gap);
        let line = self.font * 1.15;
        let remark_height = if remark.is_empty() { 0.0 } else { line };
        at.y += direction.y * line / 2.0 + direction.y.signum() * shift as f32 * 2.0;
        // The remark is below the name, and must not cover a node in the upper half.
        at.y -= remark_height * (1.0 - direction.y) / 2.0;
        let chars = (text.chars().count() as f32).max(remark.len() as f32 * 0.75);
        let width = chars * self.font * CHAR_WIDTH;
        let (anchor, left) = if direction.x.abs() < 0.01 {
            (Anchor::Middle, at.x - width / 2.0)
        } else {
            // Near the top and the bottom, a short name is almost centred on its node.
            at.x -= direction.x.signum() * direction.y.abs().powi(6) * (width / 2.0).min(radius);
            if direction.x > 0.0 { (Anchor::Start, at.x) } else { (Anchor::End, at.x - width) }
        };
        // A remark can be wider than the margin.
        let inside = left.min(self.size.width - width).max(0.0);
        at.x += inside - left;
        let top = at.y - line / 2.0;
        let bounds = Bounds { left: inside, top, right: inside + width, bottom: top + line + remark_height };
        Name { text: text.to_owned(), at, anchor, bounds }
    }

    fn is_free(&self, bounds: Bounds) -> bool {
        bounds.is_within(self.size)
            && !self.names.iter().flatten().any(|other| other.bounds.overlaps(bounds))
            && !self
                .places
                .iter()
                .enumerate()
                .any(|(index, place)| bounds.touches_circle(*place, self.radius_of(index) + 2.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn up_to_24_nodes_all_have_distinct_names_that_fit() {
        let patterns: [fn(usize) -> String; 3] = [
            |index| format!("n{index:02}"),
            |index| format!("host{index}-7700"),
            |index| format!("production-eu-central-{}-worker-{index}-of-the-payments-cluster", index % 3),
        ];
        for size in [Size::new(920.0, 590.0), Size::new(390.0, 390.0), Size::new(860.0, 380.0)] {
            for count in 1..=24 {
                for pattern in patterns {
                    let node = |index| StageNode { name: pattern(index), ..StageNode::default() };
                    let nodes: Vec<StageNode> = (0..count).map(node).collect();
                    let ring = Ring::new(size, Arrangement::NamedRing, &nodes);
                    let shown: BTreeSet<&str> = ring.names.iter().flatten().map(|name| &*name.text).collect();
                    assert_eq!(shown.len(), count, "{size:?}, {}", pattern(0));
                    for (index, place) in ring.places.iter().enumerate() {
                        assert_eq!(ring.hit(*place), Some(index));
                    }
                }
            }
        }
    }
}

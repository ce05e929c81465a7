//! The dynamic part of a cluster view: nodes, messages and the selection on a [`Figure`], with hit testing.

use super::figure::Figure;
use super::layout::{Edge, Point};
use super::nodes::{self, Message, Node};
use super::shapes::{Color, Ink, Layer, Shapes, arrowhead, layer, trimmed};
use super::uplinks::Uplinks;

/// Maximum distance from a message at which a click still selects it.
pub(super) const MESSAGE_REACH_PX: f32 = 7.0;

#[derive(Clone, Debug, Default)]
pub struct Scene {
    pub nodes: Vec<Node>,
    /// The messages in flight, each with an optional ID. Only messages with an ID can be clicked and
    /// inspected.
    pub messages: Vec<SceneMessage>,
    pub inspected: Option<u64>,
    pub selected: Option<u32>,
    /// The nodes to which the selected node is connected.
    pub linked: Vec<u32>,
    /// The nodes whose service is broken.
    pub broken: Vec<u32>,
    /// The nodes whose service uses an uncommitted value.
    pub staged: Vec<u32>,
    pub uplinks: Uplinks,
    /// The hops by which the write whose propagation is shown reached the selected node.
    pub write_path: Vec<Edge>,
    /// Whether messages are drawn without animation, with a line from sender to receiver.
    pub is_still: bool,
}

/// A message in flight, and the ID by which it can be selected.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SceneMessage {
    pub id: Option<u64>,
    pub message: Message,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hit {
    /// A node was clicked. The value is its index in the view, or its row in a sequence diagram.
    Node(u32),
    Message(u64),
}

impl Scene {
    /// Returns two lists of drawing layers: one for messages and links, and one for nodes, which change less
    /// often. Each list is ordered from bottom to top and is drawn over `figure`.
    pub fn layers(&self, figure: &Figure) -> [Vec<Layer>; 2] {
        let Figure { layout, cluster, .. } = figure;
        let radius = layout.node_radius;
        let circle = |color, width, radius, at: Option<Point>| {
            layer(color, 1.0, Ink::Stroke(width), Shapes::Circles(radius, at.into_iter().collect()))
        };
        let links = self.linked.iter().filter_map(|peer| layout.line(self.selected?, *peer)).collect();
        let mut arrows = Vec::new();
        for line in self.write_path.iter().filter_map(|hop| layout.line(hop.from, hop.to)) {
            let shaft = trimmed(line, radius + 3.0);
            arrows.push(shaft);
            arrows.extend(arrowhead(shaft.from, shaft.to, 7.0));
        }
        let inspected = self
            .inspected
            .and_then(|_| self.messages.iter().find(|SceneMessage { id, .. }| *id == self.inspected));
        let inspected = inspected.map(|SceneMessage { message, .. }| message.at());
        let mut between = vec![
            layer(Color::Focus, 0.55, Ink::Stroke(1.25), Shapes::Lines(links)),
            layer(Color::Fresh, 1.0, Ink::Stroke(2.5), Shapes::Lines(arrows)),
            circle(Color::Focus, 1.75, nodes::message_size(radius) + 4.0, inspected),
        ];
        between.extend(nodes::messages(
            self.messages.iter().map(|SceneMessage { message, .. }| *message),
            radius,
            !self.is_still,
        ));
        let mut layers = nodes::nodes(&self.nodes, radius);
        let marks = self.service_layers(figure).into_iter().chain(self.uplinks.layers(layout));
        layers.extend(marks.filter(|layer| !layer.shapes.is_empty()));
        let [observer, selected] = [cluster.observer, self.selected].map(|node| layout.place(node?));
        layers.push(circle(Color::Alive, 1.5, radius + 4.5, observer));
        layers.push(circle(Color::Focus, 2.0, radius + if observer.is_some() { 7.0 } else { 4.5 }, selected));
        [between, layers]
    }

    fn service_layers(&self, figure: &Figure) -> [Layer; 2] {
        let layout = &figure.layout;
        let radius = layout.node_radius;
        let squares =
            self.broken.iter().filter_map(|node| layout.place(*node)).map(|at| {
                (Point::new(at.x - radius, at.y - radius), Point::new(at.x + radius, at.y + radius))
            });
        let staged = self.staged.iter().filter_map(|node| layout.place(*node));
        [
            layer(Color::Down, 1.0, Ink::Fill, Shapes::Boxes(squares.collect())),
            layer(Color::Suspect, 1.0, Ink::Stroke(2.5), Shapes::Circles(radius * 1.6, staged.collect())),
        ]
    }

    /// Returns the node or message at `point`. A node directly under the point has priority, then a nearby
    /// message, and then a node within `slack` pixels.
    pub fn hit(&self, figure: &Figure, point: Point, slack: f32) -> Option<Hit> {
        let near = self
            .messages
            .iter()
            .filter_map(|SceneMessage { id, message }| Some((message.at().distance(point), (*id)?)));
        let message = near.min_by(|a, b| a.0.total_cmp(&b.0)).filter(|(away, _)| *away <= MESSAGE_REACH_PX);
        let node = figure.layout.hit(point, if message.is_some() { 1.0 } else { slack });
        node.map(Hit::Node).or(message.map(|(_, id)| Hit::Message(id)))
    }
}

//! The layout that groups nodes by zone, in CSS pixels. Each zone is drawn as a disc that contains its nodes.
//! Nodes that the caller lists as outliers are placed outside the disc.

use super::layout::{Layout, Point, Shape};
use super::shapes::Label;
use crate::browser::canvas::Size;

/// The golden angle in radians. A spiral with this step fills a disc evenly for any node count.
const GOLDEN_ANGLE: f32 = 2.399_963;

/// The diameter of a zone's disc, as a fraction of the canvas space available to that zone.
const SPAN: f32 = 0.66;

/// Total height of the captions above and below a disc.
const CAPTIONS_PX: f32 = 44.0;

/// Minimum distance between a node and the canvas edge.
const EDGE_PX: f32 = 28.0;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Zones {
    /// For each zone, the two captions that are drawn above and below its disc.
    pub titles: Vec<[String; 2]>,
    /// The zone of each node, as an index into `titles`.
    pub of_nodes: Vec<usize>,
    pub outliers: Vec<Outlier>,
}

/// A node that is drawn outside the disc that represents its zone, at a given angle and distance.
#[derive(Clone, Debug, PartialEq)]
pub struct Outlier {
    pub node: usize,
    /// The direction of the node from the centre of its zone's disc, in radians. The `distance` field is in
    /// multiples of the disc's radius.
    pub angle: f32,
    pub distance: f32,
    pub label: String,
}

/// The circles that represent the zones on the canvas, with their captions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Discs {
    pub centers: Vec<Point>,
    pub radius: f32,
    /// The centre position and text of each caption.
    pub labels: Vec<Label>,
}

impl Zones {
    /// Lays out the zones with space for outliers around each disc.
    pub fn lay_out(&self, size: Size) -> (Discs, Layout) {
        self.lay_out_with(size, |width, height| width.min(height) * SPAN)
    }

    /// Lays out the zones with discs as large as their captions allow.
    pub fn fill(&self, size: Size) -> (Discs, Layout) {
        self.lay_out_with(size, |width, height| {
            (width * 0.9).min(height - CAPTIONS_PX).max(width.min(height) / 2.0)
        })
    }

    /// `diameter` returns the size of a disc for the width and height that are available to its zone.
    fn lay_out_with(&self, Size { width, height }: Size, diameter: fn(f32, f32) -> f32) -> (Discs, Layout) {
        let Self { titles, of_nodes: zones, outliers } = self;
        let cell =
            |columns: usize| (width / columns as f32, height / titles.len().div_ceil(columns).max(1) as f32);
        let side = |columns: &usize| diameter(cell(*columns).0, cell(*columns).1);
        let columns = (1..=titles.len()).max_by(|a, b| side(a).total_cmp(&side(b))).unwrap_or(1);
        let (across, down) = cell(columns);
        let radius = side(&columns) / 2.0;
        let center = |at: usize| {
            Point::new(across * ((at % columns) as f32 + 0.5), down * ((at / columns) as f32 + 0.5))
        };
        let mut sizes = vec![0.0_f32; titles.len()];
        let mut turns = Vec::new();
        for zone in zones {
            turns.push(sizes[*zone]);
            sizes[*zone] += 1.0;
        }
        let place = |(zone, turn): (&usize, f32)| {
            center(*zone).offset_by_angle(
                turn * GOLDEN_ANGLE,
                radius * 0.88 * ((turn + 0.5) / (sizes[*zone] + 0.5)).sqrt(),
            )
        };
        let node_radius = (radius * 0.4 / sizes.iter().copied().fold(1.0, f32::max).sqrt()).clamp(1.5, 10.0);
        let mut layout = Layout {
            nodes: zones.iter().zip(turns).map(place).collect(),
            node_radius,
            shape: Shape::Levels,
            right_edge: Some(width),
            ..Layout::default()
        };
        let centers: Vec<Point> = (0..titles.len()).map(center).collect();
        let labels = centers.iter().zip(titles).flat_map(|(at, [above, below])| {
            [(-1.0, above), (1.0, below)]
                .map(|(side, text)| Label::new(Point::new(at.x, at.y + side * (radius + 11.0)), text.clone()))
        });
        let mut labels: Vec<_> = labels.collect();
        for outlier in outliers {
            let at = centers[zones[outlier.node]].offset_by_angle(outlier.angle, radius * outlier.distance);
            let at =
                Point::new(at.x.min(width - EDGE_PX).max(EDGE_PX), at.y.min(height - EDGE_PX).max(EDGE_PX));
            labels.push(Label::new(Point::new(at.x, at.y - node_radius - 11.0), outlier.label.clone()));
            layout.nodes[outlier.node] = at;
        }
        (Discs { labels, centers, radius }, layout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_inside_their_zone_without_overlap() {
        for (count, nodes, size) in [
            (1, 1, Size::new(900.0, 600.0)),
            (2, 1_000, Size::new(900.0, 600.0)),
            (5, 50, Size::new(370.0, 330.0)),
        ] {
            let zones: Vec<usize> = (0..nodes).map(|node| node % count).collect();
            let titles = vec![Default::default(); count];
            let (discs, layout) = Zones { titles, of_nodes: zones.clone(), outliers: vec![] }.lay_out(size);
            for (node, at) in layout.nodes.iter().enumerate() {
                assert!(at.distance(discs.centers[zones[node]]) + layout.node_radius < discs.radius);
                assert!(
                    layout.nodes[..node].iter().all(|other| other.distance(*at) > 2.0 * layout.node_radius)
                );
            }
        }
    }
}

//! Node labels. Long names are shortened so that they remain distinguishable.

use super::layout::{Layout, Names, Point, Shape};
use super::shapes::Label;
use rumormill_core::sort::sort_by;
use std::cmp::Ordering;

/// Maximum length of a node label in the Lab (the simulator), in characters.
pub const CHARS_MAX: usize = 6;

/// Estimated width of one character of a label.
const CHAR_PX: f32 = 6.2;
/// Minimum horizontal gap between two labels.
const GAP_PX: f32 = 3.0;
/// Minimum number of characters to which a node name is shortened for lack of space.
const CHARS_MIN: usize = 4;
/// Height of one line of label text.
const LINE_PX: f32 = 11.0;
/// Half the width of a typical node label, in pixels. Layouts position labels for this width, so a wider
/// label is moved further from its node.
const HALF_PX: f32 = 6.0;
/// Extra gap in pixels between a node and its label in the ring layout. It leaves space for the circle that
/// is drawn around a selected node.
const SELECTION_PX: f32 = 3.0;
/// The width in pixels that the ring layout leaves for node labels by default. If a label is wider, the ring
/// is made smaller.
const MARGIN_PX: f32 = 16.0;

/// Shortens each node name to at most `most` characters. The start of a name is kept if it is unique;
/// otherwise the part that differs from similar names is kept. `names` must be sorted.
pub fn shorten(names: &[impl AsRef<str>], most: usize) -> Vec<String> {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    let alike = |a: &str, b: &str| a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
    let cut = |(at, name): (usize, &&str)| {
        let before = at.checked_sub(1).map_or(0, |before| alike(name, names[before]));
        let alike = names.get(at + 1).map_or(0, |after| alike(name, after)).max(before);
        // Node names are ASCII, so byte offsets are character offsets. An ellipsis counts as one character.
        if name.len() <= most {
            (*name).to_owned()
        } else if alike + 2 <= most {
            [&name[..most - 1], "…"].concat()
        } else if name.len() - alike < most {
            ["…", &name[name.len() + 1 - most..]].concat()
        } else {
            // If `most` is 2, omit the trailing ellipsis, to leave space for the character that distinguishes
            // the name.
            let end = if most > 2 { "…" } else { "" };
            ["…", &name[alike..alike + (most - 2).max(1)], end].concat()
        }
    };
    names.iter().enumerate().map(cut).collect()
}

/// Arranges the nodes on a ring, leaving enough space on its left and right for the labels `names`.
pub fn ring(names: &[String], width: f32, height: f32) -> Layout {
    let room = (widest_px(names) - MARGIN_PX).clamp(0.0, width * 0.2);
    let mut layout = Layout::ring(names.len() as u32, width - 2.0 * room, height);
    layout.center.x += room;
    for place in &mut layout.nodes {
        place.x += room;
    }
    layout
}

/// Returns the centre and text of each node label that fits without overlap, shortened to at most `most`
/// characters. The labels of the nodes in `first` are placed before all others.
pub fn place_labels(layout: &Layout, names: &[String], most: usize, first: &[u32]) -> Vec<Label> {
    let names = shorten(names, most.min(fitting_chars(layout)));
    let mut places = layout.names();
    for &first in first.iter().rev() {
        let named = places.iter().position(|(_, node)| *node == first).map(|at| places.remove(at));
        let on_ring = || (layout.shape == Shape::Ring).then(|| (layout.label(first), first));
        places.splice(0..0, named.or_else(on_ring));
    }
    let mut labels: Vec<Label> = Vec::new();
    for (place, node) in places {
        let Some(name) = names.get(node as usize) else { continue };
        let half = half_px(name);
        let further = (half - HALF_PX).max(0.0);
        let place = match layout.shape {
            Shape::Ring => {
                let distance = place.distance(layout.center).max(1.0);
                let right = (place.x - layout.center.x) / distance;
                let down = (place.y - layout.center.y) / distance;
                Point::new(place.x + right * (further + SELECTION_PX), place.y + down * SELECTION_PX)
            }
            _ if layout.names == Names::Below => place,
            Shape::Grid { .. } => Point::new(place.x - further, place.y),
            Shape::Levels => Point::new(place.x + further, place.y),
        };
        let is_apart = |other: &Point, wide: f32, high: f32| {
            (place.x - other.x).abs() >= half + wide || (place.y - other.y).abs() >= high
        };
        let radius = layout.node_radius;
        let is_free = labels.iter().all(|other| is_apart(&other.at, half_px(&other.text) + GAP_PX, LINE_PX))
            && (layout.shape == Shape::Ring
                || layout.nodes.iter().all(|node| is_apart(node, radius, radius + LINE_PX / 2.0)));
        if is_free && layout.right_edge.is_none_or(|edge| place.x + half <= edge) {
            labels.push(Label::new(place, name.clone()));
        }
    }
    labels
}

/// Returns how many characters of a node label fit in `layout`, but at least `CHARS_MIN`.
fn fitting_chars(layout: &Layout) -> usize {
    let room_px = match (layout.shape, layout.names) {
        (Shape::Ring, _) | (_, Names::Nowhere) => f32::MAX,
        (_, Names::Below) => closest_px(layout),
        // In a crowded grid, only the first node of each row has a label. That label must fit between the
        // left edge of the canvas and the node.
        (Shape::Grid { .. }, _) => {
            layout.nodes.first().map_or(0.0, |node| node.x) - layout.node_radius - 10.0
        }
        (Shape::Levels, _) => closest_px(layout) - 2.0 * layout.node_radius - 5.0,
    };
    (((room_px - GAP_PX) / CHAR_PX) as usize).max(CHARS_MIN)
}

/// Returns the smallest distance between two nodes in a row.
fn closest_px(layout: &Layout) -> f32 {
    let mut nodes = layout.nodes.clone();
    sort_by(&mut nodes, |a, b| (a.y, a.x).partial_cmp(&(b.y, b.x)).unwrap_or(Ordering::Equal));
    let pairs = nodes.windows(2).filter(|pair| (pair[0].y - pair[1].y).abs() < 1.0);
    pairs.map(|pair| (pair[0].x - pair[1].x).abs()).fold(f32::MAX, f32::min)
}

pub fn widest_px(names: &[String]) -> f32 {
    names.iter().map(|name| 2.0 * half_px(name)).fold(0.0, f32::max)
}

/// Returns the corners of the box that a label covers.
pub fn bounds(Label { at, text }: &Label) -> (Point, Point) {
    let right = half_px(text) + 1.0;
    let down = LINE_PX / 2.0 + 1.0;
    (Point::new(at.x - right, at.y - down), Point::new(at.x + right, at.y + down))
}

fn half_px(name: &str) -> f32 {
    name.chars().count() as f32 * CHAR_PX / 2.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::broadcast::tree::Tree;

    #[test]
    fn shortened_names_remain_distinct() {
        let check = |names: &[&str], expected: &[&str]| assert_eq!(shorten(names, CHARS_MAX), expected);
        check(&["n1", "n2", "node-3"], &["n1", "n2", "node-3"]);
        check(&["berlin", "hamburg"], &["berlin", "hambu…"]);
        check(&["rumormill-0", "rumormill-1", "tab-7f3a"], &["…ill-0", "…ill-1", "tab-7…"]);
        check(&["ip-10-0-3-17.internal", "ip-10-0-4-2.internal"], &["…3-17…", "…4-2.…"]);
        check(&["node", "node-of-old"], &["node", "node-…"]);
        assert_eq!(shorten(&["db-1-7700", "db-2-7700"], 2), ["…1", "…2"]);
    }

    #[test]
    fn each_label_is_next_to_its_node() {
        let names = ["n1", "n2", "rumorm", "n4", "n5"].map(str::to_owned);
        let tree = Layout::tree(5, Tree { arity: 2, cycles: false }, 560.0, 400.0);
        for layout in [ring(&names, 560.0, 400.0), ring(&names, 300.0, 400.0), tree] {
            let labels = place_labels(&layout, &names, CHARS_MAX, &[]);
            assert_eq!(labels.len(), 5, "{:?}", layout.shape);
            for Label { at, text } in labels {
                let near = (0..5)
                    .min_by(|a, b| layout.nodes[*a].distance(at).total_cmp(&layout.nodes[*b].distance(at)));
                assert_eq!(near.map(|node| &names[node]), Some(&text), "{:?}", layout.shape);
            }
        }
    }

    #[test]
    fn labels_stay_on_canvas_without_overlap() {
        for count in [3_usize, 12, 50, 100, 400] {
            let names: Vec<String> = (0..count).map(|node| format!("db-{node:03}")).collect();
            for (width, height) in [(560.0, 560.0), (340.0, 400.0), (900.0, 500.0)] {
                let tree = Layout::tree(count as u32, Tree { arity: 2, cycles: false }, width, height);
                for layout in [ring(&names, width, height), Layout::grid(count as u32, width, height), tree] {
                    let labels = place_labels(&layout, &names, CHARS_MAX, &[]);
                    for (index, Label { at, text }) in labels.iter().enumerate() {
                        let half = half_px(text);
                        assert!(at.x - half > -1.0, "{count} on {width}: {at:?}");
                        assert!(at.x + half < width + 1.0, "{count} on {width}: {at:?}");
                        let over = labels[..index].iter().find(|Label { at: other, .. }| {
                            (at.x - other.x).abs() < 2.0 * half && (at.y - other.y).abs() < LINE_PX - 1.0
                        });
                        assert_eq!(over, None, "{text} of {count} on {width}");
                        let node = layout.nodes.iter().find(|node| {
                            (at.x - node.x).abs() < half && (at.y - node.y).abs() < layout.node_radius
                        });
                        assert_eq!(node, None, "{text} of {count} on {width}, {:?}", layout.shape);
                    }
                }
            }
        }
    }

    #[test]
    fn long_names_fit_and_priority_node_is_always_labelled() {
        for count in [2_usize, 7, 11, 20, 60, 400] {
            let names: Vec<String> = (0..count).map(|node| format!("ip-10-0-{node}-17.internal")).collect();
            for (width, height) in [(330.0, 400.0), (360.0, 500.0), (620.0, 140.0), (900.0, 500.0)] {
                let tree = Layout::tree(count as u32, Tree { arity: 2, cycles: false }, width, height);
                let level = Layout::by_parents(&vec![None; count], width, height);
                let ring = ring(&shorten(&names, 12), width, height);
                for layout in [ring, Layout::grid(count as u32, width, height), tree, level] {
                    let labels = place_labels(&layout, &names, 12, &[1]);
                    for Label { at, text } in &labels {
                        let half = half_px(text);
                        assert!(
                            at.x - half > -8.0,
                            "{text} of {count} on {width}, {:?}: {at:?}",
                            layout.shape
                        );
                        assert!(
                            at.x + half < width + 8.0,
                            "{text} of {count} on {width}, {:?}: {at:?}",
                            layout.shape
                        );
                    }
                    assert!(layout.shape != Shape::Ring || labels[0].at.distance(layout.nodes[1]) < 60.0);
                }
            }
        }
    }
}

//! Draws the matrix view, with one row per node and one column per member or write. A box marks each
//! membership status that contradicts the member's actual state.

use crate::browser::canvas::Size;
use crate::draw::labels::widest_px;
use crate::draw::layout::Point;
use crate::draw::nodes::{Node, State, WriteState, nodes};
use crate::draw::shapes::{Anchor, Color, Ink, Label, Layer, Shapes, label_layer, layer};
use crate::format::seconds;
use crate::protocol::{Mark, Matrix, MatrixCell, WriteLine};
use rumormill_core::Status;

/// The input for drawing the matrix view, which has one row per node and one column per member or write.
#[derive(Clone, Copy, Debug)]
pub struct MatrixScene<'a> {
    pub matrix: &'a Matrix,
    /// The names of all nodes, shortened to fit as labels.
    pub names: &'a [String],
    /// The write that each column represents; `None` if the columns represent members.
    pub writes: Option<&'a [WriteLine]>,
    /// The actual node states; empty if unknown.
    pub marks: &'a [Mark],
    pub selected: Option<u32>,
    pub size: Size,
}

/// Margins for the row labels, the column labels and the other edges.
const LEFT: f32 = 48.0;
const TOP: f32 = 72.0;
const EDGE: f32 = 14.0;
/// The height reserved below the matrix for its legend, in pixels.
const FOOT: f32 = 34.0;
const CELL_MAX: f32 = 28.0;
/// Maximum width in pixels of a matrix column that represents a write. Such columns are wide because their
/// labels are long.
const WRITE_CELL_WIDE: f32 = 74.0;

#[derive(Clone, Copy, Debug, PartialEq)]
struct Cells {
    left: f32,
    cell_width: f32,
    cell_height: f32,
    rows: u32,
    columns: u32,
    /// The number of rows in each block. If the write matrix is too tall, its rows wrap into blocks placed
    /// side by side.
    rows_per_block: u32,
    block_wide: f32,
}

impl MatrixScene<'_> {
    fn cells(&self) -> Cells {
        let columns = self.matrix.columns.max(1);
        let rows = (self.matrix.cells.len() as u32).div_ceil(columns);
        let Size { width, height } = self.size;
        let room_wide = width - LEFT - EDGE;
        let room_high = height - TOP - FOOT;
        if self.writes.is_some() {
            let cell_height = (room_high / rows.max(1) as f32).clamp(12.0, CELL_MAX);
            let rows_per_block = ((room_high / cell_height) as u32).clamp(1, rows.max(1));
            let blocks = rows.div_ceil(rows_per_block).max(1);
            let block_wide = (width - EDGE) / blocks as f32;
            let cell_width = ((block_wide - LEFT) / columns as f32).clamp(3.0, WRITE_CELL_WIDE);
            return Cells { left: LEFT, cell_width, cell_height, rows, columns, rows_per_block, block_wide };
        }
        let side = (room_wide / columns as f32).min(room_high / rows.max(1) as f32).clamp(1.0, CELL_MAX);
        let left = LEFT + ((room_wide - side * columns as f32) / 2.0).max(0.0);
        Cells {
            left,
            cell_width: side,
            cell_height: side,
            rows,
            columns,
            rows_per_block: rows.max(1),
            block_wide: width,
        }
    }

    /// Returns the node whose row contains `point`.
    pub fn hit(&self, point: Point) -> Option<u32> {
        let cells = self.cells();
        if point.y < TOP {
            return None;
        }
        let row = ((point.y - TOP) / cells.cell_height) as u32;
        let block = (point.x / cells.block_wide) as u32;
        let row = Some(row).filter(|row| *row < cells.rows_per_block)? + block * cells.rows_per_block;
        (row < cells.rows).then_some(self.matrix.first + row)
    }

    /// Returns the matrix's drawing layers, bottom first.
    pub fn layers(&self) -> Vec<Layer> {
        let cells = self.cells();
        let mut layers = vec![self.names(&cells), self.headings(&cells)];
        layers.extend(self.actual_states(&cells));
        layers.extend(self.cell_layers(&cells));
        if let Some(row) = self.selected.and_then(|node| node.checked_sub(self.matrix.first))
            && row < cells.rows
        {
            let from = cells.corner(row, 0);
            let to = Point::new(from.x + cells.cell_width * cells.columns as f32, from.y + cells.cell_height);
            let from = Point::new(from.x - 2.0, from.y);
            layers.push(layer(Color::Focus, 1.0, Ink::Stroke(1.5), Shapes::Boxes(vec![(from, to)])));
        }
        layers.retain(|layer| !layer.shapes.is_empty());
        layers
    }

    fn name(&self, at: u32) -> String {
        self.names.get((self.matrix.first + at) as usize).cloned().unwrap_or_default()
    }

    fn names(&self, cells: &Cells) -> Layer {
        let every = (12.0 / cells.cell_height).ceil().max(1.0) as usize;
        let name = |row: u32| {
            let corner = cells.corner(row, 0);
            Label::new(Point::new(corner.x - 8.0, corner.y + cells.cell_height / 2.0), self.name(row))
        };
        let names = (0..cells.rows).step_by(every).map(name).collect();
        label_layer(Anchor::End, names)
    }

    fn headings(&self, cells: &Cells) -> Layer {
        let cell_width = if self.writes.is_none() { (widest_px(self.names) + 6.0).max(26.0) } else { 26.0 };
        let every = (cell_width / cells.cell_width).ceil().max(1.0) as usize;
        let blocks = cells.rows.div_ceil(cells.rows_per_block.max(1));
        let mut labels = Vec::new();
        for block in 0..blocks {
            for column in (0..cells.columns).step_by(every) {
                let center = cells.center(block * cells.rows_per_block, column);
                let text = match self.writes.map(|writes| writes.get(column as usize)) {
                    None => self.name(column),
                    Some(Some(write)) if cells.cell_width >= 56.0 => {
                        labels.push(Label::new(Point::new(center.x, TOP - 7.0), seconds(write.at_us)));
                        short(&write.key)
                    }
                    Some(Some(write)) => ["#", &write.number.to_string()].concat(),
                    Some(None) => continue,
                };
                labels.push(Label::new(Point::new(center.x, TOP - 20.0), text));
            }
        }
        label_layer(Anchor::Middle, labels)
    }

    /// Draws the members' actual states below the column labels, for comparison.
    fn actual_states(&self, cells: &Cells) -> Vec<Layer> {
        if self.writes.is_some() {
            return Vec::new();
        }
        let node = |column: u32| {
            let mark = self.marks.get((self.matrix.first + column) as usize)?;
            // The column header shows only whether the node is running, not whether it has the write.
            let node = mark.node(Point::new(cells.center(0, column).x, TOP - 8.0));
            let state = if mark.state.is_up() { State::Alive } else { node.state };
            Some(Node { state, write: WriteState::Lacks, ..node })
        };
        let as_they_are: Vec<Node> = (0..cells.columns).filter_map(node).collect();
        nodes(&as_they_are, (cells.cell_width * 0.3).clamp(0.8, 4.0))
    }

    fn cell_layers(&self, cells: &Cells) -> Vec<Layer> {
        let size = cells.cell_width.min(cells.cell_height);
        let radius = (size * 0.34).clamp(0.6, 8.0);
        let mut known_of = Vec::new();
        let mut wrong = Vec::new();
        for (index, known) in (0..).zip(&self.matrix.cells) {
            let row = index / cells.columns;
            let column = index % cells.columns;
            let at = cells.center(row, column);
            let (state, write) = match known {
                MatrixCell::NotRunning => continue,
                MatrixCell::No => (State::Unknown, WriteState::Lacks),
                MatrixCell::Unrecorded => (State::Alive, WriteState::Unknown),
                MatrixCell::Yes => (State::Alive, WriteState::Has),
                MatrixCell::Status(status) => (Some(*status).into(), WriteState::Lacks),
            };
            known_of.push(Node { at, state, write });
            let truth = self.marks.get((self.matrix.first + column) as usize).map(|mark| mark.state.is_up());
            if self.writes.is_none() && is_wrong(*known, truth) {
                let half = size * 0.5 - 0.5;
                let corner = |sign: f32| Point::new(at.x + sign * half, at.y + sign * half);
                wrong.push((corner(-1.0), corner(1.0)));
            }
        }
        let mut layers = nodes(&known_of, radius);
        layers.push(layer(Color::Suspect, 1.0, Ink::Stroke(1.0), Shapes::Boxes(wrong)));
        layers
    }
}

impl Cells {
    fn corner(&self, row: u32, column: u32) -> Point {
        let block = row / self.rows_per_block;
        let line = row % self.rows_per_block;
        let x = self.left + block as f32 * self.block_wide + column as f32 * self.cell_width;
        Point::new(x, TOP + line as f32 * self.cell_height)
    }

    fn center(&self, row: u32, column: u32) -> Point {
        let corner = self.corner(row, column);
        Point::new(corner.x + self.cell_width / 2.0, corner.y + self.cell_height / 2.0)
    }
}

/// Returns `true` if the status that a node reports for a member contradicts that member's actual state.
fn is_wrong(known: MatrixCell, is_up: Option<bool>) -> bool {
    let MatrixCell::Status(status) = known else { return false };
    match is_up {
        Some(true) => matches!(status, Status::Suspect | Status::Down | Status::Left),
        Some(false) => matches!(status, Status::Alive | Status::Joining),
        None => false,
    }
}

fn short(key: &str) -> String {
    if key.chars().count() <= 9 { key.to_owned() } else { key.chars().take(8).chain(['…']).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::NodeState;

    const UP: Mark = Mark { state: NodeState::Alive, write: WriteState::Lacks };
    const DOWN: Mark = Mark { state: NodeState::Down, write: WriteState::Lacks };

    fn matrix_scene<'a>(matrix: &'a Matrix, marks: &'a [Mark]) -> MatrixScene<'a> {
        MatrixScene {
            matrix,
            names: &[],
            writes: None,
            marks,
            selected: Some(1),
            size: Size::new(600.0, 400.0),
        }
    }

    #[test]
    fn statuses_have_shapes_and_incorrect_ones_are_boxed() {
        let alive = MatrixCell::Status(Status::Alive);
        let cells = vec![alive, alive, MatrixCell::NotRunning, MatrixCell::NotRunning];
        let matrix = Matrix { first: 0, columns: 2, cells };
        let layers = matrix_scene(&matrix, &[UP, DOWN]).layers();
        let boxes: Vec<_> = layers.iter().filter(|layer| matches!(layer.shapes, Shapes::Boxes(_))).collect();
        assert_eq!(boxes.len(), 2, "the selected row and one incorrect status");
        assert!(boxes.iter().any(|layer| layer.color == Color::Suspect));
        assert!(!is_wrong(MatrixCell::Status(Status::Down), Some(false)));
        assert!(is_wrong(MatrixCell::Status(Status::Suspect), Some(true)));
        assert!(!is_wrong(MatrixCell::Status(Status::Suspect), Some(false)));
    }

    #[test]
    fn click_hits_row_under_pointer() {
        for rows in [3_u32, 100] {
            let matrix =
                Matrix { first: 50, columns: rows, cells: vec![MatrixCell::No; (rows * rows) as usize] };
            let matrix_scene = matrix_scene(&matrix, &[]);
            let cells = matrix_scene.cells();
            for row in [0, 1, rows - 1] {
                assert_eq!(matrix_scene.hit(cells.center(row, rows - 1)), Some(50 + row));
            }
            assert_eq!(matrix_scene.hit(Point::new(60.0, 3.0)), None);
        }
    }

    #[test]
    fn write_rows_wrap_into_blocks_that_fit() {
        let matrix = Matrix { first: 0, columns: 8, cells: vec![MatrixCell::Yes; 800] };
        let matrix_scene = MatrixScene { writes: Some(&[]), ..matrix_scene(&matrix, &[]) };
        let cells = matrix_scene.cells();
        for row in 0..100 {
            let place = cells.center(row, 7);
            assert!(place.x < 600.0, "{row}: {place:?}");
            assert!(place.y < 400.0, "{row}: {place:?}");
            assert_eq!(matrix_scene.hit(place), Some(row));
        }
        assert!(matrix_scene.layers().iter().all(|layer| layer.color != Color::Suspect));
    }

    #[test]
    fn long_keys_are_shortened() {
        assert_eq!([short("color"), short("configuration")], ["color", "configur…"]);
    }
}

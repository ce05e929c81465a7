//! Drags a node in the zone view, which changes its latency.

use crate::draw::layout::Point;
use crate::draw::views::ViewKind;
use crate::protocol::Operation;
use crate::viewer::driver::HIT_SLACK_PX;
use crate::viewer::model::state::Viewer;
use crate::viewer::picture::canvases::Canvases;

/// The latest press of the pointer.
#[derive(Debug, Default)]
pub(super) struct Drag {
    /// The node on which the pointer is held down.
    node: Option<u32>,
    /// The position at which the pointer was pressed.
    from: Point,
    /// Whether the node was dragged. If so, the click event that follows is ignored.
    pub(super) has_moved: bool,
}

impl Drag {
    pub(super) fn start(at: Point, viewer: &Viewer, canvases: &Canvases) -> Self {
        let node = match viewer.display.view_kind {
            ViewKind::Zones => canvases.figure.layout.hit(at, HIT_SLACK_PX),
            _ => None,
        };
        Self { node, from: at, has_moved: false }
    }

    /// Previews the node at `at`. Returns `false` if no node is being dragged.
    pub(super) fn move_to(&mut self, at: Point, viewer: &Viewer, canvases: &mut Canvases) -> bool {
        let Some(node) = self.node else { return false };
        self.has_moved |= self.from.distance(at) > HIT_SLACK_PX;
        if self.has_moved {
            canvases.pending_move = viewer.move_to(node, at, &canvases.figure.discs);
        }
        self.has_moved
    }

    /// Ends the drag, and returns the operation that moves the node.
    pub(super) fn release(&mut self, canvases: &mut Canvases) -> Option<Operation> {
        self.node = None;
        canvases.pending_move.take()
    }
}

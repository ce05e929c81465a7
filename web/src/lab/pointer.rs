//! Pointer handling: clicks select items, and nodes can be dragged in the zone view.

use crate::draw::{layout::Point, scene::Hit};
use crate::lab::component::Lab;
use crate::lab::model::action::{Action, ViewKind};
use crate::lab::panel::picture_panel::Pointer;
use crate::protocol::MessageRef;
use yew::prelude::*;

/// How far from a node a click can be and still select it, in pixels.
const HIT_SLACK_PX: f32 = 10.0;

impl Lab {
    /// Handles a pointer event. Returns `false` if it has no effect.
    pub(in crate::lab) fn on_pointer(&mut self, ctx: &Context<Self>, pointer: Pointer, at: Point) -> bool {
        let view = self.view.borrow();
        match (pointer, self.canvas_set.held) {
            (Pointer::Down, _) => {
                let may_drag = view.view_kind == ViewKind::Zones && view.replay.is_none();
                self.canvas_set.held = self
                    .canvas_set
                    .figure
                    .layout
                    .hit(at, HIT_SLACK_PX)
                    .filter(|_| may_drag)
                    .map(|node| (node, at));
                self.was_dragged = false;
            }
            (Pointer::Moved, Some((node, from))) if self.was_dragged || from.distance(at) > HIT_SLACK_PX => {
                (self.canvas_set.moving, self.was_dragged) =
                    (view.move_to(node, at, &self.canvas_set.figure.discs), true);
            }
            (Pointer::Up, Some(_)) => {
                drop(view);
                self.canvas_set.held = None;
                if let Some(operation) = self.canvas_set.moving.take() {
                    self.on_action(ctx, Action::Do(operation));
                }
            }
            (Pointer::Click, _) if !self.was_dragged => {
                drop(view);
                self.on_click(ctx, at);
            }
            _ => return false,
        }
        true
    }

    /// Selects the node or message at `at`, or clears the selection.
    fn on_click(&mut self, ctx: &Context<Self>, at: Point) {
        let view = self.view.borrow();
        let paint_options = self.paint_options(ctx, &view);
        let hit = self.canvas_set.hit(&view, &self.frame, &paint_options, at, HIT_SLACK_PX);
        drop(view);
        self.is_pointed = hit.is_some();
        self.dispatch(match hit {
            Some(Hit::Message(message)) => Action::Message(Some(MessageRef::Id(message))),
            Some(Hit::Node(node)) => Action::Select(Some(node)),
            None => Action::Select(None),
        });
        self.update_url(ctx);
    }
}

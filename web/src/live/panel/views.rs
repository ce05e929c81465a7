//! The panel that shows the members in the selected view, with that view's options. It chooses the component
//! for the view, and the component renders the content.

use crate::lab::model::view_kind::ViewKind;
use crate::lab::panel::view_options::{track_selector, views, window};
use crate::live::component::Live;
use crate::live::model::state::{Revisions, View};
use crate::live::msg::Msg;
use crate::live::panel::beliefs::BeliefsMatrix;
use crate::live::panel::connect_bar::seen_from;
use crate::live::panel::members::MembersTable;
use crate::live::picture::{input::tree_of_strategy, view::PictureView};
use crate::live::session::Model;
use crate::ui::{Check, in_parts};
use rumormill_core::sort::sort;
use yew::prelude::*;

/// The HTML `id` of the element that contains the cluster diagram and its controls.
pub(in crate::live) const PICTURE_ID: &str = "live-picture";

/// The selectable time windows of the sequence diagram, in microseconds, with their labels.
const WINDOWS: [(u64, &str); 3] = [(4_000_000, "4 s"), (16_000_000, "16 s"), (60_000_000, "60 s")];

/// Maximum number of keys in the selector for the tracked key. Any key can be tracked from the key list.
const KEYS_MAX: usize = 40;

impl Live {
    /// Renders the members in the selected view.
    pub(in crate::live) fn members_panel(
        &self,
        ctx: &Context<Self>,
        model: &Model,
        revisions: &Revisions,
        now_ms: u64,
    ) -> Html {
        let link = ctx.link();
        let on_select = link.callback(Msg::Select);
        let revision = (revisions.members, revisions.around);
        let has_tree = tree_of_strategy(&model.view.borrow()).is_some();
        let view = self.session.model().view.borrow();
        let shown = match self.view_kind(model) {
            ViewKind::Matrix => html! { <BeliefsMatrix model={model.clone()} {revision} {now_ms} /> },
            ViewKind::Table => html! {
                <MembersTable model={model.clone()} {revision} {now_ms}
                    selected={self.selected.clone()} {on_select} />
            },
            view_kind => {
                // The sequence diagram must update with the event feed. The other views show ages, and update
                // with the clock.
                let last = if view_kind == ViewKind::Sequence { revisions.feed } else { now_ms };
                html! {
                    <PictureView model={model.clone()} canvas={self.picture.clone()} {view_kind}
                        revision={[revisions.members, revisions.around, last]} selected={self.selected.clone()} {on_select}
                        window_us={self.window_us} from_all={self.from_all} on_message={link.callback(Msg::MessageOfPicture)}
                        inspected={view.around.message.as_ref().map(|it| it.message.clone())}
                        active={ctx.props().active} is_dark={ctx.props().is_dark} />
                }
            }
        };
        let seen = model.view.borrow();
        let seen_through = seen.node().filter(|_| seen.is_current());
        let scrolls = (!self.shown.is_drawn()).then_some("live-scrolls");
        html! {
            <section class={classes!("panel", "lab-picture", "live-picture", scrolls)} id={PICTURE_ID} tabindex="-1" aria-label="Members"
                data-testid="live-members">
                <header class="picture-head">
                    { seen_from(self.reachable(&view), seen_through, link.callback(Msg::ConnectTo),
                        link.callback(|()| Msg::Elsewhere)) }
                    <div class="view-options" data-testid="live-options">
                        { self.by_key(ctx, model) }
                        if self.shown == ViewKind::Sequence {
                            { window("live-window", &WINDOWS, self.window_us, link.callback(Msg::Window)) }
                            <Check label="Ask all" id="live-talk-all" checked={self.from_all} onchange={link.callback(Msg::FromAll)} />
                        }
                        { views("live-view", self.view_kind(model), has_tree, true, link.callback(Msg::Show)) }
                    </div>
                </header>
                if let Some(words) = self.caption(model) {
                    <p class="live-caption" data-testid="live-caption">{ in_parts(&words) }</p>
                }
                <div class="live-shown">{ shown }</div>
            </section>
        }
    }

    /// Returns the view to display. If the broadcast strategy has no computable tree, the propagation tree
    /// replaces the broadcast tree.
    fn view_kind(&self, model: &Model) -> ViewKind {
        match self.shown {
            ViewKind::Tree if tree_of_strategy(&model.view.borrow()).is_none() => ViewKind::Propagation,
            view_kind => view_kind,
        }
    }

    /// Renders the selector for the tracked key, by which members are coloured.
    fn by_key(&self, ctx: &Context<Self>, model: &Model) -> Html {
        let view = model.view.borrow();
        let follows_write = self.view_kind(model) == ViewKind::Propagation && view.around.measured.is_some();
        if follows_write || (view.entries.is_empty() && self.sought.is_none()) {
            return Html::default();
        }
        // The option with an empty value selects no specific key. The values of the other options are keys
        // prefixed with `=`.
        let onchange =
            ctx.link().callback(|value: String| Msg::Seek(value.strip_prefix('=').map(str::to_owned)));
        let value = |key: &str| ["=", key].concat();
        let keys = key_choices(&view, self.sought.as_deref()).into_iter().map(|key| (value(&key), key));
        let choices = [(String::new(), "a recent key".to_owned())].into_iter().chain(keys).collect();
        track_selector("live-by-key", self.sought.as_deref().map(value), choices, onchange)
    }

    /// Returns the caption that explains the current view, if it needs one.
    fn caption(&self, model: &Model) -> Option<String> {
        let view = model.view.borrow();
        match (self.view_kind(model), &view.around.measured) {
            (ViewKind::Tree, _) => {
                Some("Below each, to whom it sends what is new; dashed, back to the start".to_owned())
            }
            (ViewKind::Propagation, Some(measure)) => Some(format!(
                "Below each, who had “{}” from it, as written through {}; no line leads to the others",
                measure.key, measure.origin
            )),
            (ViewKind::Propagation, None) => {
                Some("Write through this node to see the way that the write takes".to_owned())
            }
            _ => view.around.sought.as_ref().map(|sought| sought.words(&view)),
        }
    }
}

/// Returns the options for the tracked key, sorted by name: the most recently changed keys, and `chosen`.
fn key_choices(view: &View, chosen: Option<&str>) -> Vec<String> {
    // Keep only the newest `KEYS_MAX` keys, newest first. In a large store, most entries are older and cost
    // only one search.
    let mut keys: Vec<(u64, &str)> = Vec::new();
    for ((key, _), entry) in view.entries.iter() {
        let changed_ms = entry.changed_ms.unwrap_or_default();
        let at = keys.partition_point(|(newer_ms, _)| *newer_ms >= changed_ms);
        if at < KEYS_MAX {
            keys.insert(at, (changed_ms, key));
            keys.truncate(KEYS_MAX);
        }
    }
    let mut keys: Vec<String> = keys.into_iter().map(|(_, key)| key.to_owned()).collect();
    keys.extend(chosen.map(str::to_owned));
    sort(&mut keys);
    keys.dedup();
    keys
}

//! The panel in which the members are shown, in one of several ways, and what can be chosen for each. It picks the component;
//! what that shows is its own business.

use crate::lab::model::view_kind::ViewKind;
use crate::lab::panel::view_options::views;
use crate::live::model::state::{Revisions, View};
use crate::live::panel::beliefs::BeliefsMatrix;
use crate::live::panel::connect_bar::seen_from;
use crate::live::panel::members::MembersTable;
use crate::live::panel::status;
use crate::live::picture::graph::{PictureView, tree_of_strategy};
use crate::live::picture::lanes_view::{LanesView, WINDOWS};
use crate::live::place::{Live, Msg};
use crate::live::session::Model;
use crate::ui::{Check, Choice, Segmented, Select};
use rumormill_core::sort::sort;
use yew::prelude::*;

/// The `id` of the picture with what stands in its corners.
pub(in crate::live) const PICTURE_ID: &str = "live-picture";

/// Most keys that can be chosen from the list. Any key can be chosen where the keys stand.
const KEYS_MAX: usize = 40;

impl Live {
    /// The members as the user wants to see them.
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
        let shown = match self.view_kind(model) {
            ViewKind::Matrix => html! { <BeliefsMatrix model={model.clone()} {revision} {now_ms} /> },
            ViewKind::Table => html! {
                <MembersTable model={model.clone()} {revision} {now_ms}
                    selected={self.selected.clone()} {on_select} />
            },
            ViewKind::SpaceTime => self.space_time(ctx, model, revisions),
            view_kind => html! {
                <PictureView model={model.clone()} canvas={self.picture.clone()} {view_kind} {revision}
                    {now_ms} selected={self.selected.clone()} {on_select}
                    active={ctx.props().active} is_dark={ctx.props().is_dark} />
            },
        };
        let view = self.session.model().view.borrow();
        let seen_through = view.node().filter(|_| view.is_current());
        let scrolls = (!self.shown.is_drawn()).then_some("live-scrolls");
        html! {
            <section class={classes!("panel", "lab-picture", "live-picture", scrolls)} id={PICTURE_ID} tabindex="-1" aria-label="Members"
                data-testid="live-members">
                <header class="picture-head">
                    { seen_from(status::reachable_members(&view), seen_through, link.callback(Msg::ConnectTo),
                        link.callback(|()| Msg::Elsewhere)) }
                    <div class="view-options" data-testid="live-options">
                        { self.by_key(ctx, model) }
                        if self.shown == ViewKind::SpaceTime {
                            { self.lanes_options(ctx) }
                        }
                        { views("live-view", self.view_kind(model), has_tree, true, link.callback(Msg::Show)) }
                    </div>
                </header>
                if let Some(words) = self.caption(model) {
                    <p class="live-caption" data-testid="live-caption">{ words }</p>
                }
                <div class="live-shown">{ shown }</div>
            </section>
        }
    }

    /// What there is to show: where the strategy has no tree, the way of the write stands in its place.
    fn view_kind(&self, model: &Model) -> ViewKind {
        match self.shown {
            ViewKind::Tree if tree_of_strategy(&model.view.borrow()).is_none() => ViewKind::Way,
            view_kind => view_kind,
        }
    }

    fn space_time(&self, ctx: &Context<Self>, model: &Model, revisions: &Revisions) -> Html {
        let link = ctx.link();
        let looked = self.session.model().view.borrow().around.message.as_ref().map(|it| it.message.clone());
        let revision = [revisions.members, revisions.around, revisions.feed];
        html! {
            <LanesView model={model.clone()} canvas={self.picture.clone()} {revision} window_us={self.window_us} {looked}
                from_all={self.from_all} selected={self.selected.clone()} on_select={link.callback(Msg::Select)}
                on_message={link.callback(Msg::MessageOfPicture)} active={ctx.props().active} is_dark={ctx.props().is_dark} />
        }
    }

    fn lanes_options(&self, ctx: &Context<Self>) -> Html {
        let choices =
            WINDOWS.iter().map(|(us, words)| Choice::new(us.to_string(), *words)).collect::<Vec<_>>();
        html! {
            <>
                <Segmented label="Time shown" name="live-window" value={self.window_us.to_string()} {choices}
                    onchange={ctx.link().batch_callback(|word: AttrValue| word.parse().ok().map(Msg::Window))} />
                <Check label="Ask all" id="live-talk-all" checked={self.from_all}
                    onchange={ctx.link().callback(Msg::FromAll)} />
            </>
        }
    }

    /// By what members are coloured: by what they know of all, or of one key.
    fn by_key(&self, ctx: &Context<Self>, model: &Model) -> Html {
        let view = model.view.borrow();
        if view.entries.is_empty() && self.sought.is_none() {
            return Html::default();
        }
        // The first choice is no key.
        let onchange =
            ctx.link().callback(|value: String| Msg::Seek(value.strip_prefix('=').map(str::to_owned)));
        let value = |key: &str| AttrValue::from(["=", key].concat());
        let keys = key_choices(&view, self.sought.as_deref()).into_iter();
        let options = keys.map(|key| (value(&key), AttrValue::from(key)));
        let options: Vec<_> = [("".into(), "the latest write".into())].into_iter().chain(options).collect();
        html! {
            <label class="by-write live-by-key">
                <span class="muted">{ "Who has" }</span>
                <Select testid="live-by-key" value={self.sought.as_deref().map(value).unwrap_or_default()} {options}
                    {onchange} />
            </label>
        }
    }

    /// How the view is to be read, if that is not plain.
    fn caption(&self, model: &Model) -> Option<String> {
        let view = model.view.borrow();
        match (self.view_kind(model), &view.around.measured) {
            (ViewKind::Tree, _) => {
                Some("Below each, to whom it sends what is new; dashed, back to the start".to_owned())
            }
            (ViewKind::Way, Some(measure)) => Some(format!(
                "Below each, who had {} from it; at the bottom, who is not known to have it",
                measure.key
            )),
            (ViewKind::Way, None) => {
                Some("Write through this node to see the way that the write takes".to_owned())
            }
            _ => view.around.sought.as_ref().map(|sought| sought.words(&view)),
        }
    }
}

/// The keys that can be chosen: those that changed last, in order of their names, and the chosen one in any case.
fn key_choices(view: &View, chosen: Option<&str>) -> Vec<String> {
    // The newest first. Most of a large store is older than all of them, and costs one look.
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

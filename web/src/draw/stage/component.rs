//! Renders the stage: its headline, its canvas, its legend, and the menu of a node.
//!
//! The canvas is a single tab stop, and contains a list of the nodes for screen readers. Animation frames only paint it,
//! unless the headline has changed.

use super::layers::layers;
use super::ring::Ring;
use super::scene::{Dot, LegendItem, Scene, StageNode};
use crate::browser::time::{Frames, now_ms};
use crate::browser::{Listener, canvas::place_of, page};
use crate::draw::keys::step;
use crate::draw::layout::Point;
use crate::draw::painter::Painter;
use crate::draw::symbols::to_svg;
use yew::prelude::*;

/// The time for which the stage requests a scene.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Moment {
    /// The time on the browser's clock, in milliseconds.
    pub now_ms: f64,
    /// Whether the user prefers reduced motion. The scene then has the latest results, and no dots.
    pub is_still: bool,
}

/// An entry in the menu of a node.
#[derive(Debug, Clone, PartialEq)]
pub struct MenuItem {
    pub label: String,
    pub testid: &'static str,
    pub onclick: Callback<()>,
}

#[derive(Debug, PartialEq, Properties)]
pub struct StageProps {
    pub scene: Callback<Moment, Scene>,
    /// Returns the menu of the node with this name.
    pub menu: Callback<String, Vec<MenuItem>>,
    /// Whether a click performs the first entry of the menu instead of opening it.
    #[prop_or_default]
    pub acts_on_click: bool,
    /// The start of the HTML IDs, which distinguishes the stages of one page.
    #[prop_or(AttrValue::Static("stage"))]
    pub id: AttrValue,
    /// Whether the headline is that of the page, and so is a heading.
    #[prop_or(true)]
    pub has_heading: bool,
    pub canvas: NodeRef,
    /// Identifies what the stage shows. A new subject ends a pause.
    #[prop_or_default]
    pub subject: AttrValue,
    /// Whether the stage is visible.
    pub is_active: bool,
    pub is_dark: bool,
    /// Controls of the motion, which precede the pause button.
    #[prop_or_default]
    pub children: Html,
}

#[derive(Debug)]
pub enum Msg {
    Frame,
    ReducedMotion(bool),
    TogglePause,
    Hover(PointerEvent),
    Leave,
    Click(MouseEvent),
    Key(KeyboardEvent),
    MenuKey(usize, KeyboardEvent),
    CloseMenu,
    /// The user has pressed the pointer outside the picture.
    DismissMenu,
}

#[derive(Debug, Default)]
pub struct Stage {
    painter: Painter,
    ring: Ring,
    scene: Scene,
    /// The name of the node under the pointer or the keyboard cursor.
    selected: Option<String>,
    has_menu: bool,
    /// The HTML `id` of the element to focus after the next render.
    focus: Option<String>,
    is_paused: bool,
    is_still: bool,
    frames: Option<Frames>,
    /// Present while the menu is open.
    outside_press: Option<Listener>,
    _motion: Option<Listener>,
}

impl Component for Stage {
    type Message = Msg;
    type Properties = StageProps;

    fn create(ctx: &Context<Self>) -> Self {
        let on_motion = ctx.link().callback(Msg::ReducedMotion);
        let _motion = page::on_media_change(page::REDUCED_MOTION, move |is_still| on_motion.emit(is_still));
        let mut stage = Self { is_still: page::matches(page::REDUCED_MOTION), _motion, ..Self::default() };
        stage.read_scene(ctx.props());
        stage
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &StageProps) -> bool {
        self.is_paused &= ctx.props().subject == old.subject;
        self.read_scene(ctx.props());
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Frame => {
                let has_new_headline = self.read_scene(ctx.props());
                self.paint(ctx.props());
                return has_new_headline;
            }
            Msg::ReducedMotion(is_still) => {
                self.is_still = is_still;
                self.is_paused = false;
                self.read_scene(ctx.props());
            }
            Msg::TogglePause => self.is_paused = !self.is_paused && !self.scene.is_at_rest,
            Msg::Hover(_) | Msg::Leave if self.has_menu => return false,
            Msg::Hover(event) => return self.select(self.node_at(&event)),
            Msg::Leave => return self.select(None),
            Msg::Click(event) => {
                self.select(self.node_at(&event));
                self.activate(ctx.props());
            }
            Msg::Key(event) => return self.on_key(ctx.props(), &event),
            Msg::MenuKey(position, event) => return self.on_menu_key(ctx.props(), position, &event),
            Msg::DismissMenu => {
                self.has_menu = false;
                self.selected = None;
            }
            Msg::CloseMenu => {
                // The effect of the entry must be visible.
                self.is_paused = false;
                self.close_menu(ctx.props());
            }
        }
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let link = ctx.link();
        let scene = &self.scene;
        let selected = self.selected_index();
        let id = &ctx.props().id;
        let option =
            |(index, node): (usize, &StageNode)| self.option(id, index, node, selected == Some(index));
        let headline_tag = if ctx.props().has_heading { "h2" } else { "b" };
        let label = match ctx.props().acts_on_click {
            true => "Nodes. The arrow keys select a node, and Enter writes there.",
            false => "Nodes. The arrow keys select a node, and Enter opens its menu.",
        };
        html! {
            <div class="stage" data-testid="gossip-stage" data-playing={scene.is_playing.to_string()}>
                <header class="stage-head">
                    <div class="stage-title" aria-live="polite" aria-atomic="true" aria-busy={scene.is_playing.to_string()}>
                        <@{headline_tag} data-testid="stage-headline">{ &scene.headline }</@>
                        <p data-testid="stage-detail">{ &scene.detail }</p>
                    </div>
                    <div class="stage-controls">
                        if !self.is_still {
                            { ctx.props().children.clone() }
                            <button type="button" class="button button-quiet" data-testid="stage-pause"
                                aria-disabled={scene.is_at_rest.then_some("true")}
                                onclick={link.callback(|_| Msg::TogglePause)}>{ if self.is_paused { "Resume" } else { "Pause" } }</button>
                        }
                    </div>
                </header>
                <div class="stage-picture" id={picture_id(id)}>
                    <canvas ref={ctx.props().canvas.clone()} id={format!("{id}-canvas")} tabindex="0" role="listbox"
                        class={selected.map(|_| "is-pointing")} title={selected.map(|index| describe(&scene.nodes[index]))}
                        aria-label={label}
                        aria-activedescendant={selected.map(|index| format!("{id}-node-{index}"))}
                        data-testid="stage-canvas" data-dots={self.list_dots()}
                        onpointermove={link.callback(Msg::Hover)} onpointerleave={link.callback(|_| Msg::Leave)}
                        onclick={link.callback(Msg::Click)} onkeydown={link.callback(Msg::Key)}>
                        { for scene.nodes.iter().enumerate().map(option) }
                    </canvas>
                    if self.has_menu && let Some(index) = selected { { self.menu(ctx, index) } }
                </div>
                <div class="stage-foot">
                    <ul class="stage-legend" aria-label="Legend">{ for scene.legend.iter().map(legend_item) }</ul>
                    if !scene.note.is_empty() { <p class="stage-note" data-testid="stage-note">{ &scene.note }</p> }
                </div>
            </div>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        let props = ctx.props();
        let on_frame = ctx.link().callback(|()| Msg::Frame);
        self.painter.attach(&props.canvas, Some(on_frame.clone()));
        let is_moving = props.is_active && !self.is_paused && !self.is_still && !self.scene.is_at_rest;
        if is_moving != self.frames.is_some() {
            self.frames = is_moving.then(|| Frames::new(move |_| on_frame.emit(())));
        }
        if !is_moving {
            self.paint(props);
        }
        if self.has_menu != self.outside_press.is_some() {
            let dismiss = ctx.link().callback(|()| Msg::DismissMenu);
            self.outside_press = self
                .has_menu
                .then(|| page::on_press_outside(picture_id(&props.id), move || dismiss.emit(())));
        }
        if let Some(id) = self.focus.take() {
            page::focus(&id);
        }
    }
}

impl Stage {
    /// Requests the current scene unless the stage is paused. Returns `true` if its texts have changed, or if it has started or stopped.
    fn read_scene(&mut self, props: &StageProps) -> bool {
        if self.is_paused {
            return false;
        }
        let scene = props.scene.emit(Moment { now_ms: now_ms(), is_still: self.is_still });
        let has_new_text = scene.headline != self.scene.headline || scene.detail != self.scene.detail;
        let has_new_motion = scene.is_at_rest != self.scene.is_at_rest;
        self.scene = scene;
        has_new_text || has_new_motion
    }

    fn paint(&mut self, props: &StageProps) {
        self.painter.fit();
        if !self.ring.is_for(self.painter.size(), self.scene.arrangement, &self.scene.nodes) {
            self.ring = Ring::new(self.painter.size(), self.scene.arrangement, &self.scene.nodes);
        }
        self.painter.paint(layers(&self.scene, &self.ring, self.selected_index()), props.is_dark);
    }

    fn node_at(&self, event: &MouseEvent) -> Option<usize> {
        let (x, y) = place_of(event);
        self.ring.hit(Point::new(x, y))
    }

    fn selected_index(&self) -> Option<usize> {
        let name = self.selected.as_ref()?;
        self.scene.nodes.iter().position(|node| node.name == *name)
    }

    /// Returns `true` if the selection has changed.
    fn select(&mut self, index: Option<usize>) -> bool {
        let name = index.and_then(|index| Some(self.scene.nodes.get(index)?.name.clone()));
        std::mem::replace(&mut self.selected, name) != self.selected
    }

    /// Opens the menu of the selected node, or performs its first entry.
    fn activate(&mut self, props: &StageProps) {
        let Some(name) = self.selected.clone() else {
            self.has_menu = false;
            return;
        };
        if !props.acts_on_click {
            self.has_menu = !props.menu.emit(name).is_empty();
            self.focus = Some(menu_item_id(&props.id, 0));
        } else if let Some(item) = props.menu.emit(name).first() {
            self.is_paused = false;
            item.onclick.emit(());
        }
    }

    fn close_menu(&mut self, props: &StageProps) {
        self.has_menu = false;
        self.focus = Some(format!("{}-canvas", props.id));
    }

    fn on_key(&mut self, props: &StageProps, event: &KeyboardEvent) -> bool {
        let key = event.key();
        if matches!(key.as_str(), "Enter" | " ") && self.selected.is_some() {
            self.activate(props);
        } else {
            let selected = self.selected_index().map(|index| index as u32);
            let Some(next) = step(&key, selected, self.scene.nodes.len() as u32, 1) else { return false };
            self.select(next.map(|index| index as usize));
        }
        event.prevent_default();
        true
    }

    fn on_menu_key(&mut self, props: &StageProps, position: usize, event: &KeyboardEvent) -> bool {
        let count = self.selected.clone().map_or(0, |name| props.menu.emit(name).len());
        let key = event.key();
        if matches!(key.as_str(), "Escape" | "Tab") {
            self.close_menu(props);
        } else if let Some(Some(next)) = step(&key, Some(position as u32), count as u32, 1) {
            self.focus = Some(menu_item_id(&props.id, next as usize));
        } else {
            return false;
        }
        event.prevent_default();
        true
    }

    fn option(&self, id: &str, index: usize, node: &StageNode, is_selected: bool) -> Html {
        let trail = self.scene.trails.iter().find(|trail| trail.to == index && trail.progress >= 1.0);
        let sender = trail.map(|trail| self.scene.nodes[trail.from].name.clone());
        html! {
            <div key={index} id={format!("{id}-node-{index}")} role="option" aria-selected={is_selected.to_string()}
                data-testid="stage-node" data-member={node.name.clone()} data-look={node.look.as_str()}
                data-label={node.label.clone()} data-from={sender}>
                { describe(node) }
            </div>
        }
    }

    /// Lists the sender, the receiver and the time of each dot, so that a test can find its record.
    fn list_dots(&self) -> String {
        let name = |index: usize| &self.scene.nodes[index].name;
        let entry = |dot: &Dot| {
            let kind = if dot.color.is_some() { "write" } else { "routine" };
            format!("{kind},{},{},{}", name(dot.from), name(dot.to), dot.recorded_us)
        };
        self.scene.dots.iter().map(entry).collect::<Vec<_>>().join(" ")
    }

    fn menu(&self, ctx: &Context<Self>, index: usize) -> Html {
        let node = &self.scene.nodes[index];
        let Some(place) = self.ring.places.get(index) else { return Html::default() };
        // The menu opens towards the centre, where it always fits.
        let offset = self.ring.node_radius * 0.8;
        let size = self.ring.size;
        let horizontal = if place.x > size.width / 2.0 + 1.0 {
            format!("right: min({}px, 100% - 11rem)", (size.width - place.x + offset) as i32)
        } else {
            format!("left: min({}px, 100% - 11rem)", (place.x + offset) as i32)
        };
        let vertical = if place.y > size.height / 2.0 {
            format!("bottom: {}px", (size.height - place.y + offset) as i32)
        } else {
            format!("top: {}px", (place.y + offset) as i32)
        };
        let item = |(position, item): (usize, MenuItem)| {
            let close = ctx.link().callback(|()| Msg::CloseMenu);
            let onclick = item.onclick.reform(move |_: MouseEvent| close.emit(()));
            let onkeydown = ctx.link().callback(move |event| Msg::MenuKey(position, event));
            html! {
                <button type="button" role="menuitem" id={menu_item_id(&ctx.props().id, position)} tabindex="-1" data-testid={item.testid}
                    {onclick} {onkeydown}>{ item.label }</button>
            }
        };
        html! {
            <div class="stage-menu" style={format!("{horizontal}; {vertical}")}>
                <p><b>{ &node.name }</b>{ &node.description }</p>
                <div role="menu" aria-label={node.name.clone()}>
                    { for ctx.props().menu.emit(node.name.clone()).into_iter().enumerate().map(item) }
                </div>
            </div>
        }
    }
}

fn describe(node: &StageNode) -> String {
    format!("{}: {}", node.name, node.description)
}

fn picture_id(stage_id: &str) -> String {
    format!("{stage_id}-picture")
}

fn menu_item_id(stage_id: &str, position: usize) -> String {
    format!("{stage_id}-menu-{position}")
}

fn legend_item(item: &LegendItem) -> Html {
    html! { <li>{ to_svg(&item.look.layers(vec![Point::new(8.0, 8.0)], 5.5)) }<span>{ &item.text }</span></li> }
}

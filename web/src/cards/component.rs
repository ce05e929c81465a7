//! Renders the list of cards, or one card with its controls.

use super::model::{CARDS, Card, Control, Model};
use crate::browser::page;
use crate::browser::time::{Frames, now_ms};
use crate::draw::painter::Painter;
use crate::draw::picture::Picture;
use crate::draw::symbols::legend;
use crate::lab::model::story;
use crate::route::{Route, Section, encode};
use crate::ui::{Button, ButtonKind};
use yew::prelude::*;

/// Maximum real time that one frame covers, in milliseconds. A hidden tab therefore pauses.
const FRAME_MAX_MS: f64 = 100.0;

#[derive(Debug, PartialEq, Properties)]
pub struct CardsProps {
    /// The URL query, whose parameter `card` selects a card.
    pub query: AttrValue,
    pub is_dark: bool,
}

#[component]
pub fn Cards(&CardsProps { ref query, is_dark }: &CardsProps) -> Html {
    let selected = Card::index_in(query);
    use_effect_with(selected, |selected| {
        // The link that the user followed disappears with its page, and keyboard users would lose their place.
        if page::is_focus_lost() && selected.is_some() {
            page::focus("place");
        }
        page::to_top();
    });
    let Some(index) = selected else { return list(is_dark) };
    let card = &CARDS[index];
    html! {
        <div class="cards" data-testid="card">
            <nav class="cards-ways" aria-label="Cards">
                <a href={Route::to(Section::Cards, "").to_string()} data-testid="all-cards">{ "All cards" }</a>
                if let Some(next) = CARDS.get(index + 1) {
                    <a href={next.address()} data-testid="next-card">{ "Next: " }{ next.title }</a>
                } else {
                    <a href={story::address()} data-testid="next-card">{ "Next: all of it on 50 nodes" }</a>
                }
            </nav>
            <div class="card-heading"><h2>{ card.title }</h2><p>{ card.question }</p></div>
            <Stage {index} {is_dark} is_preview=false />
            <p class="card-explanation">{ card.explanation }</p>
            { way_to_real_nodes(card) }
        </div>
    }
}

/// Renders the command that starts nodes for a card's idea, and a link to the node that served the dashboard, if any.
fn way_to_real_nodes(card: &Card) -> Html {
    let own_node = if page::is_embedded() { None } else { page::own_node() };
    html! {
        <p class="card-explanation" data-testid="card-real">
            if let Some(node) = own_node {
                <a href={format!("#{}&node={}", card.topic.route(), encode(&node))}>{ "See it on your real nodes" }</a>{ ", or run " }
            } else {
                { "To see it on real nodes, run " }
            }
            <code>{ card.command }</code>{ " and open the Gossip tab." }
        </p>
    }
}

fn list(is_dark: bool) -> Html {
    let tile = |(index, card): (usize, &Card)| {
        html! {
            <a href={card.address()} data-testid={format!("card-{}", card.name)}>
                <Stage {index} {is_dark} is_preview=true />
                <b>{ card.title }</b>
                <span>{ card.summary }</span>
            </a>
        }
    };
    html! {
        <div class="cards" data-testid="cards">
            <h2>{ "Gossip in six pictures" }</h2>
            <nav class="card-list" aria-label="Cards">{ for CARDS.iter().enumerate().map(tile) }</nav>
            <nav class="cards-ways" aria-label="More of the Lab">
                <a href={Route::to(Section::Lab, "").to_string()} data-testid="cards-simulator">{ "Simulator, with all presets and views" }</a>
                <a href={story::address()} data-testid="cards-story">{ "Lesson in eight steps" }</a>
                <a href={Route::to(Section::Compare, "").to_string()}>{ "Compare strategies" }</a>
            </nav>
        </div>
    }
}

#[derive(PartialEq, Properties)]
struct StageProps {
    /// The card's index in [`CARDS`].
    index: usize,
    is_dark: bool,
    /// Whether to show only a still picture of a typical moment.
    is_preview: bool,
}

enum Msg {
    Press(&'static str),
    TogglePause,
    Frame,
    Resized,
}

/// A card's picture, controls and result.
struct Stage {
    model: Box<dyn Model>,
    canvas: NodeRef,
    painter: Painter,
    /// The time of the previous frame, in milliseconds.
    frame_ms: f64,
    /// `None` while the card is at rest or paused.
    frames: Option<Frames>,
    /// The result as last rendered.
    result: String,
}

impl Component for Stage {
    type Message = Msg;
    type Properties = StageProps;

    fn create(ctx: &Context<Self>) -> Self {
        let card = &CARDS[ctx.props().index];
        let model = if ctx.props().is_preview { card.preview() } else { (card.start)() };
        let result = model.result();
        Self {
            model,
            canvas: NodeRef::default(),
            painter: Painter::default(),
            frame_ms: 0.0,
            frames: None,
            result,
        }
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &StageProps) -> bool {
        if (ctx.props().index, ctx.props().is_preview) != (old.index, old.is_preview) {
            *self = Component::create(ctx);
        }
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let is_frame = matches!(message, Msg::Frame);
        match message {
            Msg::Press(id) => {
                self.model.press(id);
                self.play(ctx);
            }
            Msg::TogglePause if self.frames.is_some() => self.frames = None,
            Msg::TogglePause => self.play(ctx),
            Msg::Frame if self.model.is_playing() => {
                let previous_ms = std::mem::replace(&mut self.frame_ms, now_ms());
                self.model.advance((self.frame_ms - previous_ms).min(FRAME_MAX_MS) as f32);
            }
            Msg::Frame => self.frames = None,
            Msg::Resized => {}
        }
        let result = self.model.result();
        if is_frame && self.frames.is_some() && result == self.result {
            self.paint(ctx);
            return false;
        }
        self.result = result;
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let canvas = html! { <canvas ref={&self.canvas} aria-hidden="true"></canvas> };
        if ctx.props().is_preview {
            return canvas;
        }
        let button = |Control { id, label, pressed }| {
            let kind = if pressed.is_none() { ButtonKind::Primary } else { ButtonKind::Plain };
            let onclick = ctx.link().callback(move |()| Msg::Press(id));
            html! { <Button {label} {kind} {pressed} {onclick} testid={format!("control-{id}")} /> }
        };
        let is_playing = self.model.is_playing();
        let label = if is_playing && self.frames.is_none() { "Resume" } else { "Pause" };
        html! {
            <div class="card-stage">
                { canvas }
                { legend("lab-legend", CARDS[ctx.props().index].legend) }
                <div class="card-controls">
                    { for self.model.controls().into_iter().map(button) }
                    <Button {label} idle={!is_playing} testid="card-pause" onclick={ctx.link().callback(|()| Msg::TogglePause)} />
                </div>
                <p role="status" aria-busy={self.frames.is_some().to_string()} data-testid="card-result">{ &self.result }</p>
            </div>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        self.painter.attach(&self.canvas, Some(ctx.link().callback(|()| Msg::Resized)));
        self.paint(ctx);
    }
}

impl Stage {
    fn play(&mut self, ctx: &Context<Self>) {
        self.frame_ms = now_ms();
        let link = ctx.link().clone();
        self.frames = Some(Frames::new(move |_| link.send_message(Msg::Frame)));
    }

    fn paint(&mut self, ctx: &Context<Self>) {
        self.painter.fit();
        let mut picture = Picture::new(self.painter.size(), !page::matches(page::REDUCED_MOTION));
        self.model.draw(&mut picture);
        self.painter.paint(picture.into_layers(), ctx.props().is_dark);
    }
}

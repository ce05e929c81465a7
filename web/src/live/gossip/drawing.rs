//! A canvas that paints a [`Picture`]. The text next to it has the same content for screen readers.

use crate::browser::page;
use crate::browser::time::Frames;
use crate::draw::painter::Painter;
use crate::draw::picture::Picture;
use yew::prelude::*;

#[derive(PartialEq, Properties)]
pub(super) struct DrawingProps {
    /// Adds the shapes to an empty picture.
    pub draw: Callback<Picture, Picture>,
    /// Whether to paint on every animation frame.
    #[prop_or_default]
    pub is_moving: bool,
    pub is_dark: bool,
}

#[derive(Default)]
pub(super) struct Drawing {
    canvas: NodeRef,
    painter: Painter,
    frames: Option<Frames>,
}

impl Component for Drawing {
    /// Requests a paint.
    type Message = ();
    type Properties = DrawingProps;

    fn create(_ctx: &Context<Self>) -> Self {
        Self::default()
    }

    fn update(&mut self, ctx: &Context<Self>, (): ()) -> bool {
        self.paint(ctx.props());
        false
    }

    fn view(&self, _ctx: &Context<Self>) -> Html {
        html! { <canvas ref={&self.canvas} aria-hidden="true"></canvas> }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        let repaint = ctx.link().callback(|()| ());
        self.painter.attach(&self.canvas, Some(repaint.clone()));
        if ctx.props().is_moving != self.frames.is_some() {
            self.frames = ctx.props().is_moving.then(|| Frames::new(move |_| repaint.emit(())));
        }
        self.paint(ctx.props());
    }
}

impl Drawing {
    fn paint(&mut self, props: &DrawingProps) {
        self.painter.fit();
        let mut picture = Picture::new(self.painter.size(), !page::matches(page::REDUCED_MOTION));
        // These canvases are much smaller than a card, whose text scales with its size.
        picture.font = 12.0;
        self.painter.paint(props.draw.emit(picture).into_layers(), props.is_dark);
    }
}

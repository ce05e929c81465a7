//! Paints layers onto a canvas.

use super::layout::Segment;
use super::palette::Palette;
use super::shapes::{Anchor, Color, Ink, Label, Layer, Shapes};
use crate::browser::canvas::{Canvas, Resized, Size};
use std::{cell::Cell, rc::Rc};
use yew::{Callback, NodeRef};

/// Manages a mounted canvas and tracks its size.
#[derive(Debug, Default)]
pub struct Painter {
    canvas: Option<Canvas>,
    /// The layers currently on the canvas.
    layers: Vec<Layer>,
    /// Whether the layers were painted with the dark theme.
    is_dark: bool,
    is_resized: Rc<Cell<bool>>,
    _watch: Option<Resized>,
}

impl Painter {
    /// Attaches to the canvas. Call this after each render, because the element may have been replaced.
    pub fn attach(&mut self, node: &NodeRef, on_resize: Option<Callback<()>>) {
        if self.canvas.as_ref().is_some_and(Canvas::is_on_page) {
            return;
        }
        let is_resized = Rc::new(Cell::new(true));
        let flag = Rc::clone(&is_resized);
        let _watch = Resized::watch(node, move || {
            flag.set(true);
            on_resize.iter().for_each(|on_resize| on_resize.emit(()));
        });
        *self = Self { canvas: Canvas::attach(node), layers: Vec::new(), is_dark: false, is_resized, _watch };
    }

    /// Resizes the canvas if needed; call this before painting. Returns `true` if the canvas is new or
    /// resized, and therefore blank.
    pub fn fit(&mut self) -> bool {
        let is_blank = self.is_resized.take() && self.canvas.as_mut().map(Canvas::fit).is_some();
        if is_blank {
            self.layers.clear();
        }
        is_blank
    }

    pub fn size(&self) -> Size {
        self.canvas.as_ref().map_or(Size::new(1.0, 1.0), Canvas::size)
    }

    /// Repaints the canvas, unless the layers and theme are unchanged.
    pub fn paint(&mut self, layers: Vec<Layer>, is_dark: bool) {
        if let Some(canvas) = self.canvas.as_mut()
            && (self.layers != layers || self.is_dark != is_dark)
        {
            paint(canvas, &layers, Palette::of(is_dark));
            self.layers = layers;
            self.is_dark = is_dark;
        }
    }
}

fn paint(canvas: &mut Canvas, layers: &[Layer], palette: &Palette) {
    canvas.clear();
    for layer in layers.iter().filter(|layer| !layer.shapes.is_empty()) {
        let color = color(palette, layer.color);
        match &layer.shapes {
            Shapes::Labels(anchor, labels) => write(canvas, labels, "11px", *anchor, color),
            Shapes::SizedLabels(height, anchor, labels) => {
                write(canvas, labels, &format!("{}px", height.round() as u32), *anchor, color);
            }
            Shapes::Text(height, label) => {
                let font = format!("600 {}px", height.round() as u32);
                write(canvas, std::slice::from_ref(label), &font, Anchor::Middle, color);
            }
            _ => outline_or_fill(canvas, layer, color),
        }
    }
}

fn write(canvas: &Canvas, labels: &[Label], font: &str, anchor: Anchor, color: &str) {
    let align = match anchor {
        Anchor::Start => "left",
        Anchor::Middle => "center",
        Anchor::End => "right",
    };
    let words = labels.iter().map(|Label { at, text }| (at.x, at.y, text.as_str()));
    canvas.words(words, font, align, color);
}

fn outline_or_fill(canvas: &mut Canvas, layer: &Layer, color: &str) {
    canvas.begin_path();
    trace(canvas, &layer.shapes);
    match layer.ink {
        Ink::Fill => canvas.fill(color, layer.alpha),
        Ink::Stroke(width) => canvas.stroke(color, layer.alpha, width, 0.0),
        Ink::Dashed(width) => canvas.stroke(color, layer.alpha, width, width * 2.5),
    }
}

fn trace(canvas: &Canvas, shapes: &Shapes) {
    match shapes {
        Shapes::Circles(radius, places) => {
            for place in places {
                canvas.circle(place.x, place.y, *radius);
            }
        }
        Shapes::Crosses(half, places) => {
            for place in places {
                canvas.move_to(place.x - half, place.y - half);
                canvas.line_to(place.x + half, place.y + half);
                canvas.move_to(place.x + half, place.y - half);
                canvas.line_to(place.x - half, place.y + half);
            }
        }
        Shapes::Diamonds(half, places) => {
            for place in places {
                canvas.move_to(place.x, place.y - half);
                canvas.line_to(place.x + half, place.y);
                canvas.line_to(place.x, place.y + half);
                canvas.line_to(place.x - half, place.y);
                canvas.line_to(place.x, place.y - half);
            }
        }
        Shapes::Lines(lines) => {
            for Segment { from, to } in lines {
                canvas.move_to(from.x, from.y);
                canvas.line_to(to.x, to.y);
            }
        }
        Shapes::Path(points) | Shapes::Area(points) => {
            for (at, point) in points.iter().enumerate() {
                if at == 0 {
                    canvas.move_to(point.x, point.y);
                } else {
                    canvas.line_to(point.x, point.y);
                }
            }
        }
        Shapes::Boxes(boxes) => {
            for (from, to) in boxes {
                canvas.rect(from.x, from.y, to.x - from.x, to.y - from.y);
            }
        }
        Shapes::Labels(..) | Shapes::SizedLabels(..) | Shapes::Text(..) => {}
    }
}

fn color(palette: &Palette, color: Color) -> &'static str {
    match color {
        Color::Ground => palette.background,
        Color::Line => palette.line,
        Color::Muted => palette.muted,
        Color::Alive => palette.alive,
        Color::Suspect => palette.suspect,
        Color::Down => palette.down,
        Color::Left => palette.left,
        Color::Healthy => palette.healthy,
        Color::Fresh => palette.has_write,
        Color::Rival => palette.rival,
        Color::FreshSoft => palette.fresh_soft,
        Color::ControlMessage => palette.control_message,
        Color::Focus => palette.focus,
        Color::Band | Color::Token => palette.band,
    }
}

//! Plays cards and reads their pictures in tests.

use super::{Model, Picture, STEP_MS};
use crate::browser::canvas::Size;
use crate::draw::shapes::{Color, Ink, Layer, Shapes};

/// Maximum real time for which a card may play after a press, in milliseconds.
const PLAY_MAX_MS: u32 = 30_000;

/// Presses a control, and calls `inspect` after each step until the card is at rest.
pub(super) fn play<M: Model + ?Sized>(model: &mut M, id: &str, mut inspect: impl FnMut(&M)) {
    model.press(id);
    for _ in 0..PLAY_MAX_MS / STEP_MS {
        if !model.is_playing() {
            return;
        }
        model.advance(STEP_MS as f32);
        inspect(model);
    }
    panic!("the card still plays after `{id}`: {}", model.result());
}

fn layers(model: &dyn Model) -> Vec<Layer> {
    let mut picture = Picture::new(Size::new(900.0, 480.0), true);
    model.draw(&mut picture);
    picture.into_layers()
}

/// Returns the texts in the picture, in the order of painting.
pub(super) fn texts(model: &dyn Model) -> Vec<String> {
    let text = |layer: Layer| match layer.shapes {
        Shapes::Text(_, label) => Some(label.text),
        _ => None,
    };
    layers(model).into_iter().filter_map(text).collect()
}

/// Returns the number of circles that are filled with `color` and have a radius above `radius_min`.
pub(super) fn discs(model: &dyn Model, color: Color, radius_min: f32) -> usize {
    let count = |layer: Layer| match layer.shapes {
        Shapes::Circles(radius, places) if radius > radius_min => places.len(),
        _ => 0,
    };
    layers(model).into_iter().filter(|layer| (layer.color, layer.ink) == (color, Ink::Fill)).map(count).sum()
}

/// Returns the number of dashed lines in `color`.
pub(super) fn dashed_lines(model: &dyn Model, color: Color) -> usize {
    let is_dashed = |layer: &Layer| matches!((layer.ink, &layer.shapes), (Ink::Dashed(_), Shapes::Lines(_)));
    layers(model).iter().filter(|layer| layer.color == color && is_dashed(layer)).count()
}

//! The list of cards, and the interface that they share. Nothing in this directory depends on a browser.

mod playback;
mod spread;

mod random;
mod tree;
mod bucket;
mod counter;
mod configuration;
mod health;

#[cfg(test)]
mod testing;

use crate::draw::picture::Picture;
use crate::draw::symbols::LegendEntry;
use crate::route::{self, Route, Section};
use rumormill_api::demo::gossip::Topic;

/// A card's cluster and its controls. It is at rest until the user presses a control.
pub(super) trait Model {
    fn controls(&self) -> Vec<Control>;

    /// Handles a press of the control with this [`Control::id`].
    fn press(&mut self, id: &str);

    /// Plays `elapsed_ms` of real time.
    fn advance(&mut self, elapsed_ms: f32);

    fn is_playing(&self) -> bool;

    fn draw(&self, picture: &mut Picture);

    /// Describes the cluster's current state.
    fn result(&self) -> String;
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Control {
    pub id: &'static str,
    pub label: &'static str,
    /// Whether the setting is on, or `None` if the control is an action.
    pub pressed: Option<bool>,
}

impl Control {
    const fn action(id: &'static str, label: &'static str) -> Self {
        Self { id, label, pressed: None }
    }

    const fn setting(id: &'static str, label: &'static str, is_on: bool) -> Self {
        Self { id, label, pressed: Some(is_on) }
    }
}

pub(super) struct Card {
    /// The name in the card's link.
    pub name: &'static str,
    pub title: &'static str,
    pub summary: &'static str,
    /// The question that the card answers, which follows from the card before it.
    pub question: &'static str,
    /// The topic of Live's Gossip tab that shows the same idea, and the command that starts nodes for it.
    pub topic: Topic,
    pub command: &'static str,
    pub explanation: &'static str,
    pub legend: &'static [LegendEntry],
    pub start: fn() -> Box<dyn Model>,
    /// The controls to press for the card's preview, each with the time to play afterwards, in milliseconds.
    preview: &'static [(&'static str, u32)],
}

pub(super) static CARDS: [Card; 6] =
    [random::CARD, tree::CARD, bucket::CARD, counter::CARD, configuration::CARD, health::CARD];

/// The real time between two steps of a preview, in milliseconds.
const STEP_MS: u32 = 50;

impl Card {
    /// Returns the index of the card that a URL query names.
    pub(super) fn index_in(query: &str) -> Option<usize> {
        let name = route::value(query, "card")?;
        CARDS.iter().position(|card| card.name == name)
    }

    /// Returns the URL fragment that opens the card.
    pub(super) fn address(&self) -> String {
        Route::to(Section::Cards, &format!("card={}", self.name)).to_string()
    }

    /// Runs the card up to a typical moment.
    pub(super) fn preview(&self) -> Box<dyn Model> {
        let mut model = (self.start)();
        for (id, play_ms) in self.preview {
            model.press(id);
            for _ in 0..play_ms / STEP_MS {
                model.advance(STEP_MS as f32);
            }
        }
        model
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_card_has_its_own_link() {
        for (index, card) in CARDS.iter().enumerate() {
            let route = Route::parse(&card.address()).expect("the address is a route");
            assert_eq!(Card::index_in(&route.query), Some(index));
        }
        assert_eq!(Card::index_in("card=unknown"), None);
    }

    #[test]
    fn cards_start_at_rest_and_return_to_it_after_any_two_controls() {
        for card in &CARDS {
            let controls = (card.start)().controls();
            for (first, second) in controls.iter().flat_map(|a| controls.iter().map(move |b| (a, b))) {
                let mut model = (card.start)();
                assert!(!model.is_playing(), "{}", card.name);
                model.press(first.id);
                model.advance(100.0);
                testing::play(&mut *model, second.id, |_| {});
            }
        }
    }
}

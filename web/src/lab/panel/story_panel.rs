//! The tutorial panel: the step number, the caption and the button for the next scene.

use crate::compare::Curves;
use crate::lab::model::action::Action;
use crate::lab::model::scenes::STEPS;
use crate::lab::model::story::{Caption, Move, StoryButton};
use crate::route::{Route, Section};
use crate::ui::{Button, ButtonKind, IconName};
use yew::prelude::*;

pub(crate) fn story(caption: Caption, on: &Callback<Action>, on_share: Callback<()>) -> Html {
    let Caption { step, title, text, button, is_playing } = caption;
    let go = |movement| on.reform(move |()| Action::Story(movement));
    html! {
        <section class="panel story" aria-label="Story" data-testid="story" data-step={step.to_string()}>
            <h2 class="story-title"><span class="muted num">{ format!("{step} of {STEPS}") }</span>{ " " }{ title }</h2>
            <p class="story-text" aria-live="polite" data-testid="story-text">{ text }</p>
            if button.is_none() && !is_playing {
                <Curves />
            }
            <nav class="story-buttons" aria-label="Steps">
                if step > 1 {
                    <Button label="Back" kind={ButtonKind::Quiet} testid="story-back" onclick={go(Move::To(step - 1))} />
                }
                if let Some(StoryButton { label, movement }) = button {
                    <Button {label} kind={ButtonKind::Primary} idle={is_playing} testid="story-next" onclick={go(movement)} />
                } else {
                    <span class="story-away"><Button label="Share this run" testid="story-share" onclick={on_share} /></span>
                    <a class="button story-away" href={Route::to(Section::Live, "").to_string()}>{ "Open Live" }</a>
                    <a class="button button-primary story-away" href={Route::to(Section::Compare, "").to_string()}>{ "Compare strategies" }</a>
                }
            </nav>
            <Button label="Close the story" icon={IconName::Close} icon_only=true kind={ButtonKind::Quiet}
                testid="story-close" onclick={go(Move::Close)} />
        </section>
    }
}

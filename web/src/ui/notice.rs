//! Notices, empty states and screen reader announcements.

use super::{badge::Tone, panel::close};
use crate::browser::time::{Timeout, now_ms};
use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct NoticeProps {
    #[prop_or_default]
    pub tone: Tone,
    /// A short summary, shown as the notice's heading.
    pub title: AttrValue,
    pub testid: AttrValue,
    /// The close handler, if the notice is dismissible.
    #[prop_or_default]
    pub onclose: Option<Callback<()>>,
    /// The body of the notice: an explanation and possible next steps.
    #[prop_or_default]
    pub children: Html,
}

/// A highlighted box with a message for the user, such as a warning or an error.
#[component]
pub fn Notice(props: &NoticeProps) -> Html {
    let role = if props.tone == Tone::Bad { "alert" } else { "status" };
    html! {
        <div class={classes!("notice", props.tone.class())} {role} data-testid={props.testid.clone()}>
            <div class="notice-text">
                <p class="notice-title">{ &props.title }</p>
                <div class="notice-body">{ props.children.clone() }</div>
            </div>
            if let Some(onclose) = &props.onclose {
                { close("Dismiss", format!("{}-close", props.testid).into(), onclose.clone()) }
            }
        </div>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct EmptyProps {
    /// The heading of the placeholder, which says what content is missing.
    pub title: AttrValue,
    /// The body of the placeholder, which explains how to create the missing content.
    #[prop_or_default]
    pub children: Html,
}

/// A placeholder for missing content.
#[component]
pub fn Empty(props: &EmptyProps) -> Html {
    html! {
        <div class="empty">
            <p class="empty-title">{ &props.title }</p>
            <div>{ props.children.clone() }</div>
        </div>
    }
}

/// Minimum interval between messages of an [`Announcer`].
const ANNOUNCE_EVERY_MS: f64 = 3_000.0;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct AnnouncerProps {
    pub text: AttrValue,
    #[prop_or(AttrValue::Static("announcer"))]
    pub testid: AttrValue,
}

/// An ARIA live region that makes screen readers announce the latest text, at most once every 3 seconds and
/// without interrupting.
#[component]
pub fn Announcer(props: &AnnouncerProps) -> Html {
    let announced = use_state(|| AttrValue::Static(""));
    let announced_at = use_mut_ref(|| f64::NEG_INFINITY);
    {
        let announced = announced.clone();
        use_effect_with(props.text.clone(), move |text| {
            let wait_ms = (*announced_at.borrow() + ANNOUNCE_EVERY_MS - now_ms()).max(0.0);
            let text = text.clone();
            let timer = Timeout::new(wait_ms as u32, move || {
                *announced_at.borrow_mut() = now_ms();
                announced.set(text.clone());
            });
            move || drop(timer)
        });
    }
    html! {
        <div class="sr-only" role="status" aria-live="polite" data-testid={props.testid.clone()}>{ (*announced).clone() }</div>
    }
}

//! Small words with a ground of their own, and the bar of them that says what is being looked at.

use yew::prelude::*;

/// How good or bad something is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tone {
    Good,
    Busy,
    Warn,
    Bad,
    #[default]
    Still,
}

impl Tone {
    pub fn class(self) -> &'static str {
        match self {
            Self::Good => "tone-good",
            Self::Busy => "tone-busy",
            Self::Warn => "tone-warn",
            Self::Bad => "tone-bad",
            Self::Still => "tone-still",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct BadgeProps {
    pub text: AttrValue,
    #[prop_or_default]
    pub tone: Tone,
    #[prop_or_default]
    pub testid: Option<AttrValue>,
    /// More words, shown when the pointer rests on it.
    #[prop_or_default]
    pub title: Option<AttrValue>,
}

/// A word in capitals or a number.
#[component]
pub fn Badge(props: &BadgeProps) -> Html {
    html! {
        <span class={classes!("badge", props.tone.class())} title={props.title.clone()}
            data-testid={props.testid.clone()}>{ &props.text }</span>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SourceBarProps {
    /// `SIM`, `LIVE` or `REPLAY`.
    pub badge: AttrValue,
    /// What the source is, in a few facts.
    pub facts: AttrValue,
    /// How it stands, in words.
    pub status: AttrValue,
    pub tone: Tone,
    /// Controls at its right end.
    #[prop_or_default]
    pub children: Html,
}

/// What is being looked at: the source's badge, its facts, its status in words.
#[component]
pub fn SourceBar(props: &SourceBarProps) -> Html {
    html! {
        <div class={classes!("sourcebar", format!("source-{}", props.badge.to_ascii_lowercase()))}>
            <Badge text={props.badge.clone()} testid="source-badge" />
            <p class="source-facts" data-testid="source-facts">{ &props.facts }</p>
            // A dot before it, whose shape repeats the tone.
            <span class={classes!("chip", "num", props.tone.class())} data-testid="status-chip">{ &props.status }</span>
            { props.children.clone() }
        </div>
    }
}

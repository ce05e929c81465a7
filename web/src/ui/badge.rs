//! Badges (small coloured labels), and the status bar that shows whether the displayed data comes from a
//! simulation, a live cluster or a recording.

use yew::prelude::*;

/// The kind of status that a badge or other UI element shows, such as good, warning or bad. It determines the
/// element's colour.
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
    /// Tooltip text.
    #[prop_or_default]
    pub title: Option<AttrValue>,
}

/// A small coloured label that shows a short upper-case text or a number.
#[component]
pub fn Badge(props: &BadgeProps) -> Html {
    html! {
        <span class={classes!("badge", props.tone.class())} title={props.title.clone()}
            data-testid={props.testid.clone()}>{ &props.text }</span>
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SourceBarProps {
    /// The kind of data source: `SIM`, `LIVE` or `REPLAY`.
    pub badge: AttrValue,
    /// A one-line summary of the displayed simulation, cluster or recording.
    pub facts: AttrValue,
    /// A short text that describes the current state of the displayed simulation, cluster or recording.
    pub status: AttrValue,
    pub tone: Tone,
    /// Buttons or other controls that `SourceBar` shows at its right end, after the status text.
    #[prop_or_default]
    pub children: Html,
}

/// A status bar that shows where the displayed data comes from (simulation, live cluster or recording), with
/// a one-line summary and a status text.
#[component]
pub fn SourceBar(props: &SourceBarProps) -> Html {
    html! {
        <div class={classes!("sourcebar", format!("source-{}", props.badge.to_ascii_lowercase()))}>
            // The selected tab already says “Live”.
            if props.badge != "LIVE" { <Badge text={props.badge.clone()} testid="source-badge" /> }
            <p class="source-facts" data-testid="source-facts">{ &props.facts }</p>
            // The stylesheet puts a dot before the status text. The dot's shape shows the severity, so that
            // colour is not the only cue.
            <span class={classes!("chip", "num", props.tone.class())} data-testid="status-chip">{ &props.status }</span>
            { props.children.clone() }
        </div>
    }
}

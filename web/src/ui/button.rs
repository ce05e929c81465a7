//! A button with a label, an icon, or both.

use super::icon::{IconName, icon};
use yew::prelude::*;

/// A button's visual emphasis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ButtonKind {
    /// The default style.
    #[default]
    Plain,
    /// The main action.
    Primary,
    /// A low-emphasis action.
    Quiet,
    /// A destructive action.
    Danger,
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct ButtonProps {
    /// The label. With `icon_only`, it is exposed only to screen readers.
    pub label: AttrValue,
    /// An icon before the label.
    #[prop_or_default]
    pub icon: Option<IconName>,
    #[prop_or_default]
    pub icon_only: bool,
    #[prop_or_default]
    pub kind: ButtonKind,
    /// For a toggle button, whether it is pressed; `None` for an ordinary button.
    #[prop_or_default]
    pub pressed: Option<bool>,
    #[prop_or_default]
    pub disabled: bool,
    /// Whether the button is temporarily inactive. Unlike a disabled button, an inactive button keeps the
    /// keyboard focus.
    #[prop_or_default]
    pub idle: bool,
    /// Whether each click of a quick series counts, even where [repeats](crate::browser::repeats) are ignored.
    #[prop_or_default]
    pub is_repeatable: bool,
    /// Tooltip text.
    #[prop_or_default]
    pub title: Option<AttrValue>,
    /// The keyboard shortcut, in `aria-keyshortcuts` syntax.
    #[prop_or_default]
    pub shortcut: Option<AttrValue>,
    pub testid: AttrValue,
    /// Whether the button submits its form instead of calling `onclick`.
    #[prop_or_default]
    pub submits: bool,
    #[prop_or_default]
    pub onclick: Callback<()>,
}

#[component]
pub fn Button(props: &ButtonProps) -> Html {
    let kind = match props.kind {
        ButtonKind::Plain => "",
        ButtonKind::Primary => "button-primary",
        ButtonKind::Quiet => "button-quiet",
        ButtonKind::Danger => "button-danger",
    };
    let class = classes!("button", kind, props.icon_only.then_some("button-icon"));
    let title = match (&props.title, &props.shortcut, props.icon_only) {
        (Some(title), Some(key), _) => Some(format!("{title} ({key})")),
        (None, Some(key), _) => Some(format!("{} ({key})", props.label)),
        (Some(title), None, _) => Some(title.to_string()),
        (None, None, true) => Some(props.label.to_string()),
        (None, None, false) => None,
    };
    let is_idle = props.idle;
    let onclick = (!is_idle).then(|| props.onclick.reform(|_: MouseEvent| ()));
    html! {
        <button type={if props.submits { "submit" } else { "button" }} {class} {onclick}
            disabled={props.disabled} aria-disabled={is_idle.then_some("true")} {title}
            aria-pressed={props.pressed.map(|pressed| if pressed { "true" } else { "false" })}
            aria-label={props.icon_only.then(|| props.label.clone())}
            aria-keyshortcuts={props.shortcut.clone()}
            data-repeatable={props.is_repeatable.then_some("")} data-testid={props.testid.clone()}>
            if let Some(name) = props.icon {
                { icon(name) }
            }
            if !props.icon_only {
                { &props.label }
            }
        </button>
    }
}

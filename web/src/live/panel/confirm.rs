//! A button for a destructive action, which asks for confirmation in a dialog.

use crate::ui::{Button, ButtonKind, Dialog, IconName};
use yew::prelude::*;

/// Receives the result of an action.
pub(in crate::live) type Done = Callback<Result<String, String>>;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct ConfirmProps {
    /// The label of the button, and of the dialog's confirm button.
    pub label: AttrValue,
    #[prop_or_default]
    pub icon: Option<IconName>,
    /// The dialog's title.
    pub question: AttrValue,
    pub testid: AttrValue,
    /// The state that the user saw. If it changes while the dialog is open, the action cannot be confirmed.
    #[prop_or_default]
    pub guard: AttrValue,
    /// Performs the action, and passes its result to the argument.
    pub action: Callback<Done>,
    /// The consequences of the action.
    pub children: Html,
    /// Whether the action is impossible, or its consequences are not known yet.
    #[prop_or_default]
    pub is_blocked: bool,
    /// Finds a warning in the response of a successful action. The dialog stays open to show it.
    #[prop_or_default]
    pub find_warning: Option<Callback<String, Option<&'static str>>>,
    /// Called when a [`ConfirmDialog`] is cancelled, or its action has succeeded.
    #[prop_or_default]
    pub onclose: Callback<()>,
}

#[component]
pub(in crate::live) fn Confirm(props: &ConfirmProps) -> Html {
    let is_open = use_state(|| false);
    let set_open = |value: bool| {
        let is_open = is_open.setter();
        Callback::from(move |()| is_open.set(value))
    };
    html! {
        <>
            <Button label={props.label.clone()} icon={props.icon} testid={props.testid.clone()} onclick={set_open(true)} />
            if *is_open { <ConfirmDialog testid="live-confirm" onclose={set_open(false)} ..props.clone() /> }
        </>
    }
}

/// The dialog of [`Confirm`], for an action whose button may disappear while the dialog is open.
#[component]
pub(in crate::live) fn ConfirmDialog(props: &ConfirmProps) -> Html {
    let is_running = use_state(|| false);
    let failure = use_state(|| None::<String>);
    let warning = use_state(|| None::<&str>);
    let first_guard = use_mut_ref(|| None);
    let is_outdated = !props.is_blocked
        && !*is_running
        && *first_guard.borrow_mut().get_or_insert(props.guard.clone()) != props.guard;
    let done: Done = {
        let is_running = is_running.setter();
        let failure = failure.setter();
        let warning = warning.setter();
        let find_warning = props.find_warning.clone();
        let onclose = props.onclose.clone();
        Callback::from(move |result| match result {
            Ok(response) => match find_warning.as_ref().and_then(|find| find.emit(response)) {
                Some(text) => warning.set(Some(text)),
                None => onclose.emit(()),
            },
            Err(error) => {
                is_running.set(false);
                failure.set(Some(format!("Failed: {error}")));
            }
        })
    };
    if let Some(warning) = *warning {
        return html! {
            <Dialog title={props.question.clone()} testid={props.testid.clone()} onclose={props.onclose.clone()}>
                <p class="field-error" role="alert" data-testid="live-confirm-warning">{ warning }</p>
                <div class="buttons"><Button label="Close" testid="live-confirm-no" onclick={props.onclose.clone()} /></div>
            </Dialog>
        };
    }
    let set_running = is_running.setter();
    let onclick = props.action.reform(move |()| {
        set_running.set(true);
        done.clone()
    });
    let changed = is_outdated
        .then_some("The value has changed since you opened this dialog. Cancel and review it first.");
    html! {
        <Dialog title={props.question.clone()} testid={props.testid.clone()} onclose={props.onclose.clone()}>
            { props.children.clone() }
            if let Some(error) = changed.or(failure.as_deref()) {
                <p class="field-error" role="alert" data-testid="live-confirm-error">{ error }</p>
            }
            <div class="buttons">
                <Button label={props.label.clone()} kind={ButtonKind::Danger} disabled={is_outdated || props.is_blocked}
                    idle={*is_running} testid="live-confirm-yes" {onclick} />
                <Button label="Cancel" testid="live-confirm-no" onclick={props.onclose.clone()} />
            </div>
        </Dialog>
    }
}

/// Renders the statement that an action cannot be undone, and its reason.
pub(in crate::live) fn irreversible_notice(reason: &str) -> Html {
    html! { <p data-testid="live-irreversible"><b>{ "This cannot be undone." }</b>{ " " }{ reason }</p> }
}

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
}

#[derive(Clone, PartialEq)]
struct Open {
    guard: AttrValue,
    is_running: bool,
    error: Option<String>,
}

#[component]
pub(in crate::live) fn Confirm(props: &ConfirmProps) -> Html {
    let state = use_state(|| None::<Open>);
    let set = |value: Option<Open>| {
        let state = state.setter();
        Callback::from(move |()| state.set(value.clone()))
    };
    let fresh = Open { guard: props.guard.clone(), is_running: false, error: None };
    let dialog = state.as_ref().map(|open| {
        let (setter, opened, action) = (state.setter(), open.clone(), props.action.clone());
        let onclick = Callback::from(move |()| {
            setter.set(Some(Open { is_running: true, error: None, ..opened.clone() }));
            let (setter, opened) = (setter.clone(), opened.clone());
            action.emit(Callback::from(move |result: Result<String, String>| {
                setter.set(result.err().map(|error| Open { error: Some(error), ..opened.clone() }));
            }));
        });
        let is_outdated = open.guard != props.guard && !open.is_running;
        let changed = is_outdated.then(|| "The value has changed since you opened this dialog. Cancel and review it first.".to_owned());
        html! {
            <Dialog title={props.question.clone()} testid="live-confirm" onclose={set(None)}>
                { props.children.clone() }
                if let Some(error) = changed.or(open.error.as_ref().map(|error| format!("Failed: {error}"))) {
                    <p class="field-error" role="alert" data-testid="live-confirm-error">{ error }</p>
                }
                <div class="buttons">
                    <Button label={props.label.clone()} kind={ButtonKind::Danger} disabled={is_outdated} idle={open.is_running}
                        testid="live-confirm-yes" {onclick} />
                    <Button label="Cancel" testid="live-confirm-no" onclick={set(None)} />
                </div>
            </Dialog>
        }
    });
    html! {
        <>
            <Button label={props.label.clone()} icon={props.icon} testid={props.testid.clone()} onclick={set(Some(fresh))} />
            { dialog }
        </>
    }
}

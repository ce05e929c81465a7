//! The form with which the user signs in to a cluster that has a key.

use crate::address::NodeAddress;
use crate::browser::{element, page};
use crate::live::dial::failure::Challenge;
use crate::live::dial::{hints, token};
use crate::live::panel::command::ShellCommand;
use crate::ui::{Button, ButtonKind, use_latest};
use yew::prelude::*;

const FIELD_ID: &str = "live-credential";

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct SignInProps {
    pub address: NodeAddress,
    pub challenge: Challenge,
    /// Called with an access token or a login code.
    pub on_sign_in: Callback<String>,
}

#[component]
pub(in crate::live) fn SignIn(props: &SignInProps) -> Html {
    let SignInProps { address, challenge, on_sign_in } = props.clone();
    // The text, and whether it was submitted although it is not a credential.
    let input = use_latest(|| (String::new(), false));
    use_effect_with((), |()| page::focus(FIELD_ID));
    let oninput = {
        let input = input.clone();
        Callback::from(move |event: InputEvent| {
            input.change(|input| *input = (element::value(&event), false))
        })
    };
    let onsubmit = {
        let input = input.clone();
        Callback::from(move |event: SubmitEvent| {
            event.prevent_default();
            let credential = token::credential(&input.get().0).map(str::to_owned);
            credential.map_or_else(
                || input.change(|input| input.1 = true),
                |credential| on_sign_in.emit(credential),
            );
        })
    };
    let (text, is_invalid) = input.get().clone();
    let invalid =
        "That is neither a token nor a dashboard link. A token starts with rmt1, and a link contains #code=.";
    let error = is_invalid.then(|| invalid.to_owned()).or(challenge.rejection.clone());
    let cluster = challenge.cluster.as_ref().map(|cluster| format!(" to {cluster}")).unwrap_or_default();
    html! {
        <form class="panel live-card" {onsubmit} novalidate=true aria-labelledby="live-sign-in-title" data-testid="live-sign-in">
            <h2 id="live-sign-in-title">{ format!("Sign in{cluster}") }</h2>
            <div class="field">
                <label class="field-label" for={FIELD_ID}>{ "Token or dashboard link" }</label>
                <div class="share-field">
                    <input class="input mono" type="password" id={FIELD_ID} data-testid={FIELD_ID} value={text} {oninput} autocomplete="off"
                        aria-invalid={error.as_ref().map(|_| "true")} aria-describedby="live-credential-help" />
                    <Button label="Sign in" kind={ButtonKind::Primary} submits=true testid="live-sign-in-submit" />
                </div>
                if let Some(error) = error {
                    <p class="field-error" role="alert" data-testid="live-sign-in-error">{ error }</p>
                }
                <p class="field-hint" id="live-credential-help">
                    { "It is sent only to " }<b>{ address.label() }</b>{ ", and is kept until you close this tab or sign out." }
                </p>
            </div>
            if challenge.needs_link {
                <p data-testid="live-hint-application">
                    { "The application that runs this node creates a link with " }<code>{ "Replica::dashboard_url" }</code>
                    { ". Each link works once." }
                </p>
            } else {
                <p>{ "To create a token, run this on a machine that has the cluster key:" }</p>
                <ShellCommand testid="live-hint-token" text={hints::token(&challenge)} />
                if let Some(command) = hints::link(&address, &challenge) {
                    <p>{ "Or create a link, which works once within a minute:" }</p>
                    <ShellCommand testid="live-hint-link" text={command} />
                }
                <p class="field-hint">
                    { "Add --key-file FILE if the key is not in its default location." }
                    { challenge.cluster.is_none().then_some(" Add --cluster NAME if the cluster has a name.") }
                </p>
            }
        </form>
    }
}

//! The dialog that changes the gossip settings of running members, and shows each member's response. A single
//! node is sent only the changed fields. If all members are updated, they are sent every gossip setting in
//! the form.

use crate::live::model::labels::short;
use crate::live::msg;
use crate::live::panel::cells;
use crate::live::screen::Screen;
use crate::setup::{Edit, Field, Setup};
use crate::ui::settings::Form;
use crate::ui::{Button, ButtonKind, Check, Dialog, TextField, use_latest};
use rumormill_core::{NodeId, Tuning};
use serde_json::{Map, Value};
use std::rc::Rc;
use yew::prelude::*;

/// The contents of the dialog's form.
#[derive(Debug, Clone)]
struct Draft {
    /// The node's settings, without the edits.
    tuning: Tuning,
    setup: Setup,
    /// The log filter, or `None` if the node does not allow changing it.
    log: Option<String>,
    /// Whether the user edited the log filter.
    is_log_edited: bool,
    everywhere: bool,
}

impl Draft {
    fn new(tuning: &Tuning, log: Option<&str>) -> Self {
        Self {
            tuning: *tuning,
            is_log_edited: false,
            setup: Setup::default().with_tuning(tuning),
            log: log.map(str::to_owned),
            everywhere: false,
        }
    }

    /// Applies an edit. Switching back to the node's current kind of rate limiter restores that
    /// limiter's values.
    fn edit(&mut self, edit: Edit, before: &Self) {
        let is_back = edit == Edit::Limiter(before.setup.limiter);
        self.setup = self.setup.clone().edited(edit);
        if !is_back {
            return;
        }
        for field in [Field::Tokens, Field::Refill] {
            self.setup.typed.insert(field, before.setup.text(field).to_owned());
        }
    }

    /// Returns the form after the user's inputs. The other fields follow the node, whose settings can change meanwhile.
    fn with_inputs(&self, inputs: &[Input]) -> Self {
        let mut draft = self.clone();
        for input in inputs.iter().cloned() {
            match input {
                Input::Edit(edit) => draft.edit(edit, self),
                Input::Log(log) => {
                    draft.log = Some(log);
                    draft.is_log_edited = true;
                }
                Input::Everywhere(everywhere) => draft.everywhere = everywhere,
            }
        }
        draft
    }

    /// Returns the settings to send, or an error message if a field is invalid or nothing has changed.
    fn changes(&self, before: &Self) -> Result<Map<String, Value>, String> {
        let current = serde_json::to_value(before.tuning).expect("serialising the tuning should not fail");
        let mut changes = Map::new();
        for ((name, value), (_, old)) in self.values().into_iter().zip(before.values()) {
            // Other members may have other settings, so they also receive the unchanged ones. The log filter is
            // included only after an edit, because a member that cannot change it rejects the whole request.
            let shares_log_filter = name == "log" && self.is_log_edited && self.everywhere;
            if value != old || shares_log_filter {
                changes.insert(name.to_owned(), value?);
            } else if let Some(value) = current.get(name)
                && self.everywhere
            {
                changes.insert(name.to_owned(), value.clone());
            }
        }
        if changes.is_empty() { Err("No setting has been changed.".to_owned()) } else { Ok(changes) }
    }

    /// Returns the form's fields with the names and JSON values that a node's configuration uses.
    fn values(&self) -> [(&'static str, Result<Value, String>); 7] {
        let setup = &self.setup;
        let json = |limiter| serde_json::to_value(limiter).expect("serialising the limiter should not fail");
        [
            ("strategy", Ok(setup.strategy.as_str().into())),
            ("mode", Ok(setup.mode.as_str().into())),
            ("fanout", setup.value(Field::Fanout).map(Value::from)),
            ("arity", setup.value(Field::Arity).map(Value::from)),
            ("interval_us", setup.value(Field::Interval).map(|ms| (ms * 1_000).into())),
            ("limiter", setup.limiter_config().map(json)),
            ("log", Ok(self.log.clone().into())),
        ]
    }
}

#[derive(Debug, Clone)]
enum Input {
    Edit(Edit),
    Log(String),
    Everywhere(bool),
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct ConfigureProps {
    pub screen: Rc<Screen>,
    /// The members that can be configured, with the connected node first.
    pub members: Vec<NodeId>,
    pub onclose: Callback<()>,
}

#[component]
pub(in crate::live) fn Configure(props: &ConfigureProps) -> Html {
    let inputs = use_latest(Vec::<Input>::new);
    let error = use_state(|| None::<String>);
    let view = props.screen.view();
    let (Some(config), Some(status)) = (&view.queries.config, &view.status) else {
        return html! {
            <Dialog title="Configuration" testid="live-configure" onclose={props.onclose.clone()}>
                <p class="muted">{ "Loading…" }</p>
            </Dialog>
        };
    };
    let before = Draft::new(&status.tuning, config.get("log").and_then(Value::as_str));
    let now = before.with_inputs(&inputs.get());
    let on = {
        let (inputs, set_error) = (inputs.clone(), error.setter());
        Callback::from(move |input| {
            set_error.set(None);
            inputs.change(|inputs| inputs.push(input));
        })
    };
    let set_error = error.setter();
    let members = props.members.clone();
    let on_live = props.screen.on.clone();
    let apply = Callback::from(move |()| {
        let now = before.with_inputs(&inputs.get());
        let count = if now.everywhere { members.len() } else { members.len().min(1) };
        let changes = now.changes(&before);
        set_error.set(changes.as_ref().err().cloned());
        if let Ok(changes) = changes {
            on_live.emit(msg::Msg::Configure(members[..count].to_vec(), changes));
        }
    });
    let form = Form { prefix: "live-config-", setup: &now.setup, on: on.reform(Input::Edit) };
    let scope = format!("Apply all gossip settings to all {} reachable nodes", props.members.len());
    html! {
        <Dialog title={format!("Configuration of {}", short(&status.node))} testid="live-configure" onclose={props.onclose.clone()}>
            { form.strategy() }
            { form.gossip_and_limiter(&[]) }
            if let Some(value) = now.log.clone() {
                <TextField label="Log filter" id="live-config-log" {value} hint="For example info, debug, or rumormill=debug"
                    oninput={on.reform(Input::Log)} />
            }
            <Check label={scope} id="live-config-everywhere" checked={now.everywhere} onchange={on.reform(Input::Everywhere)} />
            <p class="muted">{ "Changes last until the node restarts or receives SIGHUP. They do not modify its configuration file." }</p>
            if let Some(text) = &*error {
                <p class="field-error" role="alert" data-testid="live-config-error">{ text }</p>
            }
            <p><Button label="Apply" kind={ButtonKind::Primary} testid="live-config-apply" onclick={apply} /></p>
            if error.is_none() && !view.queries.config_results.is_empty() {
                <ul class="outcomes" aria-live="polite" data-testid="live-config-outcomes">
                    { for view.queries.config_results.iter().map(|(member, outcome)| result(member, outcome.as_ref())) }
                </ul>
            }
        </Dialog>
    }
}

fn result(member: &NodeId, outcome: Option<&Result<(), String>>) -> Html {
    let (state, text) = match outcome {
        None => ("pending", "pending".to_owned()),
        Some(Ok(())) => ("done", "applied".to_owned()),
        Some(Err(why)) => ("rejected", format!("failed: {why}")),
    };
    cells::outcome("live-config-outcome", member.as_str().into(), state, text.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::LimiterKind;
    use rumormill_core::{LimiterConfig, Mode, Strategy};
    use serde_json::json;

    fn changes(limiter: LimiterConfig, edits: &[Edit]) -> Result<Value, String> {
        let before = Draft::new(&Tuning { limiter, ..Tuning::default() }, Some("info"));
        let mut draft = before.clone();
        edits.iter().for_each(|edit| draft.edit(edit.clone(), &before));
        draft.changes(&before).map(Value::Object)
    }

    #[test]
    fn only_changed_fields_are_sent() {
        let changes = |edits: &[Edit]| changes(LimiterConfig::default(), edits);
        let check =
            |edits: &[Edit], name: &str, value| assert_eq!(changes(edits), Ok(json!({ name: value })));
        let typed = |field, text: &str| Edit::Type(field, text.to_owned());
        assert!(changes(&[]).is_err(), "an unchanged form is rejected");
        check(&[Edit::Strategy(Strategy::Tree)], "strategy", json!("tree"));
        check(&[Edit::Mode(Mode::Pull)], "mode", json!("pull"));
        check(&[typed(Field::Interval, "250")], "interval_us", json!(250_000));
        check(&[typed(Field::Fanout, "3")], "fanout", json!(3));
        check(&[typed(Field::Arity, "4")], "arity", json!(4));
        check(&[Edit::Limiter(LimiterKind::Unlimited)], "limiter", json!("unlimited"));
        let bucket = json!({ "bucket": { "capacity": 80, "refill_per_s": 128, "reserve": 10 } });
        check(&[typed(Field::Tokens, "80")], "limiter", bucket);
        let edits =
            [Edit::Limiter(LimiterKind::Window), typed(Field::Tokens, "80"), typed(Field::Refill, "2.5")];
        let window = json!({ "window": { "tokens": 80, "period_us": 2_500_000, "reserve": 10 } });
        check(&edits, "limiter", window);
        assert!(changes(&[typed(Field::Fanout, "many")]).is_err_and(|why| why.contains("many")));
        let [info, debug] = ["info", "debug"].map(|log| Draft::new(&Tuning::default(), Some(log)));
        assert_eq!(debug.changes(&info).map(Value::Object), Ok(json!({ "log": "debug" })));
    }

    #[test]
    fn setting_that_changes_on_the_node_after_an_edit_is_not_reverted() {
        let inputs = [Input::Edit(Edit::Type(Field::Interval, "500".to_owned()))];
        for tuning in [Tuning::default(), Tuning { strategy: Strategy::Tree, fanout: 4, ..Tuning::default() }]
        {
            let before = Draft::new(&tuning, None);
            let changes = before.with_inputs(&inputs).changes(&before);
            assert_eq!(changes.map(Value::Object), Ok(json!({ "interval_us": 500_000 })));
        }
    }

    #[test]
    fn applying_to_all_members_sends_unchanged_fields_too() {
        let tuning = Tuning { fanout: 3, limiter: LimiterConfig::RIAK, ..Tuning::default() };
        let before = Draft::new(&tuning, Some("info"));
        let sent = Draft { everywhere: true, ..before.clone() }
            .changes(&before)
            .expect("an unchanged form should be accepted for all members");
        assert_eq!(
            (&sent["fanout"], &sent["limiter"], sent.get("log")),
            (&json!(3), &json!(tuning.limiter), None)
        );
    }

    #[test]
    fn current_limiter_is_shown_and_not_sent_if_unchanged() {
        let setup = Draft::new(&Tuning { limiter: LimiterConfig::RIAK, ..Tuning::default() }, None).setup;
        let shown = (setup.limiter, setup.text(Field::Tokens), setup.text(Field::Refill));
        assert_eq!(shown, (LimiterKind::Window, "45", "10"));
        assert!(changes(LimiterConfig::RIAK, &[]).is_err(), "an unchanged form is rejected");
        let own = LimiterConfig::Bucket { capacity: 1_000_000, refill_per_s: 7, reserve: 1 };
        let there_and_back = [LimiterKind::Window, LimiterKind::Bucket].map(Edit::Limiter);
        assert_eq!(changes(own, &there_and_back), Err("No setting has been changed.".to_owned()));
    }
}

//! The gossip and rate limiter settings form, for simulated and real clusters. [`Field::spec`] describes its
//! numeric fields.

use super::{Choice, Segmented, SelectField, TextField};
use crate::setup::{Edit, Field, LimiterKind, Setup, Spec};
use rumormill_core::Strategy;
use yew::prelude::*;

/// Renders the parts of the gossip settings form. The Lab and Live sections each arrange the parts in their
/// own way.
#[derive(Debug)]
pub struct Form<'a> {
    /// A prefix for each element `id`. It keeps the IDs unique, because several sections can have this form
    /// in the document at the same time.
    pub prefix: &'static str,
    pub setup: &'a Setup,
    pub on: Callback<Edit>,
}

impl Form<'_> {
    pub fn strategy(&self) -> Html {
        let strategy = self.setup.strategy;
        let is_mongering =
            self.setup.can_lose_interest() && self.setup.value(Field::Interest).is_ok_and(|k| k > 0);
        let hint = if is_mongering {
            "Rumor mongering: a node pushes to random peers until it loses interest."
        } else {
            explanation(strategy)
        };
        html! {
            <SelectField label="Strategy" id={self.id("strategy")} value={strategy.as_str()} {hint}
                options={["random", "tree", "hybrid", "plumtree"].map(|word| Choice::new(word, title(word))).to_vec()}
                onchange={self.on.reform(|word: String| Edit::Strategy(word.parse().unwrap_or_default()))} />
        }
    }

    pub fn gossip_and_limiter(&self, further_fields: &[Field]) -> Html {
        let Setup { strategy, mode, limiter, .. } = *self.setup;
        let limiters = [("bucket", "token bucket"), ("window", "fixed window"), ("unlimited", "unlimited")];
        let mode = (strategy == Strategy::Random).then(|| html! {
            <Segmented label="Mode" name={self.id("mode")} wide=true shows_label=true value={mode.as_str()}
                choices={["push", "pull", "push-pull"].map(|word| Choice::new(word, title(word))).to_vec()}
                onchange={self.on.reform(|word: AttrValue| Edit::Mode(word.parse().unwrap_or_default()))} />
        });
        let kind = html! {
            <SelectField label="Algorithm" id={self.id("limiter")} value={limiter.as_str()}
                options={limiters.map(|(word, label)| Choice::new(word, label)).to_vec()}
                onchange={self.on.reform(|word: String| Edit::Limiter(LimiterKind::parse(&word)))} />
        };
        let tokens = (limiter != LimiterKind::Unlimited).then(|| self.row(&[Field::Tokens, Field::Refill]));
        let numbers = html! { <>{ self.row(gossip_fields(self.setup)) }{ for further_fields.iter().map(|field| self.number(*field)) }</> };
        Html::from_iter([
            fieldset("Gossip", [mode.unwrap_or_default(), numbers]),
            fieldset("Rate limit", [kind, tokens.unwrap_or_default()]),
        ])
    }

    /// Renders two or three numeric fields in a row.
    pub fn row(&self, fields: &[Field]) -> Html {
        let class = if fields.len() == 3 { "triple" } else { "pair" };
        html! { <div {class}>{ for fields.iter().map(|field| self.number(*field)) }</div> }
    }

    pub fn number(&self, field: Field) -> Html {
        number(self.prefix, self.setup, field, self.on.reform(move |text| Edit::Type(field, text)))
    }

    fn id(&self, name: &str) -> String {
        [self.prefix, name].concat()
    }
}

/// Returns the gossip fields to show. Arity applies only to the tree strategy, but an invalid value stays
/// visible so that the user can correct it.
fn gossip_fields(setup: &Setup) -> &'static [Field] {
    if setup.strategy == Strategy::Tree || setup.value(Field::Arity).is_err() {
        &[Field::Fanout, Field::Arity, Field::Interval]
    } else {
        &[Field::Fanout, Field::Interval]
    }
}

/// Renders a numeric field with its label, unit, and any error or warning.
pub fn number(prefix: &str, setup: &Setup, field: Field, oninput: Callback<String>) -> Html {
    let Spec { id, label, unit, .. } = field.spec(setup.limiter);
    html! {
        <TextField is_number={field != Field::Seed} {label} id={[prefix, id].concat()} value={setup.text(field).to_owned()}
            error={setup.value(field).err()} hint={setup.note(field)} unit={(!unit.is_empty()).then_some(unit)} {oninput} />
    }
}

pub fn fieldset(legend: &'static str, [first, second]: [Html; 2]) -> Html {
    html! { <fieldset class="field-group"><legend>{ legend }</legend>{ first }{ second }</fieldset> }
}

pub fn title(word: &str) -> &'static str {
    match word {
        "random" => "Random",
        "tree" => "Tree",
        "hybrid" => "Hybrid",
        "plumtree" => "Plumtree",
        "push" => "Push",
        "pull" => "Pull",
        _ => "Push-pull",
    }
}

pub fn explanation(strategy: Strategy) -> &'static str {
    match strategy {
        Strategy::Random => "Anti-entropy only: in each round, every node synchronises with random peers.",
        Strategy::Tree => {
            "Broadcast along a fixed tree. There is no anti-entropy, so a lost write may arrive late or never."
        }
        Strategy::Hybrid => {
            "Broadcast to several peers, some of which forward to the rest. Anti-entropy repairs any loss."
        }
        Strategy::Plumtree => {
            "Floods the first write, then prunes links that deliver duplicates until a tree remains."
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arity_is_shown_only_for_tree_or_while_invalid() {
        let shows = |strategy, arity: &str| {
            let setup = Setup { strategy, ..Setup::default() }.with(Field::Arity, arity);
            gossip_fields(&setup).contains(&Field::Arity)
        };
        assert!(shows(Strategy::Tree, "2"));
        assert!(shows(Strategy::Hybrid, "many"));
        assert!(
            ![Strategy::Hybrid, Strategy::Random, Strategy::Plumtree]
                .iter()
                .any(|strategy| shows(*strategy, "2"))
        );
    }
}

//! The prepared questions, and the form that changes a question.

use super::model::form::{Edit, Form};
use super::model::questions::QUESTIONS;
use super::model::words::{self, measure_label, proposed_values, setting_label};
use crate::route::{Route, Section};
use crate::ui::{Choice, SelectField, TextField};
use rumormill_sim::experiment::{Conditions, Measure, Setting};
use yew::prelude::*;

/// Renders the links to the prepared questions. A click also passes the link's query to `on_click`.
pub(super) fn questions(form: &Form, on_click: &Callback<String>) -> Html {
    let links = QUESTIONS.iter().map(|question| {
        let query = format!("question={}", question.name);
        let href = Route::to(Section::Experiments, &query).to_string();
        let onclick = on_click.reform(move |_: MouseEvent| query.clone());
        let is_current = Form::parse(question.query).is_ok_and(|prepared| prepared == *form);
        html! {
            <a {href} {onclick} aria-current={is_current.then_some("page")} data-testid={format!("question-{}", question.name)}>
                { question.title }
            </a>
        }
    });
    html! { <nav class="experiments-questions" aria-label="Questions">{ for links }</nav> }
}

pub(super) fn controls(form: &Form, on: &Callback<Edit>) -> Html {
    let choice = |setting: Setting| Choice::new(setting.name(), setting_label(setting));
    let measure = form.measure;
    let against = form.against.0;
    let lines = form.lines.as_ref().map(|(setting, _)| *setting);
    let other_settings = Setting::ALL.into_iter().filter(|setting| lines.is_some() || *setting != against);
    let line_options: Vec<Choice> =
        std::iter::once(Choice::new("", "One line")).chain(other_settings.map(choice)).collect();
    let values = |id: &'static str, setting: Setting| {
        html! { <TextField label="Values" {id} value={form.text(setting).to_owned()} oninput={on.reform(move |text| Edit::Type(setting, text))} /> }
    };
    html! {
        <section class="experiments-form" aria-labelledby="experiments-form-title">
            <h3 id="experiments-form-title">{ "Change the question" }</h3>
            <SelectField label="Measure" id="experiment-measure" value={form.measure.name()}
                options={Measure::ALL.map(|measure| Choice::new(measure.name(), measure_label(measure))).to_vec()}
                onchange={on.reform(move |name: String| Edit::Measure(Measure::named(&name).unwrap_or(measure)))} />
            <SelectField label="Against" id="experiment-against" value={against.name()} options={Setting::ALL.map(choice).to_vec()}
                onchange={on.reform(move |name: String| Edit::Against(Setting::named(&name).unwrap_or(against)))} />
            { values("experiment-against-values", against) }
            <SelectField label="A line for" id="experiment-lines" value={lines.map_or("", Setting::name)} options={line_options}
                onchange={on.reform(|name: String| Edit::Lines(Setting::named(&name)))} />
            { lines.map(|setting| values("experiment-lines-values", setting)) }
            <TextField label="Runs per point" id="experiment-runs" is_number=true value={form.runs.clone()} oninput={on.reform(Edit::Runs)} />
            <details class="experiments-cluster">
                <summary data-testid="experiment-cluster"><span>{ "Cluster" }</span><span>{ describe_cluster(form) }</span></summary>
                { for form.constants().map(|setting| constant(form, setting, on)) }
                <TextField label="First seed" id="experiment-seed" value={form.seed.clone()} oninput={on.reform(Edit::Seed)} />
            </details>
        </section>
    }
}

fn constant(form: &Form, setting: Setting, on: &Callback<Edit>) -> Html {
    let label = setting_label(setting);
    let id = format!("experiment-{}", setting.name());
    let value = form.text(setting).to_owned();
    let on = on.reform(move |text| Edit::Type(setting, text));
    if !matches!(setting, Setting::Strategy | Setting::Mode | Setting::Variation | Setting::Fault) {
        return html! { <div key={setting.name()} title={setting.help()}><TextField {label} {id} {value} oninput={on} /></div> };
    }
    let mut names: Vec<&str> = proposed_values(setting).split(", ").collect();
    if !names.contains(&value.as_str()) {
        names.push(&value);
    }
    let options: Vec<Choice> =
        names.into_iter().map(|name| Choice::new(name.to_owned(), name.to_owned())).collect();
    html! { <div key={setting.name()} title={setting.help()}><SelectField {label} {id} {value} {options} onchange={on} /></div> }
}

/// Lists the size, the strategy, and the other constants that differ from their defaults.
fn describe_cluster(form: &Form) -> String {
    let mut conditions = Conditions::default();
    let mut parts = Vec::new();
    for setting in form.constants() {
        let default = setting.text(&conditions);
        if setting.set(&mut conditions, form.text(setting)).is_err() {
            parts.push(format!("invalid {}", setting_label(setting)));
        } else if matches!(setting, Setting::Nodes | Setting::Strategy)
            || setting.text(&conditions) != default
        {
            let noun = if setting == Setting::Strategy { " strategy" } else { "" };
            parts.push(words::value(setting, &conditions) + noun);
        }
    }
    if parts.is_empty() { "defaults".to_owned() } else { parts.join(", ").to_lowercase() }
}

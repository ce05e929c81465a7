//! The component of Experiments. It owns the form and the workers, and opens a point's run in the simulator.

use super::chart::{Chart, Pointer};
use super::controls::{controls, questions};
use super::grid::grid;
use super::model::form::{Edit, Form};
use super::model::headline::{headline, unfinished_runs};
use super::model::results::{self, Line};
use super::model::study::{Refusal, Study};
use super::table::table;
use crate::browser::{files, page};
use crate::format::counted;
use crate::handoff::Handoff;
use crate::route::{Route, Section};
use crate::ui::{Announcer, Button, ButtonKind, Notice, Tone, share};
use crate::worker::batch::{WorkerEvent, Workers};
use rumormill_sim::experiment::{self, Measure, Setting};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of Web Workers, to limit memory use.
const WORKERS_MAX: usize = 4;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct ExperimentsProps {
    /// The question, as a URL query. If it is empty, the section keeps its question.
    pub query: AttrValue,
    /// Updates the URL query.
    pub on_query: Callback<(AttrValue, bool)>,
    /// Whether the section is visible. No simulations run while it is hidden.
    pub active: bool,
    /// Opens a run in the simulator.
    pub on_play: Callback<Rc<Handoff>>,
}

#[derive(Debug)]
pub enum Msg {
    Edit(Edit),
    /// The user has clicked a link with this query.
    Clicked(String),
    WorkerEvent(WorkerEvent),
    /// Restarts the Web Workers after a failure.
    Retry,
    /// Shows the card of a point, or of none.
    Select(Option<usize>),
    /// Opens the typical run of a point in the simulator.
    Open(usize),
    ToggleTable,
    /// Copies a text. The first value names it.
    Copy(&'static str, String),
    SaveCsv,
    /// Shows the result of copying or saving.
    Report(String),
}

#[derive(Debug)]
pub struct Experiments {
    form: Form,
    study: Result<Study, Refusal>,
    workers: Workers,
    worker_error: Option<String>,
    link_error: Option<String>,
    /// The query that this component has last put into the URL.
    own_query: AttrValue,
    selected: Option<usize>,
    shows_table: bool,
    /// Whether the list of questions has yet to scroll to the current one.
    has_new_question: bool,
    report: String,
}

impl Component for Experiments {
    type Message = Msg;
    type Properties = ExperimentsProps;

    fn create(ctx: &Context<Self>) -> Self {
        let form = Form::default();
        let mut section = Self {
            study: Study::new(&form),
            form,
            workers: Workers::new(ctx.link().callback(Msg::WorkerEvent)),
            worker_error: None,
            link_error: None,
            own_query: AttrValue::default(),
            selected: None,
            shows_table: false,
            has_new_question: false,
            report: String::new(),
        };
        section.open_query(&ctx.props().query);
        section.assign_work(ctx);
        section
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &ExperimentsProps) -> bool {
        let query = &ctx.props().query;
        if *query != old.query && *query != self.own_query {
            self.open_query(query);
        }
        if !ctx.props().active {
            self.workers.terminate_all();
        }
        self.assign_work(ctx);
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Edit(edit) => {
                self.form.edit(edit);
                self.link_error = None;
                self.schedule_runs();
                if let Ok(study) = &self.study {
                    self.own_query = study.query().into();
                    ctx.props().on_query.emit((self.own_query.clone(), false));
                }
            }
            // An invalid edit leaves the address unchanged, so the browser does not follow a link to that address.
            Msg::Clicked(query) if query == ctx.props().query.as_str() => self.open_query(&query),
            Msg::Clicked(_) => return false,
            Msg::WorkerEvent(event) => self.worker_error = self.workers.handle(event).err(),
            Msg::Retry => self.worker_error = None,
            Msg::Select(point) => self.selected = point,
            Msg::Open(point) => {
                if let Some(handoff) = self.typical_run(point) {
                    ctx.props().on_play.emit(Rc::new(handoff));
                }
            }
            Msg::ToggleTable => self.shows_table = !self.shows_table,
            Msg::Copy(name, text) => {
                let on_report = ctx.link().callback(Msg::Report);
                let denial = format!("The browser denied clipboard access. Copy this instead: {text}");
                files::copy(&text, move |is_done| {
                    on_report.emit(if is_done { format!("Copied the {name}.") } else { denial })
                });
            }
            Msg::SaveCsv => {
                let Ok(study) = &self.study else { return false };
                let is_saved = files::save(
                    "rumormill-experiment.csv",
                    "text/csv",
                    &results::csv(study, self.workers.queue()),
                );
                self.report = if is_saved { String::new() } else { share::REFUSED.to_owned() };
            }
            Msg::Report(report) => self.report = report,
        }
        self.assign_work(ctx);
        true
    }

    fn rendered(&mut self, _ctx: &Context<Self>, _first: bool) {
        if std::mem::take(&mut self.has_new_question) {
            page::reveal_across(".experiments-questions [aria-current]");
        }
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let (done, all) = self.workers.queue().progress();
        html! {
            <div class="experiments" data-testid="experiments" data-done={done.to_string()} data-all={all.to_string()}>
                { questions(&self.form, &ctx.link().callback(Msg::Clicked)) }
                <section class="experiments-answer" aria-label="Answer">
                    { self.notices(ctx) }
                    { match &self.study {
                        Ok(study) => self.answer(ctx, study),
                        Err(refusal) => refusal_notice(ctx, refusal),
                    } }
                    <p class="experiments-report" role="status" data-testid="experiment-report">{ &self.report }</p>
                </section>
                { controls(&self.form, &ctx.link().callback(Msg::Edit)) }
            </div>
        }
    }
}

impl Experiments {
    fn open_query(&mut self, query: &str) {
        self.own_query = AttrValue::default();
        self.has_new_question = true;
        self.link_error = None;
        if !query.is_empty() {
            match Form::parse(query) {
                Ok(form) => self.form = form,
                Err(why) => self.link_error = Some(why),
            }
        }
        self.schedule_runs();
    }

    /// Schedules the runs of the form's question. The runs are kept if only the measure has changed.
    fn schedule_runs(&mut self) {
        self.study = Study::new(&self.form);
        self.selected = None;
        self.report.clear();
        let (points, seeds) = self.study.as_ref().map(Study::work).unwrap_or_default();
        if self.workers.schedule(points, seeds) {
            self.worker_error = None;
        }
    }

    fn assign_work(&mut self, ctx: &Context<Self>) {
        if ctx.props().active && self.worker_error.is_none() {
            self.worker_error = self.workers.assign_work(page::cores().clamp(1, WORKERS_MAX)).err();
        }
    }

    fn typical_run(&self, point: usize) -> Option<Handoff> {
        let study = self.study.as_ref().ok()?;
        let runs = self.workers.queue().spreads(point);
        let seed = study.measure.summarise(&runs)?.typical_seed;
        let result = runs.iter().find(|run| run.seed == seed).map(|run| study.result_of_run(point, run));
        Some(Handoff { result, ..study.handoff(point, seed)? })
    }

    fn notices(&self, ctx: &Context<Self>) -> Html {
        html! {
            <>
                if let Some(why) = &self.link_error {
                    <Notice tone={Tone::Warn} title="Invalid link" testid="experiment-damaged">
                        { format!("{why} Check that you copied the whole link. Another question is shown instead.") }
                    </Notice>
                }
                if let Some(why) = &self.worker_error {
                    <Notice tone={Tone::Bad} title="The experiment failed" testid="experiment-failed">
                        <p>{ why }</p>
                        <Button label="Retry" testid="experiment-retry" onclick={ctx.link().callback(|()| Msg::Retry)} />
                    </Notice>
                }
            </>
        }
    }

    fn answer(&self, ctx: &Context<Self>, study: &Study) -> Html {
        let lines = results::lines(study, self.workers.queue());
        let headline = headline(study, &lines);
        let is_done = self.workers.queue().is_done();
        let is_grid = study.against() == Setting::Fault;
        let on_open = ctx.link().callback(Msg::Open);
        let figures = if self.shows_table {
            html! { <div class="experiments-table">{ table(study, &lines, &on_open) }</div> }
        } else if is_grid {
            grid(study, &lines, &on_open)
        } else {
            Chart::new(study, &lines).render(&Pointer {
                selected: self.selected,
                on_select: ctx.link().callback(Msg::Select),
                on_open,
            })
        };
        let waiting =
            if is_done { "The runs give nothing to compare" } else { "Running the first simulations…" };
        html! {
            <>
                <h2 data-testid="experiment-headline">{ headline.as_deref().unwrap_or(waiting) }</h2>
                <p data-testid="experiment-method">{ self.method(study, is_grid) }</p>
                { figures }
                <p class="experiments-notes" data-testid="experiment-notes">{ notes(study, &lines, is_grid).join(" ") }</p>
                { self.footer(ctx, study) }
                <Announcer text={if is_done { headline.unwrap_or_default() } else { String::new() }} />
            </>
        }
    }

    fn method(&self, study: &Study, is_grid: bool) -> String {
        let (done, all) = self.workers.queue().progress();
        let runs = counted(study.experiment.runs as usize, "run", "runs");
        match (done < all, is_grid) {
            (true, _) => format!("Preliminary: {done} of {all} runs are done."),
            (false, true) => format!(
                "Each cell has the means of {runs} of the real engine, and the share of nodes with the write."
            ),
            (false, false) => {
                format!(
                    "Each point is the mean of {runs} of the real engine. The band contains at least 90% of them."
                )
            }
        }
    }

    fn footer(&self, ctx: &Context<Self>, study: &Study) -> Html {
        let link = page::address_with(&Route::to(Section::Experiments, &study.query()).to_string());
        let is_done = self.workers.queue().is_done();
        html! {
            <footer class="experiments-footer">
                { command(ctx, study.command()) }
                <Button label="Link" kind={ButtonKind::Quiet} testid="experiment-link" title="Copy the link to this chart"
                    onclick={ctx.link().callback(move |()| Msg::Copy("link", link.clone()))} />
                <Button label="CSV" kind={ButtonKind::Quiet} testid="experiment-csv" disabled={!is_done}
                    title="Save all measures of all runs, once they are done" onclick={ctx.link().callback(|()| Msg::SaveCsv)} />
                <Button label="Table" kind={ButtonKind::Quiet} testid="experiment-table-toggle" pressed={self.shows_table}
                    title="Show the figures as a table" onclick={ctx.link().callback(|()| Msg::ToggleTable)} />
            </footer>
        }
    }
}

/// Returns the sentences that a reader needs to interpret the figures.
fn notes(study: &Study, lines: &[Line<'_>], is_grid: bool) -> Vec<String> {
    let measures = [study.measure, if is_grid { Measure::Bytes } else { study.measure }];
    let mut notes: Vec<String> = Vec::new();
    if !is_grid {
        notes.extend(unfinished_runs(study, lines));
    }
    if let Some(obstacle) = study.points.iter().find_map(|point| study.measure.obstacle(point)) {
        notes.push(format!("Some points are missing: {obstacle}."));
    }
    notes.extend(experiment::caveats(&measures, &study.points).into_iter().map(str::to_owned));
    notes
}

fn refusal_notice(ctx: &Context<Experiments>, refusal: &Refusal) -> Html {
    let (tone, title) = match refusal.command {
        Some(_) => (Tone::Still, "Run this question with the command"),
        None => (Tone::Bad, "Invalid question"),
    };
    html! {
        <Notice {tone} {title} testid="experiment-refused">
            <p>{ &refusal.reason }</p>
            if let Some(text) = &refusal.command { <div class="experiments-footer">{ command(ctx, text.clone()) }</div> }
        </Notice>
    }
}

fn command(ctx: &Context<Experiments>, text: String) -> Html {
    html! {
        <>
            <code data-testid="experiment-command">{ for text.split(' ').map(|word| html! { <><span>{ word }</span>{ " " }</> }) }</code>
            <Button label="Copy" kind={ButtonKind::Quiet} testid="experiment-copy" title="Copy the command"
                onclick={ctx.link().callback(move |()| Msg::Copy("command", text.clone()))} />
        </>
    }
}

//! The Compare section's component: a strategy recommendation, the cluster settings and a table of results.
//! Clicking a table cell plays one of its simulation runs in the Lab.

use super::cases::{Case, SEEDS, SHOWN_FROM_US, STRATEGIES, parameters, plans, read, write};
use super::cell::{curve, duration_label, end_us, worst_run_label};
use super::summary::{Cell, Cells, cells, recommendation};
use crate::browser::page;
use crate::format::bytes;
use crate::handoff::Handoff;
use crate::setup::{Errors, Field, Setup, Variation};
use crate::ui::settings::{explanation, number, title};
use crate::ui::{Announcer, Button, Notice, Tone};
use crate::worker::batch::{WorkerEvent, Workers};
use rumormill_core::Strategy;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of Web Workers. Fewer are used if necessary to leave one CPU core for the UI.
const WORKERS_MAX: usize = 4;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct CompareProps {
    /// The URL query that encodes the cluster settings; empty for the defaults.
    pub query: AttrValue,
    /// Updates the URL query.
    pub on_query: Callback<(AttrValue, bool)>,
    /// Whether the Compare section is visible. No simulations run while it is hidden.
    pub active: bool,
    /// Opens a simulation run in the Lab section.
    pub on_play: Callback<Rc<Handoff>>,
}

#[derive(Debug)]
pub enum Msg {
    /// The user edited a field of the cluster settings.
    Type(Field, String),
    WorkerEvent(WorkerEvent),
    /// Restarts the Web Workers after a failure.
    Again,
    /// Opens the simulation with this strategy, fault case and random seed in the Lab.
    Play(Strategy, Case, u64),
}

#[derive(Debug)]
pub struct Compare {
    setup: Setup,
    errors: Errors,
    workers: Workers,
    cells: Cells,
    failed: Option<String>,
    /// Whether the cluster settings in the URL were corrupt.
    is_damaged: bool,
}

impl Component for Compare {
    type Message = Msg;
    type Properties = CompareProps;

    fn create(ctx: &Context<Self>) -> Self {
        let (setup, is_damaged) = read(&ctx.props().query);
        let mut place = Self {
            setup,
            is_damaged,
            errors: Errors::new(),
            workers: Workers::new(ctx.link().callback(Msg::WorkerEvent)),
            cells: Cells::new(),
            failed: None,
        };
        place.schedule_runs();
        place.assign_work(ctx);
        place
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &CompareProps) -> bool {
        let query = &ctx.props().query;
        if *query != old.query && !query.is_empty() && *query != write(&self.setup) {
            (self.setup, self.is_damaged) = read(query);
            self.schedule_runs();
        }
        if !ctx.props().active {
            // Terminate the Web Workers while the section is hidden, to free their memory.
            self.workers.terminate_all();
        }
        self.assign_work(ctx);
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Type(field, text) => {
                self.setup = self.setup.clone().with(field, text);
                self.schedule_runs();
                ctx.props().on_query.emit((write(&self.setup).into(), false));
            }
            Msg::WorkerEvent(event) => match self.workers.handle(event) {
                Ok(true) => self.cells = cells(self.workers.queue()),
                Ok(false) => {
                    self.assign_work(ctx);
                    return false;
                }
                Err(why) => self.failed = Some(why),
            },
            Msg::Again => self.failed = None,
            Msg::Play(strategy, case, seed) => {
                let setup = case.setup(&self.setup, strategy).with(Field::Seed, seed.to_string());
                let script = case.script(setup.scenario().map_or(0, |scenario| scenario.nodes));
                let name =
                    format!("{}: {}", title(strategy.as_str()), case.title(&self.setup).to_lowercase());
                ctx.props().on_play.emit(Rc::new(Handoff {
                    name,
                    setup,
                    script,
                    from_us: SHOWN_FROM_US,
                    model_description: None,
                }));
                return false;
            }
        }
        self.assign_work(ctx);
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let (done, all) = self.workers.queue().progress();
        let recommendation = recommendation(&self.cells);
        let so_far = if done < all { "Preliminary: " } else { "" };
        let announcement =
            if done == all { recommendation.clone().unwrap_or_default() } else { String::new() };
        let varies = if self.setup.variation == Variation::Fixed { "fixed" } else { "variable" };
        let on = ctx.link();
        let field =
            |field| number("compare-", &self.setup, field, on.callback(move |text| Msg::Type(field, text)));
        let without_result = if self.errors.is_empty() {
            "Running simulations…"
        } else {
            "Correct the settings to compare."
        };
        html! {
            <div class="compare" data-testid="compare" data-done={done.to_string()} data-all={all.to_string()}>
                <header class="compare-head">
                    <h2>{ "Four gossip strategies on the same simulated cluster, with and without faults" }</h2>
                    <p class="compare-answer" data-testid="compare-answer">
                        { recommendation.map_or_else(|| without_result.to_owned(), |recommendation| [so_far, &recommendation].concat()) }
                    </p>
                    <div class="compare-setup">
                        { field(Field::Nodes) }
                        { field(Field::Latency) }
                        <p class="field-hint" data-testid="compare-progress">
                            { format!("Each chart shows the share of nodes that have a write over time, in one zone with \
                                {varies} latency. Below it are the time and the traffic until all nodes have the \
                                write. The dashed line marks the end of the worst run. Medians of {SEEDS} runs") }
                            if done < all { { format!(", {done} of {all} done") } }
                            { ". Select a result to play it in the simulator." }
                        </p>
                    </div>
                </header>
                if self.is_damaged {
                    <Notice tone={Tone::Warn} title="Invalid link" testid="compare-damaged">
                        { "The default cluster is shown instead. Check that you copied the whole link." }
                    </Notice>
                }
                if !self.errors.is_empty() {
                    <Notice tone={Tone::Bad} title="Invalid settings" testid="compare-refused">
                        { for self.errors.values().map(|why| html! { <p>{ why }</p> }) }
                        <p>{ "Correct them here or in the simulator's settings." }</p>
                    </Notice>
                }
                if let Some(why) = &self.failed {
                    <Notice tone={Tone::Bad} title="Comparison failed" testid="compare-failed">
                        <p>{ why }</p>
                        <Button label="Retry" testid="compare-again" onclick={on.callback(|()| Msg::Again)} />
                    </Notice>
                }
                { self.table(ctx) }
                <Announcer text={announcement} />
            </div>
        }
    }
}

impl Compare {
    /// Schedules the simulations for the current cluster settings. If the settings are invalid, the previous
    /// results remain.
    fn schedule_runs(&mut self) {
        match plans(&self.setup) {
            Ok(plans) => {
                self.errors = Errors::new();
                if self.workers.schedule(plans, SEEDS) {
                    self.failed = None;
                    self.cells = cells(self.workers.queue());
                }
            }
            Err(errors) => self.errors = errors,
        }
    }

    fn assign_work(&mut self, ctx: &Context<Self>) {
        let most = page::cores().saturating_sub(1).clamp(1, WORKERS_MAX);
        if ctx.props().active && self.failed.is_none() {
            self.failed = self.workers.assign_work(most).err();
        }
    }

    fn table(&self, ctx: &Context<Self>) -> Html {
        let row = |(strategy, cells): (&Strategy, &[Option<Cell>])| {
            let strategy = *strategy;
            html! {
                <tr key={strategy.as_str()}>
                    <th scope="row">
                        { title(strategy.as_str()) }
                        <p class="field-hint">{ explanation(strategy) }{ " " }<b>{ parameters(&self.setup, strategy) }</b></p>
                    </th>
                    { for cells.iter().zip(Case::ALL).enumerate().map(|(column, (cell, case))| html! {
                        <td key={case.as_str()} data-title={case.title(&self.setup)}>
                            if let Some(cell) = cell {
                                { result_cell(cell, self.end_us(column), strategy, case, &self.setup, ctx) }
                            }
                        </td>
                    }) }
                </tr>
            }
        };
        html! {
            <table class="compare-table">
                <caption class="sr-only">{ "Propagation time and traffic of one write, by strategy and fault" }</caption>
                <thead>
                    <tr>
                        <td></td>
                        { for Case::ALL.iter().map(|case| html! {
                            <th scope="col" key={case.as_str()}>{ case.title(&self.setup) }</th>
                        }) }
                    </tr>
                </thead>
                <tbody>{ for STRATEGIES.iter().zip(self.cells.chunks(Case::ALL.len())).map(row) }</tbody>
            </table>
        }
    }

    /// Returns the end of the time axis that all charts in a table column share.
    fn end_us(&self, column: usize) -> Option<u64> {
        end_us(self.cells.iter().skip(column).step_by(Case::ALL.len()).flatten())
    }
}

/// Renders a cell of the result table. Clicking it plays the cell's median simulation run in the Lab.
fn result_cell(
    cell: &Cell,
    end_us: Option<u64>,
    strategy: Strategy,
    case: Case,
    setup: &Setup,
    ctx: &Context<Compare>,
) -> Html {
    let seed = cell.seed;
    let onclick = ctx.link().callback(move |_: MouseEvent| Msg::Play(strategy, case, seed));
    let heading = format!("{}, {}: ", title(strategy.as_str()), case.title(setup));
    html! {
        <button type="button" class="compare-cell" {onclick}
            data-testid={format!("compare-{}-{}", strategy.as_str(), case.as_str())}>
            <span class="sr-only">{ heading }</span>
            { curve(cell, end_us) }
            <b class="num">{ duration_label(cell) }</b>
            <span class="num">{ bytes(cell.bytes) }</span>
            { worst_run_label(cell) }
        </button>
    }
}

//! A component that repeats the Lab's current simulation with many random seeds in the background. It finds
//! the seed for which a write propagates worst, and computes percentiles for the chart of how many nodes have
//! the write.

use crate::browser::page;
use crate::format::{nodes, span};
use crate::setup::ORDINARY_NODES_MAX;
use crate::ui::{Button, ButtonKind};
use crate::worker::batch::band::{Band, RUNS, band};
use crate::worker::batch::plan::Plan;
use crate::worker::batch::workers::{WorkerEvent, Workers};
use std::rc::Rc;
use yew::prelude::*;

/// Maximum number of workers, to limit memory use.
const WORKERS_MAX: usize = 4;

/// The number of finished simulation runs between updates of the percentiles in the chart.
const BAND_EVERY: u64 = 5;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SweepProps {
    /// The simulation to repeat with different random seeds, if there is one.
    pub plan: Option<Plan>,
    /// Whether the simulation shown in the Lab is playing. With two CPU cores or fewer, the background
    /// simulations pause while it plays.
    pub playing: bool,
    pub on_band: Callback<Option<Rc<Band>>>,
    /// Opens the simulation in the Lab with the given random seed.
    pub on_open: Callback<u64>,
}

#[derive(Debug)]
pub enum Msg {
    /// Starts, resumes or pauses the background simulations.
    Toggle,
    WorkerEvent(WorkerEvent),
}

#[derive(Debug)]
pub struct Sweep {
    workers: Workers,
    band: Option<Rc<Band>>,
    /// Whether the user has started the background simulations and not paused them.
    on: bool,
    failed: Option<String>,
    cores: usize,
}

impl Component for Sweep {
    type Message = Msg;
    type Properties = SweepProps;

    fn create(ctx: &Context<Self>) -> Self {
        let mut workers = Workers::new(ctx.link().callback(Msg::WorkerEvent));
        workers.schedule(ctx.props().plan.iter().cloned().collect(), RUNS);
        Self { workers, band: None, on: false, failed: None, cores: page::cores() }
    }

    fn changed(&mut self, ctx: &Context<Self>, _old: &SweepProps) -> bool {
        if self.workers.schedule(ctx.props().plan.iter().cloned().collect(), RUNS) {
            self.band = None;
            ctx.props().on_band.emit(None);
        }
        self.assign_work(ctx);
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let is_news = match message {
            Msg::Toggle => {
                self.on = !self.on;
                self.failed = None;
                true
            }
            Msg::WorkerEvent(event) => match self.workers.handle(event) {
                Ok(true) => {
                    self.update_band(ctx);
                    true
                }
                Ok(false) => false,
                Err(why) => {
                    self.fail(why);
                    true
                }
            },
        };
        self.assign_work(ctx);
        is_news
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let link = ctx.link();
        let (done, all) = self.workers.queue().progress();
        let sweeping = self.on && !self.workers.queue().is_done();
        let label = match (sweeping, done) {
            (true, _) => "Pause sweep",
            (false, 0) => "Sweep seeds",
            _ => "Resume sweep",
        };
        let is_done = done >= all;
        html! {
            <div class="sweep num" data-testid="sweep" data-done={done.to_string()} data-all={all.to_string()}>
                if !is_done {
                <Button {label} kind={ButtonKind::Quiet} testid="sweep-toggle" disabled={ctx.props().plan.is_none()}
                    title="Run this setup with 100 seeds in the background. The band contains 90% of the runs"
                    onclick={link.callback(|()| Msg::Toggle)} />
                }
                { self.summary(ctx, done, all, sweeping) }
            </div>
        }
    }
}

impl Sweep {
    fn fail(&mut self, why: String) {
        self.failed = Some(why);
        self.on = false;
    }

    /// Assigns simulation runs to idle workers, unless the background simulations are paused. Two CPU cores
    /// are reserved for the UI and for the simulation shown in the Lab.
    fn assign_work(&mut self, ctx: &Context<Self>) {
        let is_free = !ctx.props().playing || self.cores > 2;
        if self.on && self.failed.is_none() && is_free {
            let most = self.cores.saturating_sub(2).clamp(1, WORKERS_MAX);
            if let Err(why) = self.workers.assign_work(most) {
                self.fail(why);
            }
        }
    }

    /// Recomputes the chart's percentiles of write propagation after a simulation run has finished.
    fn update_band(&mut self, ctx: &Context<Self>) {
        let (done, all) = self.workers.queue().progress();
        self.band = band(self.workers.queue().outcomes(0)).map(Rc::new);
        if done <= BAND_EVERY || done % BAND_EVERY == 0 || done == all {
            ctx.props().on_band.emit(self.band.clone());
        }
    }

    fn summary(&self, ctx: &Context<Self>, done: u64, all: u64, sweeping: bool) -> Html {
        if let Some(why) = &self.failed {
            return html! { <span class="field-error" role="alert">{ format!("Sweep failed: {why}") }</span> };
        }
        if ctx.props().plan.is_none() {
            return html! { <span class="muted">{ format!("A sweep needs a run with at most {}.", nodes(ORDINARY_NODES_MAX)) }</span> };
        }
        let waits = sweeping && ctx.props().playing && self.cores <= 2;
        let rest = if waits { ", paused during playback" } else { "" };
        let Some(band) = self.band.as_ref() else {
            return match sweeping {
                true => html! { <span class="muted">{ format!("{done} of {all} seeds{rest}") }</span> },
                false => Html::default(),
            };
        };
        let seed = band.worst_run.seed;
        let onclick = ctx.props().on_open.reform(move |()| seed);
        html! {
            <>
                <span data-testid="sweep-words"><i class="key key-band"></i>{ in_words(band) }{ rest }</span>
                <Button label="Worst run" kind={ButtonKind::Quiet} testid="sweep-unluckiest" {onclick}
                    title={format!("Open the worst run, seed {seed}: {}", band.worst_run.took_us.map_or("incomplete".to_owned(), span))} />
            </>
        }
    }
}

fn in_words(band: &Band) -> String {
    let reached = match band.complete_runs == band.runs {
        true => "90%".to_owned(),
        false => format!("{} complete, 90% of those", band.complete_runs),
    };
    match band.took_us.map(|[low, _, high]| (span(low), span(high))) {
        Some((low, high)) if low == high => format!("{} seeds, {reached} after {low}", band.runs),
        Some((low, high)) => format!("{} seeds, {reached} within {low} to {high}", band.runs),
        None => format!("{} seeds, none complete", band.runs),
    }
}

//! Repeats the run on the screen with many random seeds in the background, and summarises how one of its writes propagates.

use crate::browser::{files, page};
use crate::format::{nodes, seconds, span};
use crate::lab::model::sweep::{Script, csv};
use crate::setup::ORDINARY_NODES_MAX;
use crate::ui::{Button, ButtonKind, isolate_bidi, share};
use crate::worker::batch::band::{Band, band};
use crate::worker::batch::{WorkerEvent, Workers};
use rumormill_sim::experiment::Write;
use std::rc::Rc;
use yew::prelude::*;

/// Number of seeds. It is enough to make the percentiles stable.
const SEEDS: u64 = 100;

/// Maximum number of workers, to limit memory use.
const WORKERS_MAX: usize = 4;

/// The number of finished runs between updates of the band in the chart.
const BAND_EVERY: usize = 5;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct SweepProps {
    /// The run on the screen, unless it is too large to repeat.
    pub script: Option<Script>,
    /// The write that the views show, if there is one yet.
    pub write: Option<Write>,
    /// Whether the run is playing. With two CPU cores or fewer, the sweep waits meanwhile.
    pub playing: bool,
    pub on_band: Callback<Option<Rc<Band>>>,
    /// Opens the run with the given random seed.
    pub on_open: Callback<u64>,
}

#[derive(Debug)]
pub enum Msg {
    /// Sweeps the write that the views show.
    Start,
    /// Pauses or resumes the sweep.
    Toggle,
    SaveCsv,
    WorkerEvent(WorkerEvent),
}

#[derive(Debug)]
pub struct Sweep {
    workers: Workers,
    /// The write that is measured. It stays while the views move on to another one.
    write: Option<Write>,
    band: Option<Rc<Band>>,
    is_paused: bool,
    failed: Option<String>,
    cores: usize,
}

impl Component for Sweep {
    type Message = Msg;
    type Properties = SweepProps;

    fn create(ctx: &Context<Self>) -> Self {
        let workers = Workers::new(ctx.link().callback(Msg::WorkerEvent));
        Self { workers, write: None, band: None, is_paused: false, failed: None, cores: page::cores() }
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &SweepProps) -> bool {
        if ctx.props().script != old.script && self.write.is_some() {
            self.measure(ctx, None);
        }
        self.assign_work(ctx);
        true
    }

    fn destroy(&mut self, ctx: &Context<Self>) {
        // The band must not outlive the words that explain it.
        ctx.props().on_band.emit(None);
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Start => self.measure(ctx, ctx.props().write.clone()),
            Msg::Toggle => {
                self.is_paused = !self.is_paused;
                self.failed = None;
            }
            Msg::SaveCsv => {
                if !files::save("rumormill-sweep.csv", "text/csv", &csv(&self.workers.queue().spreads(0))) {
                    self.failed = Some(share::REFUSED.to_owned());
                }
            }
            Msg::WorkerEvent(event) => match self.workers.handle(event) {
                Ok(()) => self.update_band(ctx),
                Err(why) => self.fail(why),
            },
        }
        self.assign_work(ctx);
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let SweepProps { script, write, .. } = ctx.props();
        let (done, all) = self.workers.queue().progress();
        let button = if done < all {
            let label = if self.is_paused { "Resume sweep" } else { "Pause sweep" };
            html! { <Button {label} kind={ButtonKind::Quiet} testid="sweep-toggle" onclick={ctx.link().callback(|()| Msg::Toggle)} /> }
        } else if self.write.is_none() || (write.is_some() && *write != self.write) {
            let title = match write {
                Some(_) => "Repeat this run and your actions with 100 seeds, and measure the selected write",
                None => "A sweep measures a write, so make one first",
            };
            html! {
                <Button label="Sweep seeds" kind={ButtonKind::Quiet} testid="sweep-toggle" {title}
                    disabled={script.is_none() || write.is_none()} onclick={ctx.link().callback(|()| Msg::Start)} />
            }
        } else {
            Html::default()
        };
        html! {
            <div class="sweep num" data-testid="sweep" data-done={done.to_string()} data-all={all.to_string()}>
                { button }
                { self.summary(ctx) }
            </div>
        }
    }
}

impl Sweep {
    /// Discards the results, and schedules the runs for `write` if there is one.
    fn measure(&mut self, ctx: &Context<Self>, write: Option<Write>) {
        let point =
            ctx.props().script.as_ref().zip(write.as_ref()).map(|(script, write)| script.point(write));
        self.workers.schedule(point.into_iter().collect(), (1..=SEEDS).collect());
        self.write = write;
        self.is_paused = false;
        self.failed = None;
        self.band = None;
        ctx.props().on_band.emit(None);
    }

    fn fail(&mut self, why: String) {
        self.failed = Some(why);
        self.is_paused = true;
    }

    fn waits_for_playback(&self, ctx: &Context<Self>) -> bool {
        ctx.props().playing && self.cores <= 2 && !self.workers.queue().is_done()
    }

    /// Gives runs to idle workers. Two CPU cores are reserved for the page and for the run on the screen.
    fn assign_work(&mut self, ctx: &Context<Self>) {
        if !self.is_paused
            && !self.waits_for_playback(ctx)
            && let Err(why) = self.workers.assign_work(self.cores.saturating_sub(2).clamp(1, WORKERS_MAX))
        {
            self.fail(why);
        }
    }

    fn update_band(&mut self, ctx: &Context<Self>) {
        let (done, all) = self.workers.queue().progress();
        self.band = band(&self.workers.queue().spreads(0)).map(Rc::new);
        if done <= BAND_EVERY || done % BAND_EVERY == 0 || done == all {
            ctx.props().on_band.emit(self.band.clone());
        }
    }

    fn summary(&self, ctx: &Context<Self>) -> Html {
        if let Some(why) = &self.failed {
            return html! { <span class="field-error" role="alert">{ format!("Sweep failed: {why}") }</span> };
        }
        if ctx.props().script.is_none() {
            return html! { <span class="muted">{ format!("A sweep needs a run with at most {}.", nodes(ORDINARY_NODES_MAX)) }</span> };
        }
        let Some(write) = &self.write else { return Html::default() };
        let rest =
            if self.waits_for_playback(ctx) && !self.is_paused { ", paused during playback" } else { "" };
        let Some(band) = &self.band else {
            return html! { <span class="muted">{ format!("0 of {SEEDS} seeds{rest}") }</span> };
        };
        let seed = band.worst_run.seed;
        let name = html! { <>{ ", for “" }{ isolate_bidi(&write.key) }{ "” at " }{ seconds(write.at_us.as_micros()) }</> };
        html! {
            <>
                <span data-testid="sweep-words"><i class="key key-band"></i>{ in_words(band) }{ name }{ rest }</span>
                <Button label="Worst run" kind={ButtonKind::Quiet} testid="sweep-unluckiest" onclick={ctx.props().on_open.reform(move |()| seed)}
                    title={format!("Open the worst run, seed {seed}: {}", band.worst_run.took_us.map_or("incomplete".to_owned(), span))} />
                <Button label="CSV" kind={ButtonKind::Quiet} testid="sweep-csv" title="Save the figures of each seed"
                    onclick={ctx.link().callback(|()| Msg::SaveCsv)} />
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

//! The three charts at the end of the "How gossip works" tutorial. They compare anti-entropy, broadcast and
//! their combination under packet loss.

use super::cases::{Case, SEEDS};
use super::cell::{curve, duration_label, end_us, worst_run_label};
use super::summary::cell;
use crate::setup::Setup;
use crate::worker::batch::{WorkerEvent, Workers};
use rumormill_core::Strategy;
use yew::prelude::*;

const SHOWN: [(Strategy, &str); 3] = [
    (Strategy::Random, "Anti-entropy (random)"),
    (Strategy::Tree, "Broadcast (tree)"),
    (Strategy::Hybrid, "Both (hybrid)"),
];

const CASE: Case = Case::Loss;

#[derive(Debug)]
pub struct Curves {
    workers: Workers,
    failed: Option<String>,
}

impl Component for Curves {
    type Message = WorkerEvent;
    type Properties = ();

    fn create(ctx: &Context<Self>) -> Self {
        let mut workers = Workers::new(ctx.link().callback(|event| event));
        let plans = SHOWN.iter().filter_map(|(strategy, _)| CASE.plan(&Setup::default(), *strategy).ok());
        workers.schedule(plans.collect(), SEEDS);
        Self { failed: workers.assign_work(1).err(), workers }
    }

    fn update(&mut self, _: &Context<Self>, event: WorkerEvent) -> bool {
        let event = self.workers.handle(event);
        self.failed = event.clone().and_then(|_| self.workers.assign_work(1)).err();
        event != Ok(false)
    }

    fn view(&self, _: &Context<Self>) -> Html {
        let queue = self.workers.queue();
        let cells = [0, 1, 2].map(|plan| queue.is_done().then(|| cell(queue.outcomes(plan)))?);
        let end_us = end_us(cells.iter().flatten());
        let about = match &self.failed {
            Some(why) => format!("Comparison failed: {why}"),
            None => format!(
                "Nodes with the write over time, at 10% packet loss. The line is the median of \
                 {SEEDS} runs, and the band spans the best to the worst. The dashed line marks the \
                 end of the worst run."
            ),
        };
        html! {
            <figure class="story-curves" data-testid="story-curves" data-done={queue.is_done().to_string()}>
                { for SHOWN.iter().zip(&cells).map(|((_, title), cell)| html! {
                    <div class="compare-cell">
                        <h3>{ *title }</h3>
                        if let Some(cell) = cell {
                            { curve(cell, end_us) }
                            <b class="num">{ duration_label(cell) }</b>
                            { worst_run_label(cell) }
                        } else if self.failed.is_none() {
                            <span>{ "Running…" }</span>
                        }
                    </div>
                }) }
                <figcaption class="field-hint">{ about }</figcaption>
            </figure>
        }
    }
}

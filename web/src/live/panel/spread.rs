//! The propagation panel. It plots the measured propagation of the latest write over a prediction band, which
//! contains 90 of 100 simulated runs of a similar cluster. The simulation runs in workers, and only when a
//! write is being measured.

use crate::format::counted;
use crate::live::model::measure::{self, Arrival, Measure};
use crate::live::model::state::View;
use crate::live::model::values::shown_key;
use crate::live::model::way;
use crate::live::model::what_if;
use crate::live::panel::inspector::wrote_at;
use crate::live::panel::spread_chart::{Paths, paths};
use crate::live::session::Model;
use crate::{
    browser::page,
    draw::chart::svg,
    format::span,
    lab::{
        wire::protocol::Operation,
        wire::setup::{Field, NODES_MAX, Setup},
    },
    runs::{
        Band, Plan, WorkerEvent, Workers,
        band::{RUNS, band},
    },
    ui::{Column, Empty, Panel, Table},
};
use yew::prelude::*;

/// Time of the simulated write, in microseconds. The nodes' rounds start simultaneously, and have drifted
/// apart by then.
const WRITE_US: u64 = 5_000_000;

/// Maximum number of simulation workers, which leaves CPU time for the dashboard and any local nodes.
const WORKERS_MAX: usize = 2;

/// Relative change in latency that counts as measurement noise. The prediction is recomputed only for a
/// larger change.
const LATENCY_LIKE: f64 = 0.25;

/// Maximum number of members for which a missing write is explained. The rest are only counted.
const LACKING_SHOWN_MAX: usize = 6;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct SpreadProps {
    /// Whether the panel is visible.
    pub active: bool,
    pub model: Model,
    /// The revision counter of the query results, which triggers re-rendering.
    pub revision: u64,
    /// Whether writes go through this tab's member instead of the observed node.
    pub writes_as_tab: bool,
    /// The controls at the right end of the panel's heading.
    pub actions: Html,
}

#[derive(Debug)]
pub(in crate::live) enum Msg {
    WorkerEvent(WorkerEvent),
}

#[derive(Debug)]
pub(in crate::live) struct SpreadPanel {
    workers: Workers,
    /// The prediction band, from the simulation runs that have finished so far.
    band: Option<Band>,
    /// The simulated setup, and the number of round trips from which its latency was estimated (`None` for
    /// the default latency).
    setup: Option<(Setup, Option<usize>)>,
    /// The `Measure::number` of the write that the prediction is for.
    of: u64,
    /// The event feed's revision at the last attempt to estimate the latency.
    tried: u64,
    failed: Option<String>,
}

impl Component for SpreadPanel {
    type Message = Msg;
    type Properties = SpreadProps;

    fn create(ctx: &Context<Self>) -> Self {
        let mut panel = Self {
            workers: Workers::new(ctx.link().callback(Msg::WorkerEvent)),
            band: None,
            setup: None,
            of: 0,
            tried: 0,
            failed: None,
        };
        panel.aim(ctx);
        panel
    }

    fn changed(&mut self, ctx: &Context<Self>, _old: &SpreadProps) -> bool {
        self.aim(ctx);
        true
    }

    fn update(&mut self, _ctx: &Context<Self>, Msg::WorkerEvent(heard): Msg) -> bool {
        let heard = self.workers.handle(heard);
        let is_news = heard != Ok(false);
        match heard {
            Ok(true) => self.band = band(self.workers.queue().outcomes(0)),
            Ok(false) => {}
            Err(why) => self.failed = Some(why),
        }
        self.go_on();
        is_news
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let view = ctx.props().model.view.borrow();
        let body = match &view.around.measured {
            None => html! {
                <Empty title="No write to follow yet">
                    <p>{ "Set a key or count: each member is asked when it had the change, and its way stands here, over \
                        what the simulator predicts for a cluster like this one." }</p>
                </Empty>
            },
            Some(measure) => self.measured(measure, &view, ctx.props().model.now_ms()),
        };
        html! {
            <Panel title="How it spread" testid="live-spread" class="live-spread" scrolls=true
                actions={ctx.props().actions.clone()}>
                if ctx.props().writes_as_tab {
                    <p class="events-note">{ "Only writes through the node are followed, not those that you make as this tab." }</p>
                }
                { body }
            </Panel>
        }
    }
}

impl SpreadPanel {
    /// Starts a prediction if the measured write has none yet, or if a latency estimate has become available
    /// to replace the default.
    fn aim(&mut self, ctx: &Context<Self>) {
        if !ctx.props().active {
            return;
        }
        let view = ctx.props().model.view.borrow();
        let number = view.around.measured.as_ref().map_or(0, |measure| measure.number);
        let is_known = number == self.of;
        let is_news = view.revisions.feed != self.tried && ctx.props().model.past_us().is_none();
        if is_known && !(self.is_guess() && is_news) {
            return;
        }
        (self.of, self.tried) = (number, view.revisions.feed);
        let Some(mut fitted) = what_if::fitted(&view).filter(|fitted| !is_known || fitted.trip.is_some())
        else {
            return;
        };
        if let Some(measure) = &view.around.measured {
            let nodes = (measure.informed().1 + measure.left_out).min(NODES_MAX as usize);
            fitted.setup = fitted.setup.with(Field::Nodes, nodes.to_string());
        }
        let found_in = fitted.trip.map(|(_, trips)| trips);
        if let Some((_, trips)) = self.setup.as_mut().filter(|(setup, _)| is_like(setup, &fitted.setup)) {
            *trips = trips.or(found_in);
            return;
        }
        let plan = fitted.setup.scenario().ok().map(|scenario| {
            let write = Operation::Write { node: 0, key: "rumor".to_owned(), value: "true".to_owned() };
            Plan::new(&scenario, &[(WRITE_US, write)])
        });
        self.setup = Some((fitted.setup, found_in));
        self.failed = None;
        if self.workers.schedule(plan.into_iter().collect(), RUNS) {
            self.band = None;
        }
        self.go_on();
    }

    /// Returns `true` if the prediction uses the default latency instead of a measured one.
    fn is_guess(&self) -> bool {
        self.setup.as_ref().is_some_and(|(_, trips)| trips.is_none())
    }

    fn go_on(&mut self) {
        let most = page::cores().saturating_sub(1).clamp(1, WORKERS_MAX);
        if self.failed.is_none() {
            self.failed = self.workers.assign_work(most).err();
        }
    }

    fn measured(&self, measure: &Measure, view: &View, now_ms: u64) -> Html {
        let is_over = measure.is_over(now_ms);
        let band = self.band.as_ref();
        let chart = paths(&measure.curve(), measure.within_us(), band, is_over);
        let (informed, of) = measure.informed();
        let (done, all) = self.workers.queue().progress();
        let is_computed = done >= all;
        let state = match (is_over, is_computed || self.failed.is_some()) {
            (true, true) => "done",
            (true, false) => "simulating",
            (false, _) => "measuring",
        };
        html! {
            <div class="spread" data-testid="live-spread-body" data-state={state} data-informed={informed.to_string()}
                data-key={measure.key.clone()}>
                { drawn(&chart, &format!("{informed} of {of} members have {}", measure.key)) }
                <div class="spread-words">
                    <p data-testid="live-spread-words"><b class="mono">{ shown_key(&measure.key) }</b>{ wrote_at(measure) }{ verdict(measure, band.filter(|_| is_computed), is_over, self.is_guess()) }</p>
                    <p class="spread-legend sub">
                        <i class="key key-fresh"></i>{ "measured " }
                        if !chart.doubt.is_empty() {
                            <i class="key key-doubt"></i>{ "as far as clocks can tell " }
                        }
                        <i class="key key-band"></i>{ "where 90 of 100 simulated runs lie" }
                        if !is_computed && self.failed.is_none() { { format!(" ({done} of {all} computed)") } }
                    </p>
                    if let Some(why) = &self.failed {
                        <p class="field-error" role="alert">{ format!("Nothing can be predicted: {why}") }</p>
                    }
                    { told(measure, view, now_ms) }
                    <p class="sub" data-testid="live-spread-how">{ self.how(measure) }</p>
                    { arrivals(measure) }
                </div>
            </div>
        }
    }

    /// Describes the prediction's parameters and the limits of the measurement.
    fn how(&self, measure: &Measure) -> String {
        let clocks = match measure.within_us() {
            0 => String::new(),
            within_us => format!(
                " Members’ clocks differ: each was read over a round trip, so a time may be off by {}.",
                span(within_us)
            ),
        };
        let left_out = match measure.left_out {
            0 => String::new(),
            1 => " 1 member was not asked.".to_owned(),
            count => format!(" {count} members were not asked."),
        };
        let model = self.setup.as_ref().map_or(String::new(), |(setup, trips)| {
            let travels = match trips {
                Some(trips) => format!("as fitted from {trips} round trips"),
                None => "a guess".to_owned(),
            };
            format!(
                "Predicted for {}, {}, fanout {}, a round every {} ms, messages under way for {} ms ({travels}).",
                counted(setup.text(Field::Nodes).parse().unwrap_or_default(), "node", "nodes"),
                setup.strategy.as_str(),
                setup.text(Field::Fanout),
                setup.text(Field::Interval),
                setup.text(Field::Latency),
            )
        });
        format!("{model}{clocks}{left_out}")
    }
}

/// Returns `true` if the two setups are equal except for a latency difference within `LATENCY_LIKE`.
fn is_like(a: &Setup, b: &Setup) -> bool {
    let ms = |setup: &Setup| setup.number(Field::Latency).unwrap_or_default();
    let is_near = (ms(a) - ms(b)).abs() <= LATENCY_LIKE * ms(a).max(ms(b));
    is_near && a.clone().with(Field::Latency, b.text(Field::Latency)) == *b
}

/// Summarises the measurement, and compares it with the prediction.
fn verdict(measure: &Measure, band: Option<&Band>, is_over: bool, is_guess: bool) -> String {
    let (informed, of) = measure.informed();
    let after = measure.after();
    let last_us = after.last().copied().unwrap_or_default();
    let after = measure::after(last_us, measure.within_us());
    if informed < of {
        let going = match (measure.ended_ms.is_some(), is_over) {
            (true, _) => "and then the page stopped following it",
            (_, true) => "and of the others no time is known",
            (_, false) => "the others are asked every second",
        };
        return format!(": {informed} of {of} had it {after}, {going}.");
    }
    let measured = format!(": all {of} had it {after}");
    match band.and_then(|band| band.took_us) {
        None => format!("{measured}."),
        Some([low_us, _, high_us]) if is_guess => format!(
            "{measured}; simulated, it takes {} to {}, but how long messages travel here is not known yet.",
            span(low_us),
            span(high_us)
        ),
        Some([low_us, _, high_us]) => {
            let within_us = measure.within_us();
            let is_sure =
                last_us.saturating_sub(within_us) >= low_us && last_us.saturating_add(within_us) <= high_us;
            let compared = if is_sure {
                "as predicted"
            } else if last_us.saturating_add(within_us) < low_us {
                "quicker than predicted"
            } else if last_us > high_us.saturating_add(within_us) {
                "slower than predicted: load, losses and the machine are not in the model"
            } else {
                "as predicted, as far as the clocks can tell"
            };
            let (low, high) = (span(low_us), span(high_us));
            format!("{measured}; simulated, it takes {low} to {high}. That is {compared}.")
        }
    }
}

fn drawn(chart: &Paths, label: &str) -> Html {
    let paths = [
        ("spread-grid", "M0 0H1000M0 500H1000M0 1000H1000"),
        ("spread-band", &chart.band),
        ("spread-doubt", &chart.doubt),
        ("spread-median", &chart.median),
        ("spread-measured", &chart.measured),
    ];
    html! {
        <figure class="spread-chart" role="img" aria-label={label.to_owned()}>
            <div class="spread-y num" aria-hidden="true"><span>{ "100 %" }</span><span>{ "50 %" }</span><span>{ "0 %" }</span></div>
            { svg(&paths, Some("live-spread-measured")) }
            <div class="spread-x num" aria-hidden="true">
                <span>{ "write" }</span><span>{ span(chart.end_us / 2) }</span><span>{ span(chart.end_us) }</span>
            </div>
        </figure>
    }
}

/// Renders the write's propagation path, and the reasons why members are missing the write.
fn told(measure: &Measure, view: &View, now_ms: u64) -> Html {
    let lacking = way::lacking(measure, view, now_ms);
    let more = lacking.len().saturating_sub(LACKING_SHOWN_MAX);
    html! {
        <>
            <p data-testid="live-spread-way">{ way::way(measure) }</p>
            if !lacking.is_empty() {
                <ul class="spread-lacking" data-testid="live-spread-lacking">
                    { for lacking.into_iter().take(LACKING_SHOWN_MAX).map(|words| html! { <li>{ words }</li> }) }
                    if more > 0 {
                        <li>{ format!("{more} more: choose one of the members to read why.") }</li>
                    }
                </ul>
            }
        </>
    }
}

/// Renders the chart's data as a table: each member and the time at which it received the write.
fn arrivals(measure: &Measure) -> Html {
    let columns = vec![Column::text("Member"), Column::number("Had it after"), Column::text("By way of")];
    let rank = |arrival: &Arrival| match arrival {
        Arrival::At { after_us, .. } => *after_us,
        Arrival::Waiting | Arrival::Lacking | Arrival::Unknown(_) => u64::MAX,
    };
    let mut rows: Vec<_> = measure.members.iter().collect();
    rumormill_core::sort::sort_by(&mut rows, |(_, a), (_, b)| rank(a).cmp(&rank(b)));
    let row = |(id, arrival): (&rumormill_core::NodeId, &Arrival)| {
        let (after, way) = match arrival {
            Arrival::Waiting | Arrival::Lacking => ("no change seen".to_owned(), String::new()),
            Arrival::At { after_us, within_us, from } => {
                (format!("{} ± {}", span(*after_us), span(*within_us)), from.to_string())
            }
            Arrival::Unknown(why) => ("not known".to_owned(), why.clone()),
        };
        html! {
            <tr key={id.as_str().to_owned()} data-testid="live-arrival" data-member={id.as_str().to_owned()}>
                <td class="mono">{ id.as_str() }</td><td class="cell-num num">{ after }</td><td class="sub">{ way }</td>
            </tr>
        }
    };
    html! {
        <details class="spread-members" data-testid="live-arrivals">
            <summary>{ counted(measure.members.len(), "other member", "other members") }</summary>
            <Table caption="When each member had the write" {columns} testid="live-arrivals-table">{ for rows.into_iter().map(row) }</Table>
        </details>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;
    use rumormill_api::ArrivalView;

    fn measure(after_us: &[u64]) -> Measure {
        let names = ["b", "c", "d"];
        let mut measure = Measure::new(1, "k".to_owned(), id("a"), 0, 0).among(names.into_iter().map(id), 0);
        let told = |at_us| ArrivalView {
            at_us: Some(at_us),
            from: Some(id("a")),
            ahead_us: Some(0),
            within_us: 100,
        };
        measure.take(&id("a"), Ok(told(1_000)));
        for (name, after_us) in names.iter().zip(after_us) {
            measure.take(&id(name), Ok(told(1_000 + after_us)));
        }
        measure
    }

    fn band(low: u64, high: u64) -> Band {
        let took_us = Some([low, low, high]);
        Band { points: vec![(high, [1.0; 3])], runs: 100, reached: 100, took_us, worst_run: (1, None) }
    }

    #[test]
    fn comparison_with_the_prediction_respects_the_clock_error() {
        let all = measure(&[400, 900, 700]);
        let words = |low, high| verdict(&all, Some(&band(low, high)), true, false);
        assert!(words(500, 1_000).ends_with("That is as predicted."), "{}", words(500, 1_000));
        assert!(
            words(500, 950).ends_with("as far as the clocks can tell."),
            "the error bound overlaps the band's upper edge"
        );
        assert!(
            words(990, 2_000).ends_with("as far as the clocks can tell."),
            "the error bound overlaps the band's lower edge"
        );
        assert!(words(1_001, 2_000).ends_with("quicker than predicted."));
        assert!(words(100, 790).contains("slower than predicted"));
        let guessed = verdict(&all, Some(&band(1_001, 2_000)), true, true);
        assert!(guessed.contains("is not known yet") && !guessed.contains("predicted"), "{guessed}");
        assert_eq!(verdict(&all, None, true, false), ": all 4 had it after 900 µs.");
        let some = measure(&[400]);
        assert!(verdict(&some, None, false, false).contains("2 of 4 had it after 400 µs"));
        assert!(verdict(&some, None, true, false).contains("no time is known"));
    }

    #[test]
    fn extreme_arrival_times_do_not_overflow() {
        let mut measure = measure(&[400, 900]);
        let told = ArrivalView {
            at_us: Some(u64::MAX),
            from: Some(id("a")),
            ahead_us: Some(i64::MIN),
            within_us: u64::MAX,
        };
        measure.take(&id("d"), Ok(told.clone()));
        let words = verdict(&measure, Some(&band(500, 950)), true, false);
        assert!(words.ends_with("as far as the clocks can tell."), "{words}");
        measure.take(&id("d"), Ok(ArrivalView { within_us: 100, ..told }));
        let words = verdict(&measure, Some(&band(500, u64::MAX - 1)), true, false);
        assert!(words.contains("That is as predicted"), "{words}");
    }

    #[test]
    fn small_latency_change_counts_as_the_same_setup() {
        let setup =
            |ms: &str, nodes: &str| Setup::default().with(Field::Latency, ms).with(Field::Nodes, nodes);
        assert!(is_like(&setup("1.00", "5"), &setup("1.20", "5")));
        assert!(!is_like(&setup("1.00", "5"), &setup("1.50", "5")));
        assert!(!is_like(&setup("1.00", "5"), &setup("1.00", "6")));
    }
}

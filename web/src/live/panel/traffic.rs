//! Charts of the connected node's messages and bytes per second.

use crate::draw::chart::DataPoint;
use crate::draw::line_chart::{ChartData, LineChart, Series};
use crate::format::{amount, bytes};
use crate::live::model::sources::rates::{Rates, SECONDS_MAX};
use crate::live::model::state::View;
use crate::ui::Panel;
use std::rc::Rc;
use yew::prelude::*;

const SECOND_US: u64 = 1_000_000;

pub(in crate::live) fn traffic(view: &View) -> Html {
    html! {
        <Panel title="Traffic" testid="live-traffic">
            <div class="live-charts">
                { chart(view, "Messages", |rates| [rates.sent_messages, rates.received_messages], amount) }
                { chart(view, "Bytes", |rates| [rates.sent_bytes, rates.received_bytes], |value| bytes(value.round() as u64)) }
            </div>
        </Panel>
    }
}

/// Renders the sent and received rates that `values` selects. Seconds that were not observed are gaps.
fn chart(view: &View, name: &'static str, values: fn(Rates) -> [f64; 2], format: fn(f64) -> String) -> Html {
    let newest = view.rates.newest();
    let count = view.rates.seconds().len() as u64;
    let series = |index: usize, label, class| {
        // Omit the newest second, because it is incomplete and its rate would fluctuate.
        let seconds = ((newest + 1).saturating_sub(count)..newest).zip(view.rates.seconds());
        let points = seconds.map(|(second, rates)| {
            DataPoint::new(second * SECOND_US, rates.map_or(f32::NAN, |rates| values(rates)[index] as f32))
        });
        Series { label, class, points: points.collect() }
    };
    let data = ChartData {
        series: vec![series(0, "Sent", "chart-line"), series(1, "Received", "chart-line-dashed")],
        start_us: newest.saturating_sub(count.clamp(60, SECONDS_MAX as u64)) * SECOND_US,
        end_us: newest * SECOND_US,
        is_clock: true,
        intervals: 3,
        ..ChartData::default()
    };
    // Do not show the last rates before a disconnect as the current ones.
    let now = if view.is_current() { view.rates.current() } else { None };
    let [sent, received] = now.map_or_else(|| ["–".into(), "–".into()], |now| values(now).map(format));
    html! {
        <figure data-testid={format!("live-chart-{}", name.to_ascii_lowercase())}>
            <figcaption class="num"><b>{ format!("{name} per second") }</b>{ format!(" {sent} sent (solid), {received} received (dashed)") }</figcaption>
            <LineChart data={Rc::new(data)} format={Callback::from(move |value: f32| format(value.into()))} />
        </figure>
    }
}

//! The traffic panel: charts of the observed node's messages and bytes per second, and the state of its rate
//! limiter. The charts are repainted only when the panel re-renders.

use crate::format::{amount, bytes, group, mark};
use crate::live::model::rates::Rates;
use crate::live::{panel::chart, session::Model};
use crate::{draw::painter::Painter, ui::Panel};
use yew::prelude::*;

/// The quantity that one traffic chart plots.
struct Unit {
    name: &'static str,
    sent_and_received: fn(Rates) -> [f64; 2],
    words: fn(f64) -> String,
}

const UNITS: [Unit; 2] = [
    Unit {
        name: "Messages",
        sent_and_received: |rates| [rates.sent_messages, rates.received_messages],
        words: amount,
    },
    Unit {
        name: "Bytes",
        sent_and_received: |rates| [rates.sent_bytes, rates.received_bytes],
        words: |value| bytes(value.round() as u64),
    },
];

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct TrafficProps {
    pub model: Model,
    /// The revision counter of the observed node's status, which triggers re-rendering.
    pub revision: u64,
    /// Whether Live is the visible section of the dashboard.
    pub active: bool,
    pub is_dark: bool,
    /// The controls at the right end of the panel's heading.
    pub actions: Html,
}

/// The traffic panel, which has a canvas for each of [`UNITS`].
#[derive(Debug, Default)]
pub(in crate::live) struct TrafficPanel([(NodeRef, Painter); 2]);

impl Component for TrafficPanel {
    /// The only message signals that a canvas was resized.
    type Message = ();
    type Properties = TrafficProps;

    fn create(_ctx: &Context<Self>) -> Self {
        Self::default()
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let props = ctx.props();
        let view = props.model.view.borrow();
        let Some(status) = view.status.as_deref() else { return html! {} };
        // Do not show the last rates before a disconnect as the current ones.
        let now = view.rates.current().filter(|_| view.is_current());
        let put_off = group(status.totals.throttled);
        html! {
            <Panel title={format!("Traffic of {}", status.node)} testid="live-traffic" class="live-traffic"
                actions={props.actions.clone()}>
                <div class="live-charts">
                    { for UNITS.iter().zip(&self.0).map(|(unit, (canvas, _))| figure(unit, canvas, now)) }
                </div>
                <p class="limiter num" data-testid="live-limiter">
                    <span class="muted">{ "Limiter: " }</span>
                    { match status.totals.tokens {
                        Some(tokens) => format!("{tokens} tokens left, {put_off} sends put off"),
                        None => "no limit".to_owned(),
                    } }
                    if let Some(throttled) = now.map(|now| now.throttled).filter(|throttled| *throttled > 0.0) {
                        <span class="limiter-now">{ format!(", {} a second now", amount(throttled)) }</span>
                    }
                </p>
            </Panel>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        let props = ctx.props();
        if !props.active {
            return;
        }
        let view = props.model.view.borrow();
        for (unit, (canvas, painter)) in UNITS.iter().zip(&mut self.0) {
            painter.attach(canvas, Some(ctx.link().callback(|()| ())));
            painter.fit();
            let mut seconds: Vec<_> =
                view.rates.seconds().map(|rates| rates.map(unit.sent_and_received)).collect();
            // Omit the newest second, because it is incomplete and its rate would fluctuate.
            seconds.pop();
            let layers = chart::layers(&seconds, &|value| mark(&(unit.words)(value)), painter.size());
            painter.paint(layers, props.is_dark);
        }
    }
}

fn figure(unit: &Unit, canvas: &NodeRef, now: Option<Rates>) -> Html {
    let Unit { name, sent_and_received, words } = unit;
    let [sent, received] =
        now.map_or_else(|| ["–".into(), "–".into()], |now| sent_and_received(now).map(words));
    let label =
        format!("{name} per second over the last two minutes; now {sent} sent and {received} received");
    let testid = format!("live-chart-{}", name.to_ascii_lowercase());
    html! {
        <figure class="live-chart">
            <figcaption class="chart-head">
                <span class="chart-name">{ format!("{name} per second") }</span>
                <span class="chart-figure num"><i class="live-dash dash-sent" aria-hidden="true" />
                    { "sent " }<b data-testid={format!("{testid}-sent")}>{ sent }</b></span>
                <span class="chart-figure num"><i class="live-dash dash-received" aria-hidden="true" />
                    { "received " }<b data-testid={format!("{testid}-received")}>{ received }</b></span>
            </figcaption>
            <canvas class="live-chart-canvas" ref={canvas.clone()} role="img" aria-label={label}
                data-testid={testid} />
        </figure>
    }
}

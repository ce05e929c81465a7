//! Renders a race: one lane for each strategy, in which a node's horizontal position is the time of its arrival.

use crate::live::model::gossip_tab::race::{Lane, Mark, Race, TICKS, position};
use crate::live::model::sources::write_route::strategy_title;
use crate::ui::{Button, ButtonKind};
use yew::prelude::*;

pub(super) fn race_view(race: &Race, onclose: Callback<()>) -> Html {
    let tick = |(us, label): (u64, &'static str)| html! { <span style={format!("left: {}", percent(position(us)))}>{ label }</span> };
    html! {
        <div class="stage race" data-testid="gossip-race-view" data-playing={race.is_running.to_string()}>
            <header class="stage-head">
                <div class="stage-title" aria-live="polite" aria-atomic="true">
                    <h2 data-testid="stage-headline">{ &race.headline }</h2>
                    <p>{ "Each dot is one node, at the moment when it received the write" }</p>
                </div>
                <div class="stage-controls">
                    <Button label="Back to the cluster" kind={ButtonKind::Quiet} testid="gossip-race-close" onclick={onclose} />
                </div>
            </header>
            { for race.lanes.iter().map(lane) }
            <div class="race-axis" aria-hidden="true">
                <p>{ "Each line: 10× later" }</p>
                <p class="race-ticks num">{ for TICKS.map(tick) }</p>
            </div>
        </div>
    }
}

fn lane(lane: &Lane) -> Html {
    let grid_line = |(us, _): &(u64, &str)| {
        let x = percent(position(*us));
        html! { <line x1={x.clone()} x2={x} y1="-10%" y2="110%" /> }
    };
    let edge = |mark: &Mark| {
        let parent = &lane.marks[mark.parent?];
        let [x0, y0, x1, y1] = [parent.x, parent.y, mark.x, mark.y].map(|part| (part * 1_000.0) as i32);
        let middle = (x0 + x1) / 2;
        Some(html! { <path d={format!("M{x0} {y0}C{middle} {y0} {middle} {y1} {x1} {y1}")} /> })
    };
    let dot = |mark: &Mark| {
        html! {
            <circle key={mark.node.as_str()} cx={percent(mark.x)} cy={percent(mark.y)} r="5.5" data-member={mark.node.to_string()}
                data-from={mark.parent.map(|parent| lane.marks[parent].node.to_string())}>
                <title>{ format!("{}: {}", mark.node, mark.description) }</title>
            </circle>
        }
    };
    let descriptions: Vec<String> =
        lane.marks.iter().map(|mark| format!("{}: {}", mark.node, mark.description)).collect();
    let title = strategy_title(lane.strategy);
    html! {
        <section class="race-lane" data-testid={format!("gossip-lane-{}", lane.strategy)}>
            <h3>{ title }<b class="num">{ &lane.result }</b>{ &lane.remark }</h3>
            <svg role="img" aria-label={format!("{title}. {}", descriptions.join("; "))}>
                { for TICKS[1..].iter().map(grid_line) }
                <svg viewBox="0 0 1000 1000" preserveAspectRatio="none">{ for lane.marks.iter().filter_map(edge) }</svg>
                <g>{ for lane.marks.iter().map(dot) }</g>
            </svg>
        </section>
    }
}

fn percent(part: f64) -> String {
    format!("{:.2}%", part * 100.0)
}

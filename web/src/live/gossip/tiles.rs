//! Renders each member with its own value, its bucket and its view of a node that is in doubt.

use super::drawing::Drawing;
use crate::draw::layout::Point;
use crate::draw::nodes::{State, WriteState};
use crate::draw::picture::{Picture, describe_opinion};
use crate::draw::shapes::Color;
use crate::draw::symbols::node_symbol;
use crate::format::{bytes, counted, group};
use crate::live::model::gossip_tab::sampled_nodes::{Bucket, Condition, SampledNode};
use crate::live::model::labels::short;
use crate::live::model::link::Link;
use crate::live::model::nodes_tab::members::MemberRow;
use crate::live::model::sources::gossip::QUERIED_MAX;
use crate::live::panel::cells::{chip, preview};
use crate::live::screen::Screen;
use crate::live::session::clock_ms;
use crate::ui::Tone;
use rumormill_api::sample::{Sample, SampledValue};
use rumormill_core::NodeId;
use yew::prelude::*;

/// Maximum number of tiles that are drawn large.
const LARGE_MAX: usize = 6;

pub(super) fn tiles(screen: &Screen, shows_routes: bool) -> Html {
    let view = screen.view();
    let state = &view.queries.gossip;
    let has_tile = |row: &&MemberRow| {
        state.members.contains(&row.id)
            || [&state.subject, &screen.link.member].iter().any(|id| id.as_ref() == Some(&row.id))
            || screen.rows.len() <= QUERIED_MAX
    };
    let (shown, others): (Vec<&MemberRow>, Vec<&MemberRow>) =
        screen.rows.iter().filter(|row| row.is_expected()).partition(has_tile);
    let is_large = !shows_routes && shown.len() <= LARGE_MAX;
    let other = |row: &&MemberRow| {
        html! { <li><a href={toggle(screen, &row.id)}>{ node_symbol(row.health.into(), WriteState::Unknown) }{ short(&row.id) }</a></li> }
    };
    html! {
        <>
            <ul class={classes!("gossip-tiles", is_large.then_some("is-large"), state.subject.is_some().then_some("has-opinions"))}>
                { for shown.into_iter().map(|row| tile(screen, SampledNode::new(row, state, clock_ms()))) }
            </ul>
            if !others.is_empty() {
                <p class="muted">{ format!("{} not queried. Select one to query it.", counted(others.len(), "node is", "nodes are")) }</p>
                <ul class="gossip-others" data-testid="gossip-others">{ for others.iter().map(other) }</ul>
            }
        </>
    }
}

/// Returns the link that selects a member, or that clears the selection if it is selected.
fn toggle(screen: &Screen, id: &NodeId) -> String {
    let member = (screen.link.member.as_ref() != Some(id)).then(|| id.clone());
    Link { member, ..screen.link.clone() }.href()
}

fn tile(screen: &Screen, node: SampledNode) -> Html {
    let view = screen.view();
    let state = &view.queries.gossip;
    let tone = match node.condition {
        Condition::Running => None,
        Condition::Throttled | Condition::CutOff | Condition::Suspect => Some(Tone::Warn),
        Condition::Down => Some(Tone::Bad),
        Condition::Unknown => Some(Tone::Still),
    };
    let drawn = node.clone();
    let has_opinions = state.subject.is_some();
    let draw = Callback::from(move |mut picture: Picture| {
        draw(&mut picture, &drawn, has_opinions);
        picture
    });
    let is_selected = screen.link.member.as_ref() == Some(&node.id);
    html! {
        <li key={node.id.as_str()} data-testid="gossip-node" data-member={node.id.to_string()} data-condition={node.condition.as_str()}>
            <p class="gossip-name">
                <a href={toggle(screen, &node.id)} aria-current={is_selected.then_some("true")}>{ short(&node.id) }</a>
                { tone.map(|tone| chip(tone, node.condition.as_str())) }
            </p>
            <Drawing {draw} is_dark={screen.is_dark} />
            if let Some(sample) = &node.sample {
                { figures(&node, sample, state.key.as_deref()) }
            } else if let Some(Err(error)) = state.readings.get(&node.id) {
                <p class="muted" title={error.clone()}>{ "no response" }</p>
            }
        </li>
    }
}

fn figures(node: &SampledNode, sample: &Sample, key: Option<&str>) -> Html {
    let value = key.map(|key| match sample.entry.as_ref().map(|entry| &entry.value) {
        Some(SampledValue::Json(value)) => preview(key, value),
        Some(SampledValue::Large { bytes: count }) => format!("a value of {}", bytes(*count)).into(),
        None => "no value".into(),
    });
    let tokens = match node.bucket() {
        Some(Bucket { tokens, capacity }) => format!("{} of {} tokens", group(tokens), group(capacity)),
        None => "no rate limit".to_owned(),
    };
    html! {
        <>
            <p class="muted num" data-testid="gossip-tokens">{ tokens }</p>
            <p class={classes!("num", if node.condition == Condition::Throttled { "gossip-deferred" } else { "muted" })} data-testid="gossip-deferred">
                { counted(sample.deferred as usize, "send deferred", "sends deferred") }
            </p>
            if let Some(value) = value {
                <p class={if node.label.is_empty() { "gossip-value" } else { "sr-only" }} data-testid="gossip-value">{ value }</p>
            }
            if let Some((subject, status)) = &node.opinion {
                <p class="sr-only">{ "Its view: " }{ describe_opinion(subject.as_str(), *status) }</p>
            }
        </>
    }
}

fn draw(picture: &mut Picture, node: &SampledNode, has_opinions: bool) {
    let area = if has_opinions { picture.area.below(picture.font * 2.5) } else { picture.area };
    let radius = (area.height() * 0.46).min(area.width() * 0.23).max(2.0);
    // The node is in the middle, below its bubble.
    let at = area.at(0.5, 0.5);
    match node.condition {
        Condition::Down => picture.cross(at, radius, Color::Down),
        Condition::Suspect if node.sample.is_none() => picture.symbol(State::Suspect, node.write, at, radius),
        Condition::Unknown => picture.symbol(State::Alive, WriteState::Unknown, at, radius),
        _ => picture.node(&node.label, at, radius, node.fill),
    }
    if let Some(Bucket { tokens, capacity }) = node.bucket() {
        let cell = ((area.width() / 2.0 - radius) / 4.5).min(radius * 0.5).max(1.0);
        picture.bucket(tokens, capacity, Point::new(at.x + radius + cell * 2.4, at.y + radius * 0.85), cell);
    }
    if let Some((subject, status)) = &node.opinion {
        picture.opinion(&short(subject), *status, Point::new(at.x, at.y - radius - 2.0), true);
    }
}

//! Renders the measured outages of the direct write and of the rollout, with one lane for each shop and a common time scale.

use super::picture::name;
use super::playback::Scene;
use crate::format::age;
use rumormill_api::demo::shop::MACHINE_COUNT;
use rumormill_api::demo::stage::Outage;
use yew::prelude::*;

/// Minimum length of the time scale, so that a bar visibly grows at the start of an outage.
const SCALE_MIN_US: u64 = 10_000_000;

pub(super) fn comparison(scene: &Scene) -> Html {
    let durations = scene.direct_write.iter().chain(&scene.rollout).flatten();
    let scale_us = durations.copied().fold(SCALE_MIN_US, u64::max);
    html! {
        <div class="shop-comparison">
            if let Some(outage) = &scene.direct_write { { figure("Direct write", "stage-direct-write", outage, scale_us) } }
            if let Some(outage) = &scene.rollout { { figure("Rollout", "stage-rollout", outage, scale_us) } }
        </div>
    }
}

fn figure(title: &'static str, testid: &'static str, outage: &Outage, scale_us: u64) -> Html {
    let down_count = outage.iter().filter(|down_us| **down_us > 0).count();
    let longest_us = outage.iter().copied().fold(0, u64::max);
    let lane = |(index, down_us): (usize, &u64)| {
        let percent = (down_us * 100).div_ceil(scale_us);
        html! { <div data-name={name(index)}><span style={format!("width:{percent}%")} /></div> }
    };
    html! {
        <figure data-testid={testid}>
            <figcaption>
                <b>{ title }</b>{ " " }
                <span class="num">{ format!("{down_count} of {MACHINE_COUNT} down for {}", age(longest_us / 1_000)) }</span>
            </figcaption>
            <div class="shop-lanes" aria-hidden="true">{ for outage.iter().enumerate().map(lane) }</div>
        </figure>
    }
}

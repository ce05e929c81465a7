//! The extended timeline, which covers hours. It shows the number of active members at the end of each
//! recorded minute, and the start of each incident. Only counts are recorded, so its slider displays them
//! without changing the rest of the page.

use crate::format::{bytes, counted, when};
use crate::live::course::{self, curve};
use crate::live::model::time::percent;
use crate::live::model::troubles::Trouble;
use crate::live::session::Model;
use crate::ui::time_bar::{mark, slider};
use rumormill_api::MinuteView;
use yew::prelude::*;

const MINUTE_US: u64 = 60_000_000;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct DayProps {
    pub model: Model,
    /// The revision counter of the query results, which triggers re-rendering.
    pub revision: u64,
    /// Length of the timeline, in hours.
    pub hours: u64,
}

#[component]
pub(in crate::live) fn DayBar(props: &DayProps) -> Html {
    let chosen_us = use_state(|| None::<u64>);
    let view = props.model.view.borrow();
    let (now_us, steps) = (view.told_at().0, props.hours * 60);
    let start_us = now_us.saturating_sub(steps * MINUTE_US);
    let minutes = view.around.remembered.minutes().filter(|(_, minute)| minute.until_us >= start_us);
    let most = minutes.clone().map(|(_, minute)| minute.members_active).max().unwrap_or(1).max(1);
    let parts = minutes
        .clone()
        .map(|(_, minute)| (minute.until_us, Some(minute.members_active as f32 / most as f32)));
    let at_us = chosen_us.unwrap_or(now_us).max(start_us);
    let nearest = minutes.min_by_key(|(_, minute)| minute.until_us.abs_diff(at_us));
    let mut said = match nearest.filter(|(_, minute)| minute.until_us.abs_diff(at_us) <= 2 * MINUTE_US) {
        Some((node, minute)) => sentence(node, minute, now_us),
        None => format!("No minute around {} is remembered.", when(at_us, now_us)),
    };
    let troubles = &view.around.remembered.troubles;
    // Search a wider range on long timelines, where a small touch movement spans several minutes.
    let reach_us = MINUTE_US.max(steps * MINUTE_US / 200);
    let near = troubles.iter().filter(|it| it.first().since_us.abs_diff(at_us) <= reach_us);
    if let Some(nearest) = near.clone().min_by_key(|it| it.first().since_us.abs_diff(at_us)) {
        said += &format!(
            " {} near the slider, the nearest at {}: {}.",
            counted(near.count(), "incident", "incidents"),
            when(nearest.first().since_us, now_us),
            nearest.sentence(now_us)
        );
    }
    let marks =
        troubles.iter().map(Trouble::first).filter(|incident| incident.since_us >= start_us).map(
            |incident| mark("mark mark-fault", percent(incident.since_us, now_us, now_us - start_us), None),
        );
    let on_seek =
        Callback::from(move |step| chosen_us.set((step < steps).then(|| start_us + step * MINUTE_US)));
    let slider = slider("live-day", (at_us - start_us).div_ceil(MINUTE_US), steps, 1, said.clone(), on_seek);
    html! {
        <>
            <p class="live-minute num" data-testid="live-minute">{ said }</p>
            { course::html(curve(parts, start_us, now_us), "Members that were up or suspected", slider, marks.collect(), format!("−{} h", props.hours)) }
        </>
    }
}

fn sentence(node: &rumormill_core::NodeId, minute: &MinuteView, now_us: u64) -> String {
    format!(
        "The minute until {}, as {node} counted it: {} up or suspected at its end, {} new, {} sent, {}.",
        when(minute.until_us, now_us),
        counted(minute.members_active as usize, "member", "members"),
        counted(minute.writes as usize, "write", "writes"),
        bytes(minute.sent_bytes),
        counted(minute.links_broken as usize, "failed link", "failed links"),
    )
}

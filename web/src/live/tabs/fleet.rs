//! Renders the fleet as tiles. The tiles are radio buttons, so they are one tab stop, and the arrow keys move between them.

use super::deployments::{admission, remedy};
use super::leaves::search_link;
use crate::draw::views::ViewKind;
use crate::format::{counted, group};
use crate::live::model::overview_tab::fleet::{self, Condition, Finding, Grouping, Tile, TileGroup};
use crate::live::model::values::{escape_direction, shown_key};
use crate::live::panel::cells::{more, node_link, note};
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Choice, Panel, SelectField};
use rumormill_api::inventory::MachineView;
use yew::prelude::*;

/// The value of the option that groups by zone. No key is empty.
const BY_ZONE: &str = "";

/// Number of machines above which healthy tiles are smaller.
const ROOMY_MAX: usize = 100;

/// Maximum number of characters that a tile has room for.
const NAME_LENGTH_MAX: usize = 32;

#[component]
pub(super) fn Fleet(ScreenProps { screen }: &ScreenProps) -> Html {
    let chosen_key = use_state(|| None::<AttrValue>);
    let selected = use_state(|| None::<String>);
    let on_select = use_callback(selected.setter(), |node, set_selected| set_selected.set(Some(node)));
    let view = screen.view();
    let deployments = &view.queries.inventory.deployments;
    let deployment = match &*chosen_key {
        Some(key) => deployments.iter().find(|deployment| deployment.key == **key),
        None => deployments.iter().rev().max_by_key(|deployment| MachineView::count(&deployment.machines)),
    };
    let groups = fleet::groups(&view, &screen.rows, deployment.map_or(Grouping::Zone, Grouping::Revision));
    let machine_count = Tile::count(groups.iter().flat_map(|group| &group.tiles));

    let mut options = vec![Choice::new(BY_ZONE, "Zone")];
    for deployment in deployments {
        options
            .push(Choice::new(deployment.key.clone(), format!("Revision of {}", shown_key(&deployment.key))));
    }
    let value = deployment.map_or(BY_ZONE, |deployment| &deployment.key).to_owned();
    let onchange = Callback::from(move |key: String| chosen_key.set(Some(key.into())));
    let actions = html! {
        <>
            if !deployments.is_empty() { <SelectField label="Group by" id="live-fleet-grouping" {value} {options} {onchange} /> }
            <a class="live-more" href={screen.link.to_graph(ViewKind::Ring).href()} data-testid="live-to-topology">{ "Gossip links" }</a>
        </>
    };
    let tile = |tile: &Tile| {
        let is_selected = selected.as_ref() == Some(&tile.node);
        html! { <TileButton key={tile.node.as_str()} tile={tile.clone()} {is_selected} on_select={on_select.clone()} /> }
    };
    let longest_name = groups.iter().flat_map(|group| &group.tiles).map(|tile| tile.node.len()).max();
    let style = format!("--name-length:{}", longest_name.unwrap_or(0).min(NAME_LENGTH_MAX));
    let section = |group: &TileGroup| {
        let selected = group.tiles.iter().find(|tile| selected.as_ref() == Some(&tile.node));
        html! {
            <div key={group.title.as_str()} class="live-fleet-group" data-testid="live-fleet-group">
                <div class="live-row"><h3><bdi>{ &group.title }</bdi></h3>{ counts(&group.tiles) }</div>
                <div class="live-tiles" style={style.clone()} tabindex="0" role="radiogroup" aria-label={group.title.clone()}>{ for group.tiles.iter().map(tile) }</div>
                { omitted_leaves(&group.tiles) }
                { selected.map(|tile| details(screen, tile)) }
            </div>
        }
    };
    let class = classes!("live-fleet", (machine_count > ROOMY_MAX).then_some("is-dense"));
    html! {
        <Panel title={counted(machine_count, "machine", "machines")} testid="live-fleet" {class} {actions}>
            { deployment.and_then(admission) }
            { for groups.iter().map(section) }
        </Panel>
    }
}

#[derive(PartialEq, Properties)]
struct TileProps {
    tile: Tile,
    is_selected: bool,
    on_select: Callback<String>,
}

/// A component, so that only the tiles that have changed are rendered again.
#[component]
fn TileButton(TileProps { tile, is_selected, on_select }: &TileProps) -> Html {
    let node = tile.node.clone();
    let onchange = on_select.reform(move |_: Event| node.clone());
    let drift = if tile.has_drift { ", drifted" } else { "" };
    let description = format!("{}: {}{drift}", shown_key(&tile.node), tile.condition.as_str());
    html! {
        <label class="live-tile" data-condition={tile.condition.as_str()} data-drift={tile.has_drift.then_some("")}
            data-testid={format!("live-tile-{}", tile.node)} title={description.clone()}>
            <input type="radio" name="live-tile" checked={*is_selected} aria-label={description} {onchange} />
            <span>{ shown_key(&tile.node) }</span>
        </label>
    }
}

fn omitted_leaves(tiles: &[Tile]) -> Option<Html> {
    let omitted = Tile::count(tiles.iter()) - tiles.len();
    (omitted > 0).then(|| {
        note(format!(
            "Not shown: {} in the same states. The command rumormill leaf list names them.",
            counted(omitted, "more leaf", "more leaves")
        ))
    })
}

/// Counts the tiles of each kind. The counts look like their tiles, so they are also the legend.
fn counts(tiles: &[Tile]) -> Html {
    let mut items = Vec::new();
    let drifted = Tile::count(tiles.iter().filter(|tile| tile.has_drift));
    if drifted > 0 {
        items.push(html! { <span class="live-count" data-drift="">{ format!("{} drifted", group(drifted as u64)) }</span> });
    }
    for condition in Condition::ALL {
        // A machine with drift does not count as healthy, even if its instances pass.
        let is_counted = |tile: &&Tile| {
            tile.condition == condition && !(tile.has_drift && condition == Condition::Healthy)
        };
        let count = Tile::count(tiles.iter().filter(is_counted));
        if count > 0 {
            let text = format!("{} {}", group(count as u64), condition.as_str());
            items
                .push(html! { <span class="live-count" data-condition={condition.as_str()}>{ text }</span> });
        }
    }
    items.into_iter().collect()
}

fn details(screen: &Screen, tile: &Tile) -> Html {
    let row = screen.rows.iter().find(|row| row.id.as_str() == tile.node);
    let findings = fleet::findings(&screen.view(), &tile.node, row);
    let item = |finding: &Finding| {
        html! {
            <li>
                <p>{ escape_direction(&finding.cause) }</p>
                { finding.remedy.as_ref().map(remedy) }
                { finding.service.as_ref().map(|name| more("Open the service", &screen.link.to_service(name))) }
            </li>
        }
    };
    let is_leaf = screen
        .view()
        .queries
        .inventory
        .all_machines()
        .any(|machine| machine.is_leaf && machine.node == tile.node);
    let name = match row {
        _ if is_leaf => search_link(screen, &tile.node),
        Some(row) => node_link(screen, &row.id),
        None => shown_key(&tile.node).into(),
    };
    let absence_of_findings = if tile.condition == Condition::Unknown {
        "Its instances are not known yet."
    } else {
        "No problem is known."
    };
    html! {
        <div class="live-related" data-testid="live-tile-details" aria-live="polite">
            <p class="live-label">{ name }</p>
            if findings.is_empty() { { note(absence_of_findings) } } else { <ul class="live-list">{ for findings.iter().map(item) }</ul> }
        </div>
    }
}

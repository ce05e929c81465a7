//! The scene of failure detection: each node's own view of one that has failed.

use super::cast::{Cast, all_nodes};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look, Trail};
use crate::format::{capitalized, counted};
use crate::live::model::labels::short;
use rumormill_api::demo::Action;
use rumormill_core::Status;

const SUSPECTS: Look = Look::Outlined(Color::Suspect);
/// Red would suggest that the peer has failed too.
const KNOWS: Look = Look::Outlined(Color::Alive);

pub(super) fn draw(cast: &mut Cast<'_>) {
    let state = cast.state;
    let subject = state.subject.as_ref().and_then(|subject| cast.index(subject));
    for index in 0..cast.rows.len() {
        let member = &cast.rows[index].id;
        if !cast.is_running(index) {
            continue;
        }
        match (state.readings.get(member), subject) {
            (Some(Ok(reading)), Some(subject)) if subject != index => {
                draw_opinion(cast, index, subject, reading.opinion())
            }
            (Some(Ok(_)), _) => {}
            (Some(Err(error)), _) => cast.mark_unknown(index, Some(error)),
            (None, _) => cast.mark_unknown(index, None),
        }
    }
    let experiment = state.experiment();
    cast.scene.is_playing =
        experiment.is_some_and(|running| running.is_running && running.action == Action::CrashOne);
    match subject {
        Some(subject) if !cast.is_running(subject) || cast.count(SUSPECTS) + cast.count(KNOWS) > 0 => {
            narrate(cast, subject)
        }
        _ => {
            let running = cast.count(Look::Hollow);
            cast.scene.headline = match running {
                0 => "Reading the nodes…".to_owned(),
                _ if running < cast.rows.len() => {
                    format!("{} responding", counted(running, "node is", "nodes are"))
                }
                _ => format!(
                    "{} {} running",
                    capitalized(&all_nodes(running)),
                    if running == 1 { "is" } else { "are" }
                ),
            };
            cast.scene.detail = "Each round of gossip also tests a peer".to_owned();
        }
    }
}

fn draw_opinion(cast: &mut Cast<'_>, index: usize, subject: usize, opinion: Option<Status>) {
    let name = &cast.rows[subject].id;
    let node = &mut cast.scene.nodes[index];
    let (look, label, color) = match opinion {
        Some(Status::Suspect) => (SUSPECTS, "?", Color::Suspect),
        Some(Status::Down) => (KNOWS, "", Color::Down),
        Some(status) => {
            node.description = format!("lists {name} as {}", status.as_str());
            return;
        }
        None => return,
    };
    let is_dashed = look == SUSPECTS;
    node.look = look;
    node.label = label.to_owned();
    node.description = if is_dashed { format!("suspects {name}") } else { format!("lists {name} as down") };
    cast.scene.trails.push(Trail { from: index, to: subject, color, is_dashed, progress: 1.0 });
}

fn narrate(cast: &mut Cast<'_>, subject: usize) {
    let name = short(&cast.rows[subject].id);
    let suspecting = cast.count(SUSPECTS);
    let knowing = cast.count(KNOWS);
    let unaware = cast.count(Look::Hollow) - usize::from(cast.scene.nodes[subject].look == Look::Hollow);
    let peers = suspecting + knowing + unaware;
    let is_running = cast.is_running(subject);
    let (headline, detail) = if is_running {
        let place = if cast.scene.split_before.is_some() { " beyond the split" } else { "" };
        let (count, opinion) = if knowing > 0 {
            (knowing, format!("have marked {name} as down"))
        } else {
            (suspecting, format!("suspect {name}"))
        };
        (format!("{count} of {peers}"), format!("peers {opinion}, although it is running{place}"))
    } else if knowing == peers && peers > 0 {
        let knowers =
            if peers == 1 { "Its peer knows".to_owned() } else { format!("All {peers} peers know") };
        (
            format!("{knowers} that {name} is down"),
            "They suspected it first, so that it had time to object".to_owned(),
        )
    } else if knowing > 0 {
        (format!("{knowing} of {peers}"), format!("peers have marked {name} as down"))
    } else if suspecting > 0 {
        (format!("{suspecting} of {peers}"), format!("peers suspect {name}, which can still object"))
    } else {
        (format!("{name} has crashed"), "No peer has noticed yet".to_owned())
    };
    cast.scene.headline = headline;
    cast.scene.detail = detail;
    cast.scene.legend = vec![
        LegendItem::new(SUSPECTS, format!("suspects {name}")),
        LegendItem::new(KNOWS, "has marked it as down"),
    ];
}

//! The appearance of members and writes in Live, for the graph, its legend and the tables.

use crate::draw::layout::{Point, Segment};
use crate::draw::nodes::{self, Message, Node, State, WriteState};
use crate::draw::shapes::{Color, Ink, Layer, Shapes, layer};
use crate::draw::symbols::to_svg;
use crate::draw::uplinks::Uplinks;
use crate::live::model::labels::Severity;
use crate::live::model::nodes_tab::members::{Health, MemberRow};
use crate::live::model::overview_tab::summary::Summary;
use crate::live::model::sources::replicas::Replica;
use yew::prelude::*;

/// The centre of a symbol in a legend or a table.
const CENTRE: Point = Point::new(8.0, 8.0);

/// The fill of an alive member's symbol. Other members are drawn with the shape of their state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::live) enum Fill {
    Healthy,
    /// The member has a failing instance, a storage problem or drift, or is out of sync.
    Attention,
    /// The member has an instance of a service that is down.
    Critical,
    /// Whether the member has the selected version or write.
    Data(WriteState),
}

impl Fill {
    pub(in crate::live) fn by_health(row: &MemberRow, summary: &Summary) -> Self {
        if !row.needs_attention() {
            Self::Healthy
        } else if summary.node_severity(&row.id) == Severity::Critical {
            Self::Critical
        } else {
            Self::Attention
        }
    }
}

impl From<Replica> for Fill {
    fn from(replica: Replica) -> Self {
        Self::Data(match replica {
            Replica::Same => WriteState::Has,
            Replica::Different | Replica::Missing => WriteState::Lacks,
            Replica::Unknown => WriteState::Unknown,
        })
    }
}

/// Returns the layers that draw members.
pub(super) fn members(members: &[(Point, Health, Fill)], radius: f32) -> Vec<Layer> {
    let node = |&(at, health, fill): &(Point, Health, Fill)| {
        let write = if let Fill::Data(state) = fill { state } else { WriteState::Lacks };
        Node { at, state: State::from(health), write }
    };
    let with = |wanted| {
        members
            .iter()
            .filter(move |(_, health, fill)| (*health, *fill) == (Health::Alive, wanted))
            .map(|(at, ..)| *at)
    };
    let stroke = |at: Point, from: f32, to: f32| {
        Segment::new(Point::new(at.x, at.y + from * radius), Point::new(at.x, at.y + to * radius))
    };
    let marks = with(Fill::Attention).flat_map(|at| [stroke(at, -0.55, 0.1), stroke(at, 0.4, 0.55)]);
    let bar = |at: Point| {
        Segment::new(Point::new(at.x - radius / 2.0, at.y), Point::new(at.x + radius / 2.0, at.y))
    };
    let marks = marks.chain(with(Fill::Critical).map(bar));
    let mut layers = nodes::nodes(&members.iter().map(node).collect::<Vec<_>>(), radius);
    layers.extend([
        layer(Color::Healthy, 1.0, Ink::Fill, Shapes::Circles(radius, with(Fill::Healthy).collect())),
        layer(Color::Suspect, 1.0, Ink::Fill, Shapes::Circles(radius, with(Fill::Attention).collect())),
        layer(Color::Down, 1.0, Ink::Fill, Shapes::Circles(radius, with(Fill::Critical).collect())),
        layer(Color::Ground, 1.0, Ink::Stroke((radius * 0.22).max(1.5)), Shapes::Lines(marks.collect())),
    ]);
    layers
}

fn member_symbol(health: Health, fill: Fill) -> Html {
    to_svg(&members(&[(CENTRE, health, fill)], 6.0))
}

/// Renders a symbol with a label.
pub(in crate::live) fn labelled(health: Health, fill: Fill, label: &'static str) -> Html {
    html! { <span class="status">{ member_symbol(health, fill) }<span>{ label }</span></span> }
}

/// Renders a member's health as a symbol and a label.
pub(in crate::live) fn health_label(health: Health) -> Html {
    labelled(health, Fill::Healthy, health.as_str())
}

/// Renders the legend for the members in `shown`. `data` labels the states of [`Fill::Data`] if members are
/// coloured by a key or a write, and `lines` says what the lines mean.
pub(super) fn legend(
    shown: &[MemberRow],
    fills: &[Fill],
    uplinks: &Uplinks,
    data: Option<[&'static str; 2]>,
    lines: Option<&'static str>,
) -> Html {
    let alive = |fill, label| (member_symbol(Health::Alive, fill), label);
    let mut entries: Vec<_> = match data {
        None => {
            let labels = [
                (Fill::Healthy, "healthy"),
                (Fill::Attention, "needs attention"),
                (Fill::Critical, "service down"),
            ];
            let is_used = |wanted: &Fill| {
                shown.iter().zip(fills).any(|(row, fill)| row.health == Health::Alive && fill == wanted)
            };
            labels
                .into_iter()
                .filter(|(fill, _)| is_used(fill))
                .map(|(fill, label)| alive(fill, label))
                .collect()
        }
        Some([has, lacks]) => {
            [(WriteState::Has, has), (WriteState::Lacks, lacks), (WriteState::Unknown, "unknown")]
                .map(|(state, label)| alive(Fill::Data(state), label))
                .into()
        }
    };
    let is_listed =
        |health: &Health| *health != Health::Alive && shown.iter().any(|row| row.health == *health);
    entries.extend(
        Health::ALL
            .into_iter()
            .filter(is_listed)
            .map(|health| (member_symbol(health, Fill::Healthy), health.as_str())),
    );
    let ring = |radius| layer(Color::Alive, 1.0, Ink::Stroke(1.25), Shapes::Circles(radius, vec![CENTRE]));
    entries.push((to_svg(&[ring(7.0), ring(3.5)]), "connected node"));
    let outlines = uplinks.legend().into_iter().filter(|(is_shown, ..)| *is_shown);
    entries.extend(outlines.map(|(_, symbol, label)| (symbol.html(), label)));
    let line = Shapes::Lines(vec![Segment::new(Point::new(1.0, 8.0), Point::new(15.0, 8.0))]);
    entries.extend(lines.map(|label| (to_svg(&[layer(Color::Left, 1.0, Ink::Stroke(1.0), line)]), label)));
    for (is_payload, label) in [(true, "write"), (false, "other message of the connected node")] {
        let message = Message { from: CENTRE, to: CENTRE, progress: 1.0, is_payload, is_lost: false };
        entries.push((to_svg(&nodes::messages([message].into_iter(), 7.0, true)), label));
    }
    html! {
        <ul class="live-legend" aria-label="Legend">
            { for entries.into_iter().map(|(symbol, label)| html! { <li>{ symbol }{ label }</li> }) }
        </ul>
    }
}

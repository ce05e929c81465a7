//! Derives the content of the stage from the link.

use crate::live::model::link::{Link, Tab};
use crate::live::model::sources::gossip::{Focus, QUERIED_MAX};
use crate::live::model::state::View;
use rumormill_api::demo::DemoKind;
use rumormill_api::demo::gossip::Topic;

/// Returns the topic that the Gossip tab shows. Only a demo has topics, and a key that the user has selected takes precedence.
pub fn topic(link: &Link, view: &View) -> Option<Topic> {
    (link.tab == Tab::Gossip && view.demo_kind().is_some() && link.key.is_none()).then_some(link.topic)
}

/// Returns `true` if the Gossip tab follows single writes under this topic.
pub fn shows_routes(topic: Option<Topic>) -> bool {
    matches!(topic, None | Some(Topic::Spread | Topic::Room))
}

/// Returns `true` if Overview draws the stage. The shop has its own picture.
pub fn has_stage_in_overview(view: &View) -> bool {
    view.demo_kind() != Some(DemoKind::Shop) && view.expected_members().nth(QUERIED_MAX).is_none()
}

/// Returns what to query for the tab in `link`, or `None` if it draws no messages of other members.
pub fn focus<'a>(link: &'a Link, view: &View) -> Option<Focus<'a>> {
    match link.tab {
        Tab::Overview => {
            // Overview stays open for hours, and must not make the other nodes of a real cluster trace.
            let takes_samples =
                view.demo_kind().is_some() && view.expected_members().nth(QUERIED_MAX).is_none();
            let shows_routes = has_stage_in_overview(view);
            (takes_samples || shows_routes).then_some(Focus {
                key: None,
                member: None,
                shows_routes,
                takes_samples,
            })
        }
        Tab::Gossip if link.view.is_none() => {
            let topic = topic(link, view);
            Some(Focus {
                key: topic.map_or(link.key.as_deref(), |topic| topic.key()),
                member: link.member.as_ref(),
                shows_routes: shows_routes(topic),
                takes_samples: true,
            })
        }
        _ => None,
    }
}

//! Derives the content of the Gossip tab from its link.

use crate::live::model::link::Link;
use crate::live::model::sources::gossip::Focus;
use crate::live::model::state::View;
use rumormill_api::demo::gossip::Topic;

/// Returns the topic that the tab shows. Only a demo has topics, and a key that the user has selected takes precedence.
pub fn topic(link: &Link, view: &View) -> Option<Topic> {
    (view.demo_kind().is_some() && link.key.is_none()).then_some(link.topic)
}

pub fn focus<'a>(link: &'a Link, view: &View) -> Focus<'a> {
    let member = link.member.as_ref();
    match topic(link, view) {
        Some(topic) => Focus { key: topic.key(), member, shows_routes: topic == Topic::Spread },
        None => Focus { key: link.key.as_deref(), member, shows_routes: true },
    }
}

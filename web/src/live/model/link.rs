//! Parses and formats Live's URL query, which names the connected node, the tab and the selection.

use crate::draw::views::ViewKind;
use crate::live::model::keys_tab::changes::Filter;
use crate::route::{Route, Section, decode, encode, value};
use rumormill_api::demo::gossip::Topic;
use rumormill_core::NodeId;

/// A tab of Live.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Tab {
    #[default]
    Overview,
    Gossip,
    Nodes,
    Services,
    Keys,
    Events,
}

impl Tab {
    /// All tabs, in display order.
    pub const ALL: [Self; 6] =
        [Self::Overview, Self::Gossip, Self::Nodes, Self::Services, Self::Keys, Self::Events];

    /// Returns the name that identifies the tab in URLs.
    pub fn as_str(self) -> &'static str {
        ["overview", "gossip", "nodes", "services", "keys", "events"][self as usize]
    }

    pub fn title(self) -> &'static str {
        ["Overview", "Gossip", "Nodes", "Services", "Key/Value", "Events"][self as usize]
    }
}

/// The state of Live that is stored in the URL.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Link {
    /// The connected node's address, not yet validated.
    pub node: Option<String>,
    pub tab: Tab,
    /// The graph that the Gossip tab shows instead of the stage.
    pub view: Option<ViewKind>,
    /// The topic of the Gossip tab, if the cluster is a demo.
    pub topic: Topic,
    /// The key that the Key/Value tab shows, or whose values the Gossip tab shows.
    pub key: Option<String>,
    /// The node that the Nodes tab shows, or that the Gossip tab highlights.
    pub member: Option<NodeId>,
    /// The service that the Services tab shows.
    pub service: Option<String>,
    /// The time before which the Events tab lists key changes, in microseconds since the Unix epoch.
    pub before_us: Option<u64>,
    /// The text in the tab's search field.
    pub search: String,
    /// The status to which the Nodes or Services tab is limited, or an empty string.
    pub status: String,
    /// The filter for the key changes in the Events tab.
    pub changes: Filter,
}

impl Link {
    /// Parses a URL query, ignoring invalid parameters. Links from version 0.1 have no tab, so they open the
    /// tab that contains their view or selection.
    pub fn parse(query: &str) -> Self {
        let value = |name| value(query, name).filter(|value| !value.is_empty()).map(decode);
        let mut view = value("view").and_then(|view| ViewKind::parse(&view));
        // Before version 0.6, the Gossip tab had this name, and opened on the ring.
        if value("tab").as_deref() == Some("topology") {
            view = Some(view.filter(ViewKind::is_live).unwrap_or_default());
        }
        let topic =
            value("topic").and_then(|name| Topic::ALL.into_iter().find(|topic| topic.as_str() == name));
        let key = value("key");
        let member = value("sel").and_then(|name| NodeId::new(&name).ok());
        let named = value("tab").and_then(|name| Tab::ALL.into_iter().find(|tab| tab.as_str() == name));
        let tab = named.unwrap_or(match view {
            Some(ViewKind::Table) => Tab::Nodes,
            Some(_) => Tab::Gossip,
            None if topic.is_some() => Tab::Gossip,
            None if key.is_some() => Tab::Keys,
            None if member.is_some() => Tab::Nodes,
            None => Tab::Overview,
        });
        Self {
            node: value("node"),
            tab,
            view: match view {
                Some(view) if view.is_live() => Some(view),
                Some(_) if tab == Tab::Gossip => Some(ViewKind::Ring),
                _ => None,
            },
            topic: topic.unwrap_or_default(),
            key,
            member,
            service: value("service"),
            before_us: value("before").and_then(|time| time.parse().ok()),
            search: value("q").unwrap_or_default(),
            status: value("status").unwrap_or_default(),
            changes: Filter {
                prefix: value("prefix").unwrap_or_default(),
                node: value("writer").unwrap_or_default(),
                token: value("by").unwrap_or_default(),
            },
        }
    }

    /// Returns the link to a tab of the same cluster, without a selection.
    pub fn to(&self, tab: Tab) -> Self {
        Self { node: self.node.clone(), tab, ..Self::default() }
    }

    pub fn to_member(&self, member: &NodeId) -> Self {
        Self { member: Some(member.clone()), ..self.to(Tab::Nodes) }
    }

    pub fn to_service(&self, name: &str) -> Self {
        Self { service: Some(name.to_owned()), ..self.to(Tab::Services) }
    }

    pub fn to_key(&self, key: &str) -> Self {
        let search = if self.tab == Tab::Keys { self.search.clone() } else { String::new() };
        Self { key: Some(key.to_owned()), search, ..self.to(Tab::Keys) }
    }

    pub fn to_graph(&self, view: ViewKind) -> Self {
        Self { view: Some(view), ..self.to(Tab::Gossip) }
    }

    pub fn to_topic(&self, topic: Topic) -> Self {
        Self { topic, ..self.to(Tab::Gossip) }
    }

    /// Returns `true` if the link leads to the demo in this tab.
    pub fn is_simulated(&self) -> bool {
        self.node.as_ref().is_some_and(|node| node.contains(rumormill_api::demo::DOMAIN))
    }

    pub fn to_changes_before(&self, before_us: u64) -> Self {
        Self { before_us: Some(before_us), ..self.to(Tab::Events) }
    }

    /// Returns the URL fragment, including `#`.
    pub fn href(&self) -> String {
        Route::to(Section::Live, &self.to_string()).to_string()
    }
}

/// Formats the link as a URL query.
impl std::fmt::Display for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let before = self.before_us.map(|us| us.to_string());
        let pairs = [
            ("node", self.node.as_deref()),
            ("tab", (self.tab != Tab::Overview).then(|| self.tab.as_str())),
            ("view", self.view.map(ViewKind::as_str)),
            ("topic", (self.topic != Topic::default()).then(|| self.topic.as_str())),
            ("key", self.key.as_deref()),
            ("sel", self.member.as_ref().map(NodeId::as_str)),
            ("service", self.service.as_deref()),
            ("before", before.as_deref()),
            ("q", Some(&self.search)),
            ("status", Some(&self.status)),
            ("prefix", Some(&self.changes.prefix)),
            ("writer", Some(&self.changes.node)),
            ("by", Some(&self.changes.token)),
        ];
        let mut separator = "";
        for (name, value) in pairs {
            if let Some(value) = value.filter(|value| !value.is_empty()) {
                write!(f, "{separator}{name}={}", encode(value))?;
                separator = "&";
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_parameters_are_ignored() {
        for (query, expected) in [
            ("", ""),
            ("node=&tab=pie&before=soon", ""),
            ("a=b&node=ws%3A%2F%2Fh", "node=ws://h"),
            ("node=100%&view=pie&sel=", "node=100%25"),
        ] {
            assert_eq!(Link::parse(query).to_string(), expected, "{query}");
        }
    }

    #[test]
    fn released_links_open_the_matching_tab() {
        for (query, expected) in [
            ("node=h:1", "node=h:1"),
            ("view=table", "tab=nodes"),
            ("view=table&sel=n2", "tab=nodes&sel=n2"),
            ("sel=n%2D1", "tab=nodes&sel=n-1"),
            ("key=a/b", "tab=keys&key=a/b"),
            ("view=way&key=k&sel=n1", "tab=gossip&view=way&key=k&sel=n1"),
            ("view=space-time", "tab=gossip&view=ring"),
            ("tab=topology&key=k", "tab=gossip&view=ring&key=k"),
            ("tab=topology&view=matrix", "tab=gossip&view=matrix"),
        ] {
            assert_eq!(Link::parse(query).to_string(), expected, "{query}");
        }
    }

    #[test]
    fn link_round_trips_through_its_query() {
        for node in ["ws://127.0.0.1:7700", "wss://[::1]:1/a b?c=d&e#f%", "ä"] {
            let link = Link {
                node: Some(node.to_owned()),
                tab: Tab::Events,
                view: Some(ViewKind::Matrix),
                topic: Topic::Counter,
                key: Some("a/b c&d".to_owned()),
                member: NodeId::new("n-3").ok(),
                service: Some("a&b".to_owned()),
                before_us: Some(7),
                search: "two words ".to_owned(),
                status: "down".to_owned(),
                changes: Filter { prefix: "app/".to_owned(), node: "n1".to_owned(), token: "a@b".to_owned() },
            };
            assert_eq!(Link::parse(&link.to_string()), link);
        }
    }
}

//! The tree of keys in the Key/Value tab, and its search.

use super::filters::search_field;
use crate::browser::page;
use crate::format::{counted, group};
use crate::live::model::keys_tab::key_tree::{self, Item, Line};
use crate::live::model::link::{Link, Tab};
use crate::live::model::search::Search;
use crate::live::model::values::{searchable, shown_key};
use crate::live::msg::Msg;
use crate::live::panel::cells::{self, note};
use crate::live::session::Model;
use crate::ui::{Button, ButtonKind, Panel, one_line};
use rumormill_api::ConditionKind;
use rumormill_api::exact::EntryView;
use rumormill_core::ordered::Map;
use yew::prelude::*;

/// The number of lines shown initially, and added by each click on "Show more".
const LINES: usize = 200;

/// All prefixes are expanded initially in a store with at most this many entries.
const EXPANDED_MAX: usize = 30;

#[derive(Clone, Debug, Properties)]
pub(super) struct KeyListProps {
    pub model: Model,
    /// The revision of the model's entries.
    pub revision: u64,
    pub condition: ConditionKind,
    pub link: Link,
    pub on: Callback<Msg>,
}

/// Building the tree visits every entry, so it is repeated only if the entries, the condition or the selection have changed.
impl PartialEq for KeyListProps {
    fn eq(&self, other: &Self) -> bool {
        (self.revision, self.condition, &self.link) == (other.revision, other.condition, &other.link)
    }
}

#[component]
pub(super) fn KeyList(KeyListProps { model, condition, link, on, .. }: &KeyListProps) -> Html {
    let limit = use_state(|| LINES);
    let exists = link.key.as_ref().is_some_and(|key| model.borrow().entries_of(key).next().is_some());
    use_effect_with((link.key.clone(), exists), |_| {
        page::reveal_within("#live-keys-body", ".live-tree [aria-current]")
    });
    // The prefixes that the user has expanded or collapsed.
    let toggled = use_state(Map::<String, bool>::new);
    if link.tab != Tab::Keys {
        return Html::default();
    }
    let view = model.borrow();
    let search = Search::new(&link.search);
    let is_open = |prefix: &str| {
        let by_default = view.entries.len() <= EXPANDED_MAX
            || link.key.as_ref().is_some_and(|key| key.starts_with(prefix));
        toggled.get(&prefix.to_owned()).copied().unwrap_or(by_default)
    };
    let is_found =
        |entry: &&EntryView| search.matches([entry.key.clone()].into_iter().chain(searchable(&entry.value)));
    let lines = match search.is_empty() {
        true => key_tree::lines(view.entries.values(), &is_open),
        false => view
            .entries
            .values()
            .filter(is_found)
            .map(|entry| Line { path: &entry.key, name: &entry.key, depth: 0, item: Item::Entry(entry) })
            .collect(),
    };
    let line = |line: &Line<'_>| {
        let style = format!("--depth:{}", line.depth.min(8));
        let path = line.path.to_owned();
        match line.item {
            Item::Prefix { count, is_open } => {
                let toggled = toggled.clone();
                let onclick = Callback::from(move |_| {
                    let mut next = (*toggled).clone();
                    next.insert(path.clone(), !is_open);
                    toggled.set(next);
                });
                html! {
                    <li key={format!("prefix {}", line.path)} {style}>
                        <button type="button" class="text-button" aria-expanded={is_open.to_string()} {onclick} data-testid={format!("live-prefix-{}", line.path)}>
                            { one_line(&shown_key(line.name)) }<span class="muted num">{ group(count as u64) }</span>
                        </button>
                    </li>
                }
            }
            Item::Entry(entry) => html! {
                <li key={format!("{} {}", entry.kind, line.path)} {style} data-testid="live-entry" data-key={path}>
                    <a href={link.to_key(line.path).href()} aria-current={(link.key.as_deref() == Some(line.path)).then_some("true")}>
                        { one_line(&shown_key(line.name)) }
                        <span class="muted live-preview" data-testid={format!("live-value-{}", line.path)}>
                            { cells::preview(&entry.key, &entry.value) }
                        </span>
                    </a>
                </li>
            },
        }
    };
    let qualifier = if *condition == ConditionKind::Well { "" } else { " on this node" };
    let total = counted(view.entries.len(), "key", "keys") + qualifier;
    let title = if search.is_empty() { total } else { format!("{} of {total}", group(lines.len() as u64)) };
    // A selected key beyond the first lines is shown in the middle of its neighbours.
    let selected = lines.iter().position(|line| link.key.as_deref() == Some(line.path));
    let skipped = selected.filter(|index| *index >= *limit).map_or(0, |index| index - *limit / 2);
    let more = |hidden: usize, place: &str, testid: &'static str| {
        let limit = limit.clone();
        html! {
            if hidden > 0 {
                <Button label={format!("Show more ({} {place})", group(hidden as u64))} kind={ButtonKind::Quiet} {testid}
                    onclick={move |()| limit.set(*limit + LINES)} />
            }
        }
    };
    html! {
        <Panel {title} testid="live-keys" class="live-key-list" scrolls=true
            actions={search_field("Search keys and values", link, on)}>
            if lines.is_empty() { { note(view.absence(if search.is_empty() { "No keys." } else { "No matching keys." })) } }
            { more(skipped, "before", "live-keys-earlier") }
            <ul class="live-tree mono">{ for lines.iter().skip(skipped).take(*limit).map(line) }</ul>
            { more(lines.len().saturating_sub(skipped + *limit), "remaining", "live-keys-more") }
        </Panel>
    }
}

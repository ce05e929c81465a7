//! Lays out the article. The parameter `section` of its URL scrolls to a chapter. So does `card`, except that an embedded page then
//! shows only that chapter's figure.

use super::figure::Figure;
use super::model::chapter::Chapter;
use super::model::{CHAPTERS, find};
use crate::browser::page;
use crate::experiments::model::questions;
use crate::format::listed;
use crate::route::{self, Route, Section, encode};
use crate::ui::{Notice, Tone};
use yew::prelude::*;

const ARTICLE_ID: &str = "learn-article";

/// The sources, each with the sections that it belongs to, and its address.
const SOURCES: [(&str, &str, &str); 6] = [
    (
        "Random gossip, and Rumor mongering",
        "Demers et al., Epidemic algorithms for replicated database maintenance (1987)",
        "https://doi.org/10.1145/41840.41841",
    ),
    (
        "Both together",
        "El-Ansary et al., Efficient broadcast in structured P2P networks (2003)",
        "https://doi.org/10.1007/978-3-540-45172-3_28",
    ),
    (
        "Further reading",
        "Leitão, Pereira and Rodrigues, Epidemic broadcast trees (2007)",
        "https://doi.org/10.1109/SRDS.2007.27",
    ),
    (
        "A counter, and Two writers",
        "Shapiro et al., Conflict-free replicated data types (2011)",
        "https://doi.org/10.1007/978-3-642-24550-3_29",
    ),
    (
        "Who has failed?",
        "Das, Gupta and Motivala, SWIM: scalable weakly-consistent infection-style process group membership protocol (2002)",
        "https://doi.org/10.1109/DSN.2002.1028914",
    ),
    (
        "A tree, and A token bucket",
        "Riak Core, whose gossip has a random exchange, a binary tree and a rate limit",
        "https://github.com/basho/riak_core",
    ),
];

#[derive(Debug, PartialEq, Properties)]
pub struct ArticleProps {
    pub query: AttrValue,
    pub is_dark: bool,
}

#[component]
pub fn Article(&ArticleProps { ref query, is_dark }: &ArticleProps) -> Html {
    let card = route::value(query, "card").and_then(find);
    let requested = route::value(query, "section").and_then(find).or(card);
    let current = use_state_eq(|| requested.unwrap_or(0));
    let on_view = use_callback(current.setter(), |index: usize, current| {
        current.set(index);
        // The address follows the scrolling, so that a reload and the Back button return to this chapter.
        if !page::is_embedded() {
            page::replace_hash(&link_to(&CHAPTERS[index]));
        }
    });
    use_effect_with(requested, |requested| go_to(*requested));
    // The shell does not know the address that follows the scrolling, so its tab changes no property.
    use_effect_with((), |()| {
        let listener = page::on_hash_change(|hash| {
            if Route::parse(&hash) == Some(Route::to(Section::Learn, "")) {
                go_to(None);
            }
        });
        || drop(listener)
    });

    if page::is_embedded()
        && let Some(chapter) = card
    {
        return html! { <div class="learn-card" data-testid="card"><Figure key={chapter} {chapter} {is_dark} /></div> };
    }
    if page::is_embedded()
        && let Some(name) = route::value(query, "card")
    {
        let names: Vec<&str> = CHAPTERS.iter().map(|chapter| chapter.name).collect();
        return html! {
            <Notice tone={Tone::Bad} title={format!("There is no card “{}”", route::decode(name))} testid="unknown-card">
                <p>{ format!("The cards are {}.", listed(&names)) }</p>
            </Notice>
        };
    }
    let contents_entry = |(index, chapter): (usize, &Chapter)| {
        let href = link_to(chapter);
        html! {
            <li>
                // A link to the current address changes nothing, although the user may have scrolled away.
                <a {href} aria-current={(*current == index).then_some("location")} onclick={move |_| go_to(Some(index))}
                    data-testid={format!("contents-{}", chapter.name)}>{ chapter.title }</a>
            </li>
        }
    };
    html! {
        // The article scrolls within this element, so the keys for scrolling need the focus to be inside it.
        <div class="learn" id={ARTICLE_ID} tabindex="-1" data-testid="learn">
            <nav aria-label="Contents"><ol>{ for CHAPTERS.iter().enumerate().map(contents_entry) }</ol></nav>
            <article>
                { for (0..CHAPTERS.len()).map(|index| section(index, is_dark, &on_view)) }
                { ending() }
            </article>
        </div>
    }
}

fn link_to(chapter: &Chapter) -> String {
    Route::to(Section::Learn, &format!("section={}", chapter.name)).to_string()
}

fn heading_id(chapter: &Chapter) -> String {
    format!("{}-heading", chapter.name)
}

/// Scrolls to a chapter, and moves the focus there. Without one, scrolls to the start.
fn go_to(index: Option<usize>) {
    let chapter = &CHAPTERS[index.unwrap_or(0)];
    if !page::is_embedded() {
        page::focus(&if index.is_some() { heading_id(chapter) } else { ARTICLE_ID.to_owned() });
    }
    page::scroll_to(&format!("{}-section", chapter.name));
    if index.unwrap_or(0) == 0 {
        page::to_top();
    }
}

fn section(index: usize, is_dark: bool, on_view: &Callback<usize>) -> Html {
    let chapter = &CHAPTERS[index];
    html! {
        <section id={format!("{}-section", chapter.name)} data-testid={format!("section-{}", chapter.name)}>
            <p class="learn-number">{ format!("{} · {}", index + 1, chapter.title) }</p>
            <h2 id={heading_id(chapter)} tabindex="-1">{ chapter.question }</h2>
            <p>{ chapter.explanation }</p>
            <Figure chapter={index} {is_dark} on_view={on_view.clone()} />
            <p>{ chapter.conclusion }</p>
            { way_to_experiment(chapter) }
            { way_to_real_nodes(chapter) }
        </section>
    }
}

fn way_to_experiment(chapter: &Chapter) -> Html {
    let question = questions::find(chapter.follow_up).expect("each chapter names a prepared question");
    let href = Route::to(Section::Experiments, &format!("question={}", question.name)).to_string();
    html! {
        <p class="learn-ways"><a {href} data-testid="learn-experiment">{ "Experiment: " }{ question.title }</a></p>
    }
}

/// Renders how real nodes differ, the command that starts some, and a link to the node that served the dashboard, if any.
fn way_to_real_nodes(chapter: &Chapter) -> Html {
    let own_node = if page::is_embedded() { None } else { page::own_node() };
    html! {
        <p class="learn-real" data-testid="learn-real">
            { chapter.difference }{ " " }
            if let Some(node) = own_node {
                <a href={format!("#{}&node={}", chapter.topic.route(), encode(&node))}>{ "See it on your real nodes" }</a>{ ", or run " }
            } else {
                { "To see it on real nodes, run " }
            }
            <code>{ chapter.command }</code>{ "." }
        </p>
    }
}

fn ending() -> Html {
    let source = |(sections, title, address): (&'static str, &'static str, &'static str)| {
        html! { <li><a href={address} target="_blank" rel="noreferrer">{ title }</a>{ format!(" · {sections}") }</li> }
    };
    html! {
        <section>
            <h2>{ "What happens with ten thousand nodes?" }</h2>
            <p>
                { "By default, a write reaches them in about five hops. Each figure ran Rumormill’s real engine in slow motion, on a \
                   simulated network on which a message takes 100 ms. The simulator runs the same engine on larger clusters. There you \
                   can lose packets, inspect any message, and rewind to change what happened." }
            </p>
            <p class="learn-ways">
                <a class="button button-primary" href={Route::to(Section::Lab, "").to_string()} data-testid="learn-simulator">
                    { "Open the simulator" }
                </a>
                <a href={Route::to(Section::Experiments, "question=strategy").to_string()}>{ "Compare strategies" }</a>
            </p>
            <h3>{ "Sources" }</h3>
            <ul class="learn-sources">{ for SOURCES.into_iter().map(source) }</ul>
        </section>
    }
}

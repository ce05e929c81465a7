//! The chapters of the article. Each is a file with its text, its experiments, and a test of its claim.

pub(crate) mod run;
pub(crate) mod chapter;
pub(crate) mod spread;

mod random;
mod rumor;
mod tree;
mod both;
mod bucket;
mod counter;
mod configuration;
mod health;

#[cfg(test)]
mod testing;

use chapter::Chapter;

pub(super) static CHAPTERS: [Chapter; 8] = [
    random::CHAPTER,
    rumor::CHAPTER,
    tree::CHAPTER,
    both::CHAPTER,
    bucket::CHAPTER,
    counter::CHAPTER,
    configuration::CHAPTER,
    health::CHAPTER,
];

/// Returns the index of the chapter with this name.
pub(super) fn find(name: &str) -> Option<usize> {
    CHAPTERS.iter().position(|chapter| chapter.name == name)
}

#[cfg(test)]
mod tests {
    use super::run::NodeAction;
    use super::*;
    use crate::draw::stage::Look;
    use crate::experiments::model::questions;
    use crate::route::{self, Route, Section};

    #[test]
    fn released_links_open_the_nearest_chapter() {
        let chapter_of = |hash: &str, parameter| {
            let route = Route::parse(hash).expect("a route");
            assert_eq!(route.section, Section::Learn, "{hash}");
            let name = route::value(&route.query, parameter).expect("the link names a chapter");
            CHAPTERS[find(name).expect("the chapter exists")].name
        };
        for card in ["random", "tree", "bucket", "counter", "configuration", "health"] {
            assert_eq!(chapter_of(&format!("#/cards?card={card}"), "card"), card);
        }
        for link in include_str!("../../../../tests/released/0.7.0/learn-links.txt").lines() {
            assert_eq!(format!("#/learn?section={}", chapter_of(link, "section")), link);
        }
        let steps =
            [1, 2, 3, 4, 5, 6, 7, 8].map(|step| chapter_of(&format!("#/lab?story={step}"), "section"));
        assert_eq!(
            steps,
            ["random", "tree", "both", "both", "configuration", "configuration", "configuration", "both"]
        );
        assert_eq!(
            Route::parse("#/lab?story=3&v=2&run=x"),
            Some(Route::to(Section::Lab, "story=3&v=2&run=x"))
        );
    }

    #[test]
    fn every_chapter_links_to_a_prepared_question() {
        for chapter in &CHAPTERS {
            assert!(questions::find(chapter.follow_up).is_some(), "{}", chapter.name);
        }
    }

    #[test]
    fn every_figure_comes_to_rest_after_any_actions_on_its_nodes() {
        for chapter in &CHAPTERS {
            for (seed, experiment) in (1..).zip(chapter.experiments) {
                let mut run = (experiment.start)(seed);
                run.advance(1_500.0);
                for turn in 0..12 {
                    let node = turn * 5 % run.sim.nodes();
                    let actions: Vec<NodeAction> = run.actions_at(node);
                    run.act(actions[turn as usize % actions.len()], node);
                    run.advance(300.0);
                    assert!(!run.scene().headline.is_empty(), "{}", chapter.name);
                }
                run.finish();
                assert!(run.scene().is_at_rest, "{}", chapter.name);
            }
        }
    }

    #[test]
    fn spread_of_a_write_agrees_with_the_stores_after_any_actions() {
        for chapter in [random::CHAPTER, rumor::CHAPTER, tree::CHAPTER, both::CHAPTER] {
            testing::check_random_actions(&chapter, |run, scene| {
                let has_write = |node: &u32| testing::has_seen_latest(run, *node);
                for node in run.running_nodes() {
                    assert_eq!(scene.nodes[node as usize].look != Look::Hollow, has_write(&node));
                }
                let reached_count = run.running_nodes().filter(has_write).count();
                assert_eq!(scene.headline, format!("{reached_count} of {}", run.running_nodes().count()));
                if scene.detail.contains("before another node had it") {
                    assert_eq!((0..run.sim.nodes()).filter(has_write).count(), 1);
                }
            });
        }
    }

    #[test]
    fn result_does_not_depend_on_the_frame_rate() {
        for chapter in &CHAPTERS {
            let start = chapter.experiments[0].start;
            let mut played = start(1);
            while !played.is_at_rest() {
                played.advance(37.0);
            }
            assert_eq!(played.scene(), testing::finished(start, 1).scene(), "{}", chapter.name);
        }
    }
}

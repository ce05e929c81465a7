use super::*;
use crate::format::span;
use crate::lab::model::action::QuickAction;
use crate::lab::model::scenes::STEPS;
use crate::lab::model::state::tests::Pair;
use crate::lab::model::story::StoryButton;
use crate::viewer::model::view_query::ViewQuery;
use rumormill_core::Strategy;

/// Navigates the tutorial as `movement` requests, plays the scene to its end and returns the caption.
fn go(pair: &mut Pair, movement: Move) -> String {
    pair.dispatch(Action::Story(movement));
    for _ in 0..2_000 {
        let commands = pair.sim.advance_story().unwrap_or_default();
        let seek = pair.sim.viewer.take_seek();
        pair.execute(commands.into_iter().chain(seek).collect());
        let caption = pair.sim.story_caption().expect("the story is open");
        if !caption.is_playing {
            return caption.text;
        }
        let next_us = pair.sim.viewer.playback.playing.then_some(pair.sim.viewer.latest.now_us + 5_000);
        pair.play_to(pair.sim.viewer.playback.target_us.or(next_us).unwrap_or(0));
    }
    panic!("{:?} does not finish", pair.sim.story);
}

/// Returns the values stored on `node`.
fn values(pair: &mut Pair, node: u32) -> String {
    pair.dispatch(ViewAction::Select(Some(node)));
    let inside = pair
        .sim
        .viewer
        .latest
        .detail
        .as_ref()
        .and_then(|detail| detail.internals.as_ref())
        .expect("the node is running");
    inside.entries.iter().map(|entry| entry.value.trim_matches('"')).collect::<Vec<_>>().join(" ")
}

#[test]
fn captions_match_simulated_run() {
    let pair = &mut Pair::new();
    go(pair, Move::To(1));
    assert_eq!(pair.sim.viewer.latest.spread.informed, 1);
    assert_eq!(pair.sim.viewer.nodes(), 5);
    assert_eq!(pair.sim.viewer.display_name(0), "n0");
    assert!(go(pair, Move::Next).contains("directly to the other four nodes, which took 100 ms"));
    assert_eq!(pair.sim.viewer.latest.spread.informed, 5);
    assert_eq!(pair.sim.viewer.latest.spread.hops, 1);
    assert!(go(pair, Move::Next).contains("All 50 have it after 2 hops and 200 ms"));
    go(pair, Move::Next);
    assert_eq!(
        (pair.sim.viewer.latest.spread.up, &pair.sim.viewer.latest.suspect),
        (49, &None),
        "the crash is not detected yet"
    );
    assert!(go(pair, Move::Next).contains("9 nodes are still waiting"));
    pair.dispatch(ViewAction::Select(Some(25)));
    let why = pair
        .sim
        .viewer
        .latest
        .detail
        .as_ref()
        .and_then(|detail| detail.missing_reason.clone())
        .expect("the node is missing the write");
    assert_eq!(why.because, "n20, which forwards to n25, is not running.");
    go(pair, Move::Next);
    assert_eq!(pair.sim.viewer.parents().expect("the propagation tree is shown")[21..30], [Some(0); 9]);
    for _ in 0..3 {
        go(pair, Move::Next);
    }
    assert_eq!([24, 49].map(|node| values(pair, node)), ["tea 1", "coffee 1"]);
    go(pair, Move::Next);
    assert_eq!(
        ([24, 49].map(|node| values(pair, node)), pair.sim.viewer.latest.branches.len()),
        (["coffee 2"; 2].map(String::from), 1)
    );
    let before_us = took_us(&pair.sim);
    assert!(go(pair, Move::Next).contains(&format!("instead of {}.", span(before_us))));
    assert!(took_us(&pair.sim) < before_us);
    assert!(pair.sim.viewer.latest.branches.len() == 2);
    go(pair, Move::Next);
    assert!(took_us(&pair.sim) > 2_000_000);
    assert!(pair.sim.story_step() == Some(STEPS));
    pair.dispatch(Action::Story(Move::Close));
    assert_eq!(
        pair.sim.settings.setup.strategy,
        Strategy::Hybrid,
        "closing the story restores the default strategy"
    );
}

#[test]
fn linked_step_matches_sequential_playback() {
    let mut walked = Pair::new();
    let mut step = 0;
    for movement in [Move::To(1)].into_iter().chain([Move::Next; SCENES.len() - 1]) {
        let caption = go(&mut walked, movement);
        if walked.sim.story_step() > Some(step) {
            step += 1;
            assert_eq!(go(&mut Pair::new(), Move::To(step)), caption);
        }
    }
    assert_eq!(step, 8);
}

#[test]
fn changing_run_leaves_story_and_allows_return() {
    let pair = &mut Pair::new();
    let caption = go(pair, Move::To(3));
    pair.dispatch(Action::Try(QuickAction::Cut));
    let StoryButton { movement: back, .. } =
        pair.sim.story_caption().and_then(|caption| caption.button).expect("the story can be resumed");
    assert_eq!(
        (
            pair.sim.story_step(),
            pair.sim.viewer.latest.spread.up,
            pair.sim.viewer.latest.spread.is_partitioned
        ),
        (None, 49, true)
    );
    assert_eq!((go(pair, back), pair.sim.viewer.latest.spread.is_partitioned), (caption, false));
}

#[test]
fn leaving_any_step_by_url_gives_a_running_default_cluster() {
    for step in 1..=STEPS {
        let pair = &mut Pair::new();
        go(pair, Move::To(step));
        pair.dispatch(ViewAction::ViewQuery(ViewQuery::default()));
        assert_eq!(pair.sim.viewer.latest.run, pair.sim.viewer.run, "step {step}");
        assert_eq!(pair.sim.settings.setup, presets::all()[0].setup, "step {step}");
    }
}

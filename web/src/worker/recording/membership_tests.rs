//! Tests of the node states that Replay derives from the membership events of real nodes.

use super::*;

#[test]
fn paused_node_does_not_keep_crashed_node_alive() {
    let at = |seconds, act| Timed { at_us: Duration::from_secs(seconds), act };
    let acts =
        vec![at(4, Act::Pause { node: 3 }), at(4, Act::Crash { node: 4 }), at(25, Act::Resume { node: 3 })];
    let until_us = Duration::from_secs(30);
    let (text, _) = traced(&Scenario::new(5).with_start(Start::Join).with_acts(acts).with_until(until_us));
    // Real nodes record only their engine's events, and the trace of a crashed node is lost.
    let is_kept =
        |line: &&str| line.contains(r#""event":{"node""#) && !line.contains(r#""node":"n4","event""#);
    let mut recording = opened(&text.lines().filter(is_kept).collect::<Vec<_>>().join("\n"));
    recording.seek(22_000_000);
    assert!(!recording.frame(&options(ViewRequest::Nothing)).marks[4].state.is_up());
}

#[test]
fn node_that_continues_without_restart_is_not_down() {
    let round = r#"{"node":{"round":{"number":1}}}"#;
    let down = r#"{"node":{"member":{"id":"b","incarnation":1,"status":"down","was":"suspect"}}}"#;
    for (then, state) in [(round, NodeState::Alive), (r#"{"started":{"generation":2}}"#, NodeState::Down)] {
        let lines = [(0, "b", round), (10, "a", down), (30, "b", then)]
            .map(|(at, node, event)| format!(r#"{{"at":{at},"node":"{node}","event":{event}}}"#));
        let header = r#"{"rumormill_trace":1,"of":"a test","known":false,"live":true}"#;
        let mut recording = opened(&format!("{header}\n{}", lines.join("\n")));
        recording.seek(20);
        assert_eq!(recording.frame(&ReportOptions::default()).marks[1].state, state);
    }
}

#[test]
fn unrecorded_node_is_down_only_if_all_peers_agree() {
    let lines = [(0, "a", "alive"), (10, "b", "down"), (20, "a", "down")].map(|(at, node, status)| {
        let member = format!(r#"{{"id":"c","incarnation":1,"status":"{status}","was":null}}"#);
        format!(r#"{{"at":{at},"node":"{node}","event":{{"node":{{"member":{member}}}}}}}"#)
    });
    let mut recording = opened(&lines.join("\n"));
    for (at_us, state) in [(10, NodeState::Alive), (20, NodeState::Down)] {
        recording.seek(at_us);
        assert_eq!(recording.frame(&ReportOptions::default()).marks[2].state, state);
    }
}

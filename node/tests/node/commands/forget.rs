use super::{Process, fails, output, succeeds, text};

/// Returns a running node, after starting and killing members with these names.
fn node_with_down_members(names: &[&str]) -> Process {
    let node = Process::start("a", "127.0.0.1:0", &[]);
    for name in names {
        let member = Process::start(name, "127.0.0.1:0", &["--join", &node.url]);
        node.holds(name, "alive");
        drop(member);
    }
    names.iter().for_each(|name| node.holds(name, "down"));
    node
}

#[test]
fn unknown_or_running_member_does_not_keep_the_others_from_being_forgotten() {
    let node = node_with_down_members(&["w1", "w2"]);
    let forgotten = output(&["forget", "typo", "w1", "a", "w2", "--url", &node.url]);
    assert_eq!(forgotten.status.code(), Some(3), "{forgotten:?}");
    let errors = text(&forgotten.stderr);
    assert!(errors.contains("typo: "), "{errors}");
    assert!(errors.contains("a: cannot forget"), "{errors}");
    for name in ["w1", "w2"] {
        assert_eq!(node.member(name).as_deref(), Some("left"));
    }
}

#[test]
fn down_for_lists_the_members_and_needs_confirmation() {
    let node = node_with_down_members(&["w1", "w2"]);
    assert_eq!(succeeds(&["forget", "--down-for", "1h", "--yes", "--url", &node.url]), "");
    let forget = ["forget", "--down-for", "0s", "--url", &node.url];
    fails(&forget, 2, &["w1: went down", "w2: went down", "forget 2 members", "--yes"]);
    assert_eq!(node.member("w1").as_deref(), Some("down"));

    succeeds(&[&forget[..], &["--yes"]].concat());
    for name in ["w1", "w2"] {
        assert_eq!(node.member(name).as_deref(), Some("left"));
    }
}

use super::*;
use crate::live::fixtures::{changed, entry, status};
use rumormill_api::exact::{Reply, ServerMessage};
use serde_json::json;

fn draft(operation: Operation, key: &str, content: &str) -> Draft {
    let mut draft = Draft { operation, content: content.to_owned(), ..Draft::default() };
    draft.set_key(key.to_owned(), &View::default());
    draft
}

fn holding(entry: EntryView) -> View {
    let mut view = View::default();
    let status = Box::new(status("a", 1));
    let entries = vec![entry];
    view.apply(ServerMessage::Update { at_us: 0, status, members: vec![], entries, gone: vec![] }, 0);
    view
}

#[test]
fn edited_value_keeps_its_remaining_ttl() {
    let mut lease = entry("lease", 1);
    lease.expires_us = Some(90_000_000);
    let draft = Draft::editing(&lease, 0);
    let view = holding(lease);
    assert_eq!(draft.ttl_ms(&view, 15_000), Ok(Some(75_000)));
    assert_eq!(
        draft.ttl_ms(&View::default(), 99_000),
        Ok(Some(90_000)),
        "a value that expired during editing keeps a TTL"
    );
    assert_eq!(Draft::editing(&entry("k", 1), 0).ttl_ms(&view, 0), Ok(None));
    let typed = |text: &str| Draft { ttl_s: Some(text.to_owned()), ..draft.clone() }.ttl_ms(&view, 0);
    assert_eq!(typed(" "), Ok(None));
    assert!(["0", "-1", "soon", "18446744073709551615"].into_iter().all(|text| typed(text).is_err()));
}

#[test]
fn ttl_added_or_removed_by_another_client_is_a_conflict() {
    let views = [None, Some(90_000_000)]
        .map(|expires_us| changed(entry("k", 1), |view| view.expires_us = expires_us));
    for (before, now) in [(0, 1), (1, 0)] {
        let mut draft = Draft::editing(&views[before], 0);
        let view = holding(views[now].clone());
        assert!(draft.command(&view).is_err_and(|why| why.contains("TTL")));
        assert!(draft.command(&view).is_ok(), "the second attempt overwrites the value");
        assert!(draft.command(&view).is_ok(), "the form's own write is not a conflict");
        assert_eq!(draft.ttl_ms(&View::default(), 0), Ok(None), "the TTL does not return after a delete");
    }
}

#[test]
fn editing_a_multi_value_register_resolves_its_conflict() {
    let mut conflict = entry("k", 0);
    conflict.kind = Kind::MultiValue;
    conflict.value = json!(["a", "b"]).into();
    let command = Draft::editing(&conflict, 0).command(&holding(conflict));
    assert_eq!(command, Ok(Command::Put { key: "k".to_owned(), value: json!("a").into() }));
}

#[test]
fn long_json_is_indented_for_editing_and_written_unchanged() {
    let value: Json = json!({ "hosts": ["a".repeat(40), "b\nc"], "port": 8080 }).into();
    let mut entry = entry("k", 0);
    entry.value = value.clone();
    let mut draft = Draft::editing(&entry, 0);
    assert!(draft.content.contains("\n  \"port\": 8080\n"), "{}", draft.content);
    assert_eq!(draft.command(&holding(entry)), Ok(Command::Set { key: "k".to_owned(), value }));
}

#[test]
fn typo_does_not_replace_json_with_a_string() {
    let view = holding(changed(entry("k", 0), |view| view.value = json!({"id": 1}).into()));
    let set = |key: &str, content| {
        let mut draft = draft(Operation::Set, "", content);
        draft.set_key(key.to_owned(), &view);
        draft.command(&view)
    };
    assert!(set("k", r#"{"id":1,}"#).is_err_and(|why| why.contains("column 9")));
    assert!(set("k", "plain").is_ok());
    assert!(set("other", "[draft] title").is_ok());
}

#[test]
fn hint_describes_the_value_that_will_be_written() {
    let set = |key: &str, value: &str| hint(&draft(Operation::Set, key, value), &View::default());
    assert!(set("", " ").starts_with("A value is a string or JSON"));
    assert_eq!(set("k", ""), "Will be saved as an empty string.");
    assert!(set("k", "1.10").starts_with("Will be saved as the number 1.1 "));
    let counter = holding(changed(entry("k", 1), |view| view.kind = Kind::Counter));
    assert_eq!(
        [Operation::Set, Operation::Increment]
            .map(|operation| draft(operation, "k", "7").kind_mismatch(&counter).is_some()),
        [true, false]
    );
    assert!(set("", "7").starts_with("Will be saved as a number."));
    let insert = |key: &str, element: &str| hint(&draft(Operation::Insert, key, element), &View::default());
    assert!(insert("", "").starts_with("A value is a string or JSON"));
    assert_eq!(insert("k", ""), "Enter an element.");
    assert_eq!(insert("k", "x"), "Added as a string.");
}

#[test]
fn draft_builds_a_command_or_rejects_invalid_input() {
    let view = View::default();
    let set = |key: &str, value: &str| draft(Operation::Set, key, value).command(&view);
    let add = |key: &str, by: &str| draft(Operation::Increment, key, by).command(&view);
    assert_eq!(set(" k ", "[1]"), Ok(Command::Set { key: "k".to_owned(), value: json!([1]).into() }));
    assert_eq!(add("c", " -3 "), Ok(Command::Increment { key: "c".to_owned(), by: -3 }));
    assert!(set("  ", "v").is_err());
    assert!(add("c", "1.5").is_err());
    assert!(add("c", "").is_err());
    assert!(add("", "1").is_err());
}

#[test]
fn conflict_is_still_detected_after_a_pending_or_rejected_write() {
    let mine = Draft { content: "2".to_owned(), ..Draft::editing(&entry("k", 1), 0) };
    for reply in [None, Some(Reply::Refused("too large".to_owned())), Some(Reply::Done(entry("k", 2)))] {
        let is_warned = |now| {
            let mut draft = mine.clone();
            let mut view = holding(entry("k", now));
            let id = view
                .requests
                .add(draft.command(&holding(entry("k", 1))).expect("the key should be unchanged"), 0)
                .id;
            reply.iter().for_each(|reply| view.requests.on_reply(id, reply.clone(), 0));
            draft.command(&view).is_err()
        };
        assert_eq!(
            [1, 2, 3].map(is_warned),
            [matches!(reply, Some(Reply::Done(_))), false, true],
            "{reply:?}"
        );
    }
}

#[test]
fn retyping_the_key_does_not_hide_a_conflict() {
    let view = holding(entry("k", 2));
    for typed in [&["k"][..], &["k "], &["kx", "k"], &["", "k"]] {
        let mut draft = Draft::editing(&entry("k", 1), 0);
        typed.iter().for_each(|key| draft.set_key((*key).to_owned(), &view));
        assert!(draft.command(&view).is_err(), "{typed:?}");
    }
}

#[test]
fn concurrent_change_is_reported_before_it_is_overwritten() {
    let reads = |text: &str| holding(changed(entry("color ", 0), |view| view.value = json!(text).into()));
    let view = reads("green");
    let mut draft = draft(Operation::Set, "", "red");
    draft.set_key("color ".to_owned(), &reads("blue"));
    let warning = draft.command(&view).expect_err("the changed value should be reported");
    assert!(warning.contains("value:\ngreen"), "{warning}");
    let sent = Command::Set { key: "color ".to_owned(), value: json!("red").into() };
    assert_eq!(draft.command(&view), Ok(sent.clone()), "the second attempt overwrites the value");
    assert_eq!(draft.command(&reads("red")), Ok(sent), "the form's own write is not a conflict");
    assert!(
        draft.command(&View::default()).expect_err("the delete should be reported").contains("was deleted")
    );
    assert!(
        draft.command(&view).expect_err("the recreated key should be reported").contains("value:\ngreen")
    );
}

#[test]
fn string_is_edited_as_text_and_keeps_its_type() {
    for (stored, shown) in [
        ("{\n  \"pool\": 50\n}\n", "{\n  \"pool\": 50\n}\n"),
        ("12", "12"),
        ("\"a\"", "\"a\""),
        ("a\r\nb", "a\nb"),
        ("a\r\nb\n", r#""a\r\nb\n""#),
    ] {
        let value: Json = json!(stored).into();
        let mut draft = Draft::editing(&changed(entry("k", 0), |view| view.value = value.clone()), 0);
        assert_eq!(draft.content, shown);
        for switch in [Draft::switch_to_json, Draft::switch_to_text] {
            switch(&mut draft);
            assert_eq!(draft.value(), value);
        }
        assert_eq!(draft.content, shown);
    }
}

#[test]
fn format_selects_the_type_of_a_new_value() {
    let mut draft = draft(Operation::Set, "k", "12");
    draft.switch_to_text();
    assert_eq!(draft.value(), json!("12").into());
    draft.switch_to_json();
    assert_eq!(draft.value(), json!(12).into());
    draft.content = "{".to_owned();
    assert!(draft.command(&View::default()).is_err());
}

#[test]
fn rollout_needs_an_existing_register_valid_json_and_no_ttl() {
    let mut stored = entry("k", 1);
    stored.value = value_from("{}");
    let mut draft = Draft::editing(&stored, 0);
    let mut view = View::default();
    assert!(!draft.can_roll_out(&view));
    view.entries.insert(("k".to_owned(), Kind::Register), stored.clone());
    assert!(draft.can_roll_out(&view));
    assert_eq!(draft.rollout_error(&view), None);
    draft.content = "{".to_owned();
    assert!(draft.rollout_error(&view).unwrap().contains("Invalid JSON"));
    draft.ttl_s = Some("5".to_owned());
    assert!(draft.rollout_error(&view).unwrap().contains("TTL"));
    stored.expires_us = Some(1);
    view.entries.insert(("k".to_owned(), Kind::Register), stored);
    assert!(!draft.can_roll_out(&view));
}

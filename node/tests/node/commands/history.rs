use super::fixture::Fixture;

#[test]
fn prefix_rollback_shows_its_changes_and_needs_confirmation() {
    let node = Fixture::new("prefix-rollback", "");
    node.run("rumormill set app/kept 1; rumormill set app/gone 1; rumormill incr app/hits");
    let listed = node.run("rumormill history --prefix app/");
    let time = listed.lines().last().and_then(|line| line.split(' ').next()).expect("a timestamp");
    node.run("rumormill set app/kept 2; rumormill del app/gone; rumormill set app/new 1");
    let rollback = format!("rumormill rollback --prefix app/ --to {time}");
    let plan = "\
KEY       ACTION                    VALUE
app/gone  restore                   \"1\"
app/hits  cannot restore (counter)
app/kept  overwrite                 \"1\"
app/new   delete
";
    assert_eq!(node.run(&format!("{rollback} --dry-run")), format!("{plan}would roll back 3 keys\n"));
    node.fails(&format!("{rollback} < /dev/null"), 2, "--yes");
    node.fails("rumormill rollback --prefix app/ --to 1h --yes", 1, "complete only for the last");
    node.fails("rumormill rollback --prefix app/ --to yesterday", 2, "such as 90s");
    assert_eq!(node.run("rumormill get app/kept"), "2\n");
    assert_eq!(node.run(&format!("{rollback} --yes")), format!("{plan}rolled back 3 keys\n"));
    assert_eq!(node.run("rumormill get app/kept; rumormill get app/gone"), "1\n1\n");
    node.fails("rumormill get app/new", 3, "does not exist");
}

#[test]
fn history_needs_the_admin_role_and_can_be_purged() {
    let node = Fixture::new("history-purge", "");
    node.run("rumormill set password hunter2; rumormill del password");
    let with = |role: &str, command: &str| {
        format!("rumormill {command} --token \"$(rumormill token --role {role} --name ann)\"")
    };
    for command in ["history password", "rollback password", "history password --purge --yes"] {
        node.fails(&with("write", command), 1, "admin");
    }
    node.run(&with("admin", "rollback password"));
    let listed = node.run(&with("admin", "history password"));
    let newest: Vec<&str> = listed.lines().last().expect("a row").split_whitespace().skip(3).collect();
    assert_eq!(newest, ["history-purge", "ann", "current", "\"hunter2\""], "{listed}");
    node.run("rumormill del password");
    node.fails("rumormill history password --purge < /dev/null", 2, "--yes");
    assert!(node.run("rumormill history password --purge --yes").starts_with("purged 4 versions"));
    node.fails("rumormill history password", 3, "no versions");
}

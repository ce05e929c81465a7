//! A backup is whole, or the command fails.

use super::fixture::Fixture;

const FILL: &str = "for n in 1 2 3 4; do rumormill set app/$n real; done";

#[test]
fn prefix_without_keys_fails_and_leaves_no_file() {
    let node = Fixture::new("backup-no-keys", "");
    node.run("rumormill set a 1; rumormill revoke AAAAAAAAAAA; rumormill revoke BAAAAAAAAAA");
    node.fails("rumormill backup all.jsonl", 3, "--output");
    node.fails("rumormill backup app/ --output app.jsonl", 3, "--force");
    assert!(!node.folder.join("app.jsonl").exists());
    node.run("rumormill backup app/ --force");

    node.fails("rumormill backup app/ --revocations > failed.jsonl", 3, "no key starts with");
    node.fails("rumormill restore failed.jsonl", 2, "cut off");
}

#[test]
fn restore_refuses_a_part_of_a_backup_unless_it_only_imports() {
    let node = Fixture::new("backup-parts", "");
    node.run(&format!("{FILL}; rumormill backup > all.jsonl; rumormill set app/1 changed"));
    assert_eq!(node.read("all.jsonl").lines().count(), 4);
    for input in ["true", "echo", "echo []"] {
        node.fails(&format!("{input} | rumormill restore"), 2, "no keys");
        node.fails(&format!("{input} | rumormill restore --import"), 2, "no keys");
    }
    for (select, cause) in
        [("head -n 2", "cut off"), ("tail -n 2", "first line"), ("sed 2d", "3 of its 4 lines")]
    {
        for flags in ["--overwrite", "--import --prune app/ --yes"] {
            node.fails(&format!("{select} all.jsonl | rumormill restore {flags}"), 2, cause);
        }
    }
    assert_eq!(node.run("rumormill get app/1; rumormill get app/4"), "changed\nreal\n");
    node.run(r#"grep -F '{"key":"app/1",' all.jsonl | rumormill restore --import --overwrite"#);
    assert_eq!(node.run("rumormill get app/1"), "real\n");
    node.run("sort -r all.jsonl | rumormill restore --prune app/ --yes");
}

#[test]
fn backup_of_another_cluster_is_replaced_only_after_its_restore() {
    // The node has no data directory, so each restart founds a new cluster.
    let mut node = Fixture::new("backup-lineage", "");
    let back_up = "rumormill backup --output all.jsonl";
    node.run(&format!("{FILL}; {back_up}; {back_up}; rumormill backup app/1 --output part.jsonl"));
    let original = node.read("all.jsonl");
    node.restart_node();
    for restore in ["--import", "--dry-run"] {
        node.run(&format!("rumormill restore all.jsonl {restore}"));
        node.fails(back_up, 1, "a backup of another cluster");
    }
    assert_eq!(node.read("all.jsonl"), original);

    node.run("rumormill restore part.jsonl; rumormill backup app/1 --output part.jsonl");
    node.fails(back_up, 1, "a backup of another cluster");

    node.run("rumormill restore all.jsonl");
    let peer = node.peer("backup-lineage-peer", "");
    node.run(&format!("{back_up} --url {}", peer.node.url));
    assert_ne!(node.read("all.jsonl"), original);
    let scoped = "--output app.jsonl --token $(rumormill token --prefix app/)";
    node.run(&format!("{back_up}; rumormill backup app/ {scoped}; rumormill backup app/ {scoped}"));

    let other = Fixture::new("backup-lineage-other", "");
    other.run(FILL);
    node.fails(&format!("{back_up} --url {}", other.node.url), 1, "--force");
    node.run(&format!("{back_up} --url {} --force", other.node.url));
}

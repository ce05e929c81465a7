use super::{APPLY, SERVICE, SYNC, machine, wait_for};
use crate::commands::fixture::Fixture;
use crate::commands::{Process, free_ports, rumormill, until};

const ALLOWANCE: &str = "{# allow-partial-data -#}\n";

/// Returns a hub, and a leaf with the prefixes `shop/` and `deny/` that runs in its directory.
pub(super) fn hub_and_leaf(name: &str) -> (Fixture, Process) {
    let mut hub = machine(name);
    hub.run("rumormill keygen --fleet-key-file fleet.key");
    hub.write("node.yaml", "fleet_key_file: fleet.key\ndata_dir: data");
    hub.write("leaf.yaml", SERVICE);
    hub.restart_node();
    hub.run("rumormill set deny/a one; rumormill set deny/b two");
    hub.run("rumormill leaf add till --prefix shop/ --prefix deny/ --service shop --hub $RUMORMILL_URL > till.leaf");
    let mut command = rumormill(&[]);
    command.current_dir(&hub.folder);
    let flags = ["--leaf", "till.leaf", "--data-dir", "till", "--config", "leaf.yaml"];
    (hub, Process::start_by(command, "till", &free_ports(1), &flags))
}

#[track_caller]
fn wait_for_leaf(hub: &Fixture, state: &str) {
    until(&format!("the state {state}"), || {
        let machine = &hub.node.request(&["deploy", "status"])["deployments"][0]["machines"][0];
        (machine["state"] == state && machine["warnings"][0].is_null()).then_some(())
    });
}

#[test]
fn forbidden_key_fails_a_template_whichever_watch_loads_it() {
    let fixture = machine("forbidden");
    let token = fixture.run("rumormill token --prefix app/ --prefix 'shop/ä, b/' --prefix shop/hostname");
    let render = format!("rumormill render t.j2 file --once --token {}", token.trim());
    let many: String =
        ('a'..='t').map(|name| format!("{{{{ key('app/{name}x') | default('') }}}}")).collect();
    for others in ["", &many, "{#allow-partial-data#}{% set all = keys('shop/') %}"] {
        fixture.write("t.j2", &format!("{others}{{{{ key('shop/ä, b/c') | default('allowed') }}}}"));
        fixture.run(&render);
        for read in ["key('shop/db')", "key('shop/host')", "keys('shop/db/')"] {
            fixture.write("t.j2", &format!("{others}{{{{ {read} | default(0) }}}}"));
            fixture.fails(&render, 1, "outside the token's scope");
            assert_eq!(fixture.read("file"), "allowed");
        }
    }
}

#[test]
fn running_render_recovers_from_a_value_that_names_a_forbidden_key() {
    let fixture = machine("forbidden-name");
    fixture.run("rumormill set app/1 one; rumormill set app/2 two; rumormill set app/name app/1");
    fixture.write("t.j2", "{{ key(key('app/name')) }}");
    let _render = fixture.spawn("exec rumormill render t.j2 file --token $(rumormill token --prefix app/)");
    fixture.holds("file", "one");
    fixture.run("rumormill set app/name ap/2");
    fixture.wait_for_text("log", "reads 'ap/2', which is outside the token's scope");
    fixture.run("rumormill set app/name app/2");
    fixture.holds("file", "two");
}

#[test]
fn computed_key_with_a_default_causes_no_warning() {
    let fixture = machine("computed-default");
    fixture.run("rumormill set app/v/1 A; rumormill set app/v/2 B; rumormill set app/n 2");
    fixture.write("t.j2", "{{ key('app/v/' ~ key('app/n')) | default('d') }}");
    assert_eq!(fixture.run("rumormill render t.j2 - 2> log"), "B");
    assert!(!fixture.read("log").contains("fromjson"));
}

#[test]
fn listing_that_exceeds_the_scope_keeps_the_file_unless_the_template_allows_it() {
    let fixture = machine("partial-render");
    fixture.run("rumormill set deny/a one; rumormill set deny/b two");
    fixture.write("t.j2", "{{ keys('deny/') | join }}");
    fixture.run("rumormill render t.j2 file --once");
    let command = "exec rumormill render t.j2 file --staged shop --token $(rumormill token --staged shop --prefix deny/a)";
    let render = fixture.spawn(command);
    fixture.wait_for_text("log", r#"keys("deny/") omits the keys outside"#);
    wait_for(&fixture, "state", "failing");
    assert_eq!(fixture.read("file"), "ab");
    render.stop();

    fixture.write("t.j2", &format!("{ALLOWANCE}{{{{ keys('deny/') | join }}}}"));
    let _render = fixture.spawn(command);
    fixture.holds("file", "a");
}

#[test]
fn listings_of_the_cluster_fail_only_on_a_leaf() {
    let (hub, leaf) = hub_and_leaf("partial-cluster");
    let on_leaf = format!("rumormill render t.j2 - --url {}", leaf.url);
    for call in ["service('api')", "services()", "members()", "owners('a')", "keys('')"] {
        hub.write("t.j2", &format!("{{{{ {call} }}}}"));
        hub.fails(&on_leaf, 1, ALLOWANCE.trim());
        hub.run("rumormill render t.j2 -");
        hub.write("t.j2", &format!("{ALLOWANCE}{{{{ {call} }}}}"));
        hub.run(&on_leaf);
    }
    hub.write("t.j2", "{{ node() }} {{ keys('deny/') }}");
    hub.run(&on_leaf);
}

#[test]
fn counter_is_partial_data_on_a_leaf_but_a_missing_key_is_not() {
    let (hub, leaf) = hub_and_leaf("partial-counter");
    hub.write("running.j2", "{{ key('deny/a') }} {{ key('deny/count') | default(0) }}");
    let _render = hub.spawn(&format!("exec rumormill render running.j2 file --url {}", leaf.url));
    hub.holds("file", "one 0");
    hub.run("rumormill incr deny/count");
    hub.wait_for_text("log", r#"key("deny/count") may read a set, a counter"#);
    assert_eq!(hub.read("file"), "one 0");
    hub.fails(&format!("rumormill get deny/count --url {}", leaf.url), 1, "use a member");

    let on_leaf = format!("rumormill render t.j2 - --url {}", leaf.url);
    for call in ["key('deny/count') | default(0)", "keys('deny/')"] {
        hub.write("t.j2", &format!("{{{{ {call} }}}}"));
        hub.fails(&on_leaf, 1, ALLOWANCE.trim());
        hub.write("t.j2", &format!("{ALLOWANCE}{{{{ {call} }}}}"));
        hub.run(&on_leaf);
    }
    hub.write("t.j2", "{{ key('deny/coun') | default(0) }} {{ keys('deny/b') | length }}");
    assert_eq!(hub.run(&on_leaf), "0 1");

    hub.run("rumormill set deny/a changed; rumormill del deny/count");
    hub.holds("file", "changed 0");
}

#[test]
#[ignore = "second tier"]
fn narrowed_grant_fails_a_listing_and_keeps_the_files() {
    let (hub, leaf) = hub_and_leaf("partial-grant");
    let grant = |prefixes: &str| hub.run(&format!("rumormill leaf set till --prefix shop/ {prefixes}"));
    hub.write("src/deny.j2", "{{ keys('deny/') | join }} {{ key('deny/a') | default('none') }}");
    // The comment of one template does not apply to the others.
    hub.write("src/part.j2", &format!("{ALLOWANCE}{{{{ keys('deny/') | join }}}}"));
    let _sync = hub.spawn(&format!("{SYNC} --url {}", leaf.url));
    wait_for_leaf(&hub, "pending");
    hub.run(&format!("{APPLY} --wait 1"));
    wait_for_leaf(&hub, "current");

    for prefixes in ["--prefix deny/a", "--prefix deny/b"] {
        grant(prefixes);
        wait_for_leaf(&hub, "failing");
        assert_eq!(hub.read("live/deny"), "ab one");
        assert_eq!(hub.read("live/part"), "ab");
        grant("--prefix deny/");
        wait_for_leaf(&hub, "current");
    }
}

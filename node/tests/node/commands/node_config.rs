use super::fixture::Fixture;
use rumormill_testkit::cluster::use_default_cluster;

/// Returns a node of the cluster `prod`, with its own cluster key in the file `key`. `local.yaml` describes it.
fn named_cluster(name: &str) -> Fixture {
    use_default_cluster();
    let mut fixture = Fixture::new(name, "");
    let settings = "cluster: prod\nkey_file: key\n";
    fixture.write("node.yaml", settings);
    fixture.run("rumormill keygen --node-config node.yaml");
    fixture.restart_node();
    let listen = fixture.node.listen().replace("127.0.0.1", "0.0.0.0");
    fixture.write("local.yaml", &format!("{settings}listen: {listen}\njoin_file: only-for-the-node.json\n"));
    fixture
}

#[test]
fn commands_take_their_defaults_from_the_node_configuration() {
    let fixture = named_cluster("node-config");
    fixture.run("unset RUMORMILL_URL; rumormill service ls --node-config local.yaml");
    let with_file =
        |script: &str| format!("export RUMORMILL_URL= RUMORMILL_NODE_CONFIG=local.yaml; {script}");
    fixture.run(&with_file("rumormill members --token $(rumormill token)"));

    // An explicit value wins, even if it equals the built-in default.
    fixture.fails(&with_file("rumormill members --cluster rumormill"), 1, "another cluster name;");
    fixture.fails(&with_file("RUMORMILL_KEY_FILE=missing rumormill members"), 1, "missing");
    fixture.fails(&with_file("rumormill members --url wss://x"), 2, "wss://x");

    // Nodes and commands each ignore the other's variable.
    assert!(!fixture.run(&with_file("rumormill run --print-config")).contains("local.yaml"));
    fixture.fails("RUMORMILL_CONFIG=local.yaml rumormill members", 1, "another cluster name;");

    fixture.fails("rumormill members --node-config none.yaml", 2, "none.yaml: cannot be read");
    fixture.write("typo.yaml", "clustre: prod");
    fixture.fails("rumormill members --node-config typo.yaml", 2, "did you mean 'cluster'?");
}

#[test]
fn node_without_a_configuration_file_warns_that_it_ignores_the_variable() {
    let fixture = named_cluster("node-config-ignored");
    // The address is in use, so the node exits.
    let run = format!("RUMORMILL_NODE_CONFIG=local.yaml rumormill run --listen {}", fixture.node.listen());
    let log_of = |command: &str| fixture.run(&format!("{command} 2>&1 || true"));
    let log = log_of(&run);
    assert!(log.contains("add --config FILE"), "{log}");
    let log = log_of(&format!("{run} --config node.yaml"));
    assert!(log.contains("in use"), "{log}");
    assert!(!log.contains("add --config FILE"), "{log}");
}

#[test]
fn insecure_setting_applies_only_to_its_own_node() {
    let settings = "insecure: true\nkey_file: missing\n";
    let fixture = Fixture::new("node-config-insecure", settings);
    fixture.write("local.yaml", &format!("{settings}listen: {}", fixture.node.listen()));
    let members = "unset RUMORMILL_URL; rumormill members --node-config local.yaml";
    fixture.run(members);
    fixture.fails(&format!("{members} --url {}", fixture.node.url), 1, "missing");
    fixture.fails(&format!("{members} --key-file explicit"), 1, "explicit");
}

#[test]
fn rejection_names_the_setting_that_differs() {
    let fixture = named_cluster("node-config-rejections");
    fixture.fails("rumormill members --key-file key", 1, "has another cluster name; pass");
    fixture.fails("rumormill members --cluster prod", 1, "has another cluster key; pass");
    let with_token = "rumormill members --token $(rumormill token --key-file key)";
    fixture.fails(with_token, 1, "error: the node is in the cluster 'prod'");
}

#[test]
fn flags_override_variables_and_a_variable_that_overrides_a_file_is_reported() {
    let fixture = named_cluster("node-config-overridden");
    fixture.write("other.yaml", "cluster: prod\nkey_file: key\nlisten: 127.0.0.1:1");
    let printed = fixture.run("RUMORMILL_NODE_CONFIG=other.yaml rumormill set a 1 2>&1");
    assert!(printed.starts_with("warning: RUMORMILL_URL overrides RUMORMILL_NODE_CONFIG"), "{printed}");
    fixture.fails("rumormill set a 1 --node-config other.yaml", 1, "127.0.0.1:1");
    fixture.run("RUMORMILL_CLUSTER=x RUMORMILL_KEY_FILE=x rumormill set a 1 --node-config local.yaml");
    for variable in ["RUMORMILL_TOKEN=x", "RUMORMILL_INSECURE=true"] {
        fixture.run(&format!("{variable} rumormill set a 1 --cluster prod --key-file key"));
    }
    assert_eq!(fixture.run("rumormill set a 1 --node-config local.yaml 2>&1"), "a = 1\n");
    assert_eq!(
        fixture.run("rumormill set a 1 --node-config other.yaml --url $RUMORMILL_URL 2>&1"),
        "a = 1\n"
    );
    fixture.fails("rumormill members --node-config local.yaml --cluster x", 1, "check that local.yaml is");
}

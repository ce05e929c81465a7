//! The `consul` command.

use crate::changes::{KEY, SERVICE, sees_every_change};
use crate::node::Node;
use crate::outside::{command, directory, run, without_user_settings};
use crate::reference::start_consul;
use base64::prelude::{BASE64_STANDARD, Engine};
use rumormill_testkit::Guard;
use rumormill_testkit::testing::write_token;
use rumormill_testkit::testing::{shell_command, text};
use serde_json::json;
use std::fs;
use std::process::Command;

fn consul(address: &str, arguments: &str) -> Command {
    let mut command = command("consul");
    command
        .args(arguments.split(' '))
        .env("CONSUL_HTTP_ADDR", address)
        .env("CONSUL_HTTP_TOKEN", write_token());
    command
}

pub(crate) fn watch_sees_every_change() {
    sees_every_change("watch", |target| {
        let watches =
            [format!("-type=key -key={KEY}"), format!("-type=service -service={SERVICE}")].map(|watch| {
                Guard::start_in(
                    &mut consul(&target.consul, &format!("watch {watch} -shell=false cat")),
                    &target.directory,
                )
            });
        move |backend| {
            // Both processes write to the same log.
            let output = watches[0].output();
            output.contains(&BASE64_STANDARD.encode(format!("http://{backend}")))
                && output.contains(&format!("\"Port\":{},", backend.port()))
        }
    });
}

pub(crate) fn keys_and_services_can_be_managed() {
    let node = Node::start("managed", json!({}));
    let directory = directory("managed-client");
    let consul = |arguments: &str| run(consul(&node.consul.address, arguments).current_dir(&directory));
    let binary = BASE64_STANDARD.encode((0..=255).collect::<Vec<u8>>());
    consul("kv put app/text hello");
    consul(&format!("kv put -base64 app/binary {binary}"));
    fs::write(directory.join("export.json"), consul("kv export")).expect("a file");
    consul("kv delete -recurse app/");
    assert_eq!(consul("kv get -recurse"), "");
    consul("kv import @export.json");
    assert_eq!(consul("kv get app/text"), "hello\n");
    assert!(consul("kv get -detailed -base64 app/binary").contains(&binary));

    consul("services register -name=web -id=web-1 -port=80 -tag=v1 -meta=a=b");
    consul("maint -enable -service=web-1 -reason=upgrade");
    for (arguments, part) in [
        ("catalog services -tags", "v1"),
        ("catalog nodes -service=web", "managed"),
        ("catalog datacenters", "dc1"),
        ("maint", "upgrade"),
        ("members", "alive"),
        ("info", "rumormill"),
    ] {
        let output = consul(arguments);
        assert!(output.contains(part), "{arguments}: {output}");
    }
    consul("services deregister -id=web-1");
    assert_eq!(node.consul.get("/v1/catalog/services").as_deref(), Some("{}"));
}

pub(crate) fn lock_fails_with_the_reason_and_runs_nothing() {
    let node = Node::start("lock", json!({}));
    let directory = directory("lock-client");
    let mut lock = consul(&node.consul.address, "lock -shell=false jobs touch ran");
    let output = lock.current_dir(&directory).output().expect("consul is on PATH");
    assert!(!output.status.success());
    assert!(!directory.join("ran").exists());
    assert!(text(&output.stderr).contains("no sessions or locks"), "{}", text(&output.stderr));
}

pub(crate) fn guide_moves_keys_and_a_service_from_consul_and_back() {
    let page = include_str!("../../../../docs/discover/moving-from-consul.md");
    let scripts = page.split("```").skip(1).step_by(2).filter_map(|block| block.strip_prefix("sh\n"));
    let [import, register, go_back] = scripts.collect::<Vec<_>>().try_into().expect("three scripts");
    let (old, _program) = start_consul("moving");
    let node = Node::start("moving", json!({}));
    let directory = directory("moving-client");
    let run_script = |script: &str| {
        let mut shell = without_user_settings(shell_command());
        shell.env("CONSUL_HTTP_ADDR", &old.address);
        shell.env("RUMORMILL_URL", format!("http://{}", node.native.address));
        shell.args(["-ec", &script.replace("127.0.0.1:8510", &node.consul.address)]);
        run(shell.current_dir(&directory))
    };

    run_script("consul kv put app/color blue");
    run_script(import);
    assert_eq!(run_script("rumormill get app/color"), "blue\n");

    let service = json!({ "service": { "name": "web", "port": 80 } });
    fs::write(directory.join("web.json"), service.to_string()).expect("a file");
    run_script(register);
    assert!(run_script("rumormill service list web").contains(" 80"));

    run_script("rumormill set app/color green");
    run_script(go_back);
    assert_eq!(run_script("consul kv get app/color"), "green\n");
}

use super::{APPLY, DRIFT_LIMIT, SERVICE, SYNC, machine, start_sync, wait_for};
use crate::commands::fixture::Fixture;
use crate::commands::{client, until, until_within};
use hyper::Method;
use rumormill_node::client::{Client, ClientError};
use serde_json::{Value, json};
use std::io::{self, Write};
use std::net::TcpStream;

const RELOAD: &str = "if test -e broken; then echo s3cret; exit 1; fi";

/// A service that fails while the file `down` exists, whatever its bundle contains.
const FRAGILE_SERVICE: &str =
    "services: [{name: shop, check: {command: [test, '!', -e, down], interval_ms: 200, timeout_ms: 20000}}]";

/// The flag with which `sync` rejects a bundle that contains `two`.
const REJECT_TWO: &str = "--check 'grep -qv two {}/conf'";

fn send(client: &Client, method: Method, path: &str, body: Option<&Value>) -> Result<Value, ClientError> {
    let runtime = crate::commands::runtime();
    runtime.block_on(client.send(method, path, body))
}

#[track_caller]
fn get(client: &Client, path: &str) -> Value {
    send(client, Method::GET, path, None).expect("the request succeeds")
}

fn client_with_token(fixture: &Fixture, flags: &str) -> Client {
    let token = fixture.run(&format!("rumormill token {flags}"));
    let client = Client::new(&fixture.node.url).expect("a node's URL");
    client.with_token(token.trim()).expect("a valid token")
}

/// Sends the report of a consumer that has a good bundle, and has not tried the present one.
fn report(client: &Client, key: &str, path: &str) -> Result<Value, ClientError> {
    let report = json!({
        "service": "shop", "path": path, "keys": [{ "key": key, "version": "old" }], "state": "current",
        "has_fallback": true, "needs_ack": false,
    });
    send(client, Method::PUT, "inventory", Some(&json!({ "report": report })))
}

/// Returns the incidents of deployments that have this kind.
#[track_caller]
fn incidents(client: &Client, kind: &str) -> Vec<Value> {
    let mut incidents = get(client, "incidents")["deployments"].as_array().cloned().unwrap_or_default();
    incidents.retain(|incident| incident["kind"] == kind);
    incidents
}

fn metrics(fixture: &Fixture) -> String {
    let token = fixture.run("rumormill token --role metrics");
    let mut stream = TcpStream::connect(fixture.node.listen()).expect("the node listens");
    let request =
        format!("GET /metrics HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n\r\n", token.trim());
    stream.write_all(request.as_bytes()).expect("the request is sent");
    io::read_to_string(stream).expect("a response")
}

/// Kills one consumer, breaks the command of another, and edits the file of a third.
fn check_drift(name: &str, consumer: &str, publish: &str, file: &str) {
    let edited = machine(name);
    let stopped = edited.peer(&format!("{name}-stopped"), SERVICE);
    let failing = edited.peer(&format!("{name}-failing"), SERVICE);
    edited.run(publish);
    let mut consumers = [&edited, &stopped, &failing].map(|fixture| {
        fixture.write("template", "{{ key('shop/conf') }}\n");
        fixture.write("reload", RELOAD);
        let process = fixture.spawn(&format!("{consumer} --exec sh reload"));
        wait_for(fixture, "is_confirmed", true);
        process
    });
    assert!(!edited.run("rumormill status").contains("drift"));

    consumers[1].kill();
    failing.write("broken", "");
    edited.run(&format!("echo two > src/conf; {publish}"));
    edited.holds(file, "two\n");
    edited.write(file, "own\n");
    let expected =
        format!("bundle-{name} (modified), {name}-failing (failing), {name}-stopped (no-consumer)");
    until_within(DRIFT_LIMIT, &expected, || edited.run("rumormill status").contains(&expected).then_some(()));
    assert!(!edited.run("rumormill deploy status --json").contains("s3cret"));
    let admin = client(&edited.node.url);
    let open = incidents(&admin, "drift").remove(0);
    assert_eq!(open["title"], "shop/conf has drifted: 3 of 3 machines");
    assert_eq!(open["detail"], expected);
    assert_eq!(open["until_us"], Value::Null);
    assert!(edited.run("rumormill status").contains("(no-consumer); since 20"));
    assert!(metrics(&edited).contains("rumormill_drifted_machines 3\n"));
    assert_eq!(incidents(&client_with_token(&edited, "--role read --prefix shop/"), "drift")[0], open);
    let outsider = client_with_token(&edited, "--role read --prefix web/");
    assert!(!get(&outsider, "incidents").to_string().contains("shop/conf"));

    edited.run(&format!("rumormill deploy forget shop/conf {name}-stopped"));
    failing.run("rm broken");
    edited.run(&format!("echo three > src/conf; {publish}"));
    until("the drift to end", || (!edited.run("rumormill status").contains("drift")).then_some(()));
    let mut resolved = incidents(&admin, "drift");
    resolved.retain(|incident| incident["since_us"] == open["since_us"]);
    assert_eq!(resolved[0]["title"], "shop/conf had drifted: 3 of 3 machines");
    assert!(resolved[0]["until_us"].as_u64() > open["since_us"].as_u64());
}

#[test]
fn status_shows_each_fault_of_sync() {
    check_drift("sync", SYNC, &format!("{APPLY} --force"), "live/conf");
}

#[test]
#[ignore = "second tier"]
fn status_shows_each_fault_of_render() {
    let consumer = "exec rumormill render template file --staged shop";
    check_drift("render", consumer, "rumormill set shop/conf $(cat src/conf)", "file");
}

#[test]
fn offline_machine_stays_listed_until_it_is_forgotten() {
    let first = machine("forget-a");
    let second = first.peer("bundle-forget-b", SERVICE);
    let _second_sync = second.spawn(SYNC);
    wait_for(&second, "state", "pending");
    let _first_sync = start_sync(&first, "");
    drop(second);
    first.node.holds("bundle-forget-b", "down");
    assert!(first.run("rumormill deploy status").contains("1 of 2 machines confirmed"));
    first.run("rumormill forget bundle-forget-b");
    assert!(first.run("rumormill deploy status").contains("1 of 1 machine confirmed"));
}

#[test]
#[ignore = "second tier"]
fn halt_outlasts_the_rejecting_consumer_and_ends_with_the_next_bundle() {
    let fixture = machine("halt");
    let admin = client(&fixture.node.url);
    let mut sync = fixture.spawn(&format!("{SYNC} {REJECT_TWO}"));
    fixture.run(&format!("{APPLY} --force --revision v1"));
    wait_for(&fixture, "is_confirmed", true);
    fixture.run(&format!("echo two > src/conf; {APPLY} --force --revision v2"));
    let set_limit = |limit: Option<u32>| {
        let mut bundle = get(&admin, "keys/shop/conf")["value"].clone();
        bundle["force"] = false.into();
        bundle["max_failures"] = limit.into();
        fixture.write("bundle.json", &bundle.to_string());
        fixture.run("rumormill set shop/conf --value-json --file bundle.json");
    };
    set_limit(None);
    wait_for(&fixture, "state", "rejected");
    let evidence = || report(&admin, "shop/conf", "/waiting").expect("a valid report")["evidence"].clone();
    assert_eq!(evidence()["is_halted"], false);
    assert_eq!(evidence()["spread_position_ppm"], Value::Null);

    set_limit(Some(2));
    assert_eq!(evidence()["is_halted"], false);
    assert!([json!(0), json!(500_000)].contains(&evidence()["spread_position_ppm"]));
    assert_eq!(incidents(&admin, "halt"), [] as [Value; 0]);

    set_limit(Some(1));
    let cause = "1 machine has rejected revision v2";
    assert_eq!(evidence()["is_halted"], true);
    assert_eq!(get(&admin, "deployments/shop/conf")["halt"], json!({ "rejections": 1, "limit": 1 }));
    wait_for(&fixture, "detail", format!("the deployment is halted: {cause}"));
    assert!(fixture.run("rumormill status").contains(&format!("shop/conf is halted: {cause}; since 20")));
    assert!(metrics(&fixture).contains("rumormill_halted_deployments 1\n"));
    let open = incidents(&admin, "halt");

    sync.kill();
    until_within(DRIFT_LIMIT, "the lease of `sync` to expire", || {
        assert_eq!(evidence()["is_halted"], true);
        fixture.run("rumormill deploy status").contains("no-consumer").then_some(())
    });
    assert_eq!(evidence()["is_halted"], true);
    assert_eq!(incidents(&admin, "halt"), open);

    fixture.run(&format!("echo three > src/conf; {APPLY} --force --revision v3"));
    assert_eq!(evidence()["is_halted"], false);
    wait_for(&fixture, "state", "no-consumer");
    let resolved = incidents(&admin, "halt").remove(0);
    assert_eq!(resolved["title"], format!("shop/conf was halted: {cause}"));
    assert!(resolved["until_us"].as_u64() > open[0]["since_us"].as_u64());
    assert!(metrics(&fixture).contains("rumormill_halted_deployments 0\n"));
}

#[test]
fn diagnosis_blames_a_bundle_only_on_machines_that_run_it_unedited() {
    let rejecting = Fixture::new("bundle-blame-a", FRAGILE_SERVICE);
    let running = rejecting.peer("bundle-blame-b", FRAGILE_SERVICE);
    let admin = client(&rejecting.node.url);
    let _syncs = [rejecting.spawn(&format!("{SYNC} {REJECT_TWO}")), running.spawn(SYNC)];
    rejecting.run(&format!("mkdir .git src; echo one > src/conf; {APPLY} --force"));
    wait_for(&rejecting, "is_confirmed", true);
    rejecting.run(&format!("echo two > src/conf; {APPLY} --force"));
    running.holds("live/conf", "two\n");
    wait_for(&running, "is_confirmed", true);
    wait_for(&rejecting, "cause", "check");
    let diagnose = || get(&admin, "history/diagnosis?service=shop");
    let wait_for_status = |part: &str| {
        until(part, || {
            let status = rejecting.run("rumormill status");
            // The harness shows this output if the wait fails.
            println!("{status}");
            status.contains(part).then_some(())
        })
    };

    rejecting.write("down", "");
    wait_for_status("shop is failing: 1 of 2 instances");
    assert_eq!(diagnose()["candidates"], json!([]));

    running.write("down", "");
    wait_for_status("shop is down: 2 of 2 instances");
    let diagnosis = diagnose();
    let detail = diagnosis["candidates"][0]["detail"].as_str().expect("a candidate");
    assert!(detail.ends_with("and 1 instance failed after the change."), "{detail}");
    assert_eq!(diagnosis["edits"], Value::Null);

    running.write("live/conf", "own\n");
    wait_for_status("bundle-blame-b (modified)");
    let diagnosis = diagnose();
    let edit = diagnosis["edits"][0].as_str().expect("an edit");
    assert!(edit.ends_with("live was edited by hand on bundle-blame-b, where shop fails."), "{edit}");
    assert_eq!(diagnosis["candidates"], json!([]));

    running.run("rm down");
    wait_for_status("shop is failing: 1 of 2 instances");
    assert_eq!(diagnose()["edits"], Value::Null);
}

#[test]
fn scoped_token_neither_replaces_nor_crowds_out_the_reports_of_another_scope() {
    let fixture = machine("slots");
    let admin = client(&fixture.node.url);
    let shop = client_with_token(&fixture, "--role read --prefix shop/ --staged shop");
    let web = client_with_token(&fixture, "--role read --prefix web/ --staged shop");
    let count = |key: &str| get(&admin, &format!("deployments/{key}"))["machines"].as_array().map(Vec::len);
    for _ in 0..2 {
        report(&shop, "shop/conf", "/etc/0").expect("a valid report");
        report(&web, "web/conf", "/etc/0").expect("a valid report");
    }
    assert_eq!(count("shop/conf"), Some(1));
    assert_eq!(count("web/conf"), Some(1));

    for number in 1..32 {
        report(&web, "web/conf", &format!("/etc/{number}")).expect("the scope has room");
    }
    let refusal = report(&web, "web/conf", "/etc/32").expect_err("the scope is full").to_string();
    assert!(refusal.contains("32 reports for the scope of one token"), "{refusal}");
    report(&web, "web/conf", "/etc/31").expect("an update needs no room");
    report(&shop, "shop/conf", "/etc/32").expect("another scope has room");
}

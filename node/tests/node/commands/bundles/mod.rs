/// `deploy diff` and `apply`, also with tokens, backups and the history.
mod commands;
/// The files that `sync` writes, and those that it refuses to write.
mod files;
/// Drift of `sync` and `render --staged`.
mod inventory;
/// Random kills of `sync`.
mod kills;
/// Trials with services that hold their directory, share it or read keys.
mod trials;
/// The limit on failures, and the warnings of a deployment that seems to succeed.
mod safeguards;
/// The store of `sync`, its layouts and `--once`.
mod store;
/// The files that `apply` packs, and those that it refuses.
mod packing;
/// The refusals of `apply`, and the options that overcome them.
mod refusals;
/// `deploy history` and `deploy rollback`.
mod revisions;
/// The limits and filters of a bundle's templates.
mod templates;
/// Bundles that are stored in chunks.
mod large;
/// Templates that read beyond a token's scope or a leaf's grant.
mod partial_data;
/// The files that a changed key rewrites, and those that releases share.
mod refreshes;

use super::fixture::{Fixture, Group};
use super::until_within;
use serde_json::Value;
use std::time::Duration;

const SERVICE: &str = "services: [{name: shop, check: {command: [test, '!', -e, live/sick], interval_ms: 200, timeout_ms: 20000}}]";

const SYNC: &str = "exec rumormill sync shop/conf live --service shop";

const APPLY: &str = "rumormill deploy apply shop/conf src --service shop --create --soak 1ms --yes";

/// The time within which the inventory must show a fault.
const DRIFT_LIMIT: Duration = Duration::from_secs(60);

/// Returns a node with the service `shop`, and a directory `src` with one file.
fn machine(name: &str) -> Fixture {
    let fixture = Fixture::new(&format!("bundle-{name}"), SERVICE);
    // The directory is the root of a repository, so that this project's ignore rules do not apply.
    fixture.run("mkdir .git src; echo one > src/conf");
    fixture
}

/// Starts `sync`, and waits until it has passed the first bundle.
#[track_caller]
fn start_sync(fixture: &Fixture, flags: &str) -> Group {
    let sync = fixture.spawn(&format!("{SYNC} {flags}"));
    deploy(fixture, "--revision first");
    sync
}

#[track_caller]
fn deploy(fixture: &Fixture, flags: &str) -> String {
    fixture.run(&format!("{APPLY} --wait 100% --timeout 1m {flags}"))
}

/// Waits until a field of the fixture's own machine has this value.
#[track_caller]
fn wait_for(fixture: &Fixture, field: &str, value: impl Into<Value>) {
    let value = value.into();
    until_within(DRIFT_LIMIT, &format!("the {field} {value}"), || {
        let list = fixture.node.request(&["deploy", "status"]);
        let machines = list["deployments"][0]["machines"].as_array()?;
        let name = fixture.node.request(&["status"])["node"].clone();
        machines.iter().any(|machine| machine["node"] == name && machine[field] == value).then_some(())
    });
}

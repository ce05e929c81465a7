/// `rollout start`, `status`, `list` and `abort`.
mod commands;
/// `render --staged` and `watch --exec --staged`.
mod consumers;
/// `rollback`, `restore`, a purge and `revoke` during a rollout.
mod emergency;
/// A node that has more running rollouts than it can list.
mod long_list;
/// Consumers of a node that overlooks the deadline, or whose watches lag behind a commit.
mod mock_node;
/// Restores despite daemons, leftover commands and changes of other keys.
mod restores;
/// The systemd units for consumers in `deploy/`.
mod units;

use super::fixture::{Fixture, Group};
use super::until;

const SERVICE: &str =
    "services: [{name: shop, check: {command: [sh, check], interval_ms: 200, timeout_ms: 20000}}]";

const CHECK: &str = "if grep -qs sick file; then echo 'out of stock'; exit 2; fi";

/// The command of both consumers. It appends each value to `runs`, and ignores deletions.
const APPLY: &str = r#"
    if [ "$RUMORMILL_EVENT" = gone ]; then echo gone >> runs; exit; fi
    if [ "$RUMORMILL_EVENT" ]; then echo "$RUMORMILL_VALUE" > file; fi
    value=$(cat file)
    test -e broken && value=invalid
    echo "$value" >> runs
    case $value in
        invalid) seq 5000; echo 'syntax error' >&2; echo 'syntax error'; exit 7;;
        hang) sleep 100;;
    esac"#;

const RENDER: &str = "rumormill render template file --staged shop";
const WATCH: &str = "rumormill watch app/ --state state --staged shop";

/// Returns a node with the service `shop`, on which `app/mode` is `old`.
fn machine(name: &str) -> Fixture {
    let fixture = Fixture::new(&format!("rollout-{name}"), SERVICE);
    fixture.write("check", CHECK);
    fixture.write("apply", APPLY);
    fixture.write("template", "{{ key('app/mode') }}\n");
    fixture.run("rumormill set app/mode old");
    fixture
}

fn spawn_consumer(fixture: &Fixture, consumer: &str) -> Group {
    fixture.spawn(&format!("exec {consumer} --exec sh apply"))
}

/// Runs `test` for each kind of consumer, after that has applied the stable value.
fn with_each_consumer(name: &str, test: fn(Fixture, Group, &str)) {
    for (kind, command) in [("render", RENDER), ("watch", WATCH)] {
        let fixture = machine(&format!("{name}-{kind}"));
        let consumer = spawn_consumer(&fixture, command);
        fixture.holds("runs", "old\n");
        test(fixture, consumer, command);
    }
}

fn start_command(arguments: &str) -> String {
    format!("rumormill rollout start app/mode --service shop {arguments}")
}

/// Waits until a rollout can start, and returns the command that starts it.
#[track_caller]
fn when_ready(fixture: &Fixture, arguments: &str) -> String {
    let dry_run = start_command("1 --dry-run >/dev/null || echo refused");
    until("the participant to be ready", || fixture.run(&dry_run).is_empty().then_some(()));
    start_command(&format!("--yes {arguments}"))
}

/// Starts a rollout that outlasts the test, and waits until the command has run with its value.
#[track_caller]
fn stage(fixture: &Fixture, value: &str) {
    fixture.run(&when_ready(fixture, &format!("{value} --soak 10m --detach")));
    fixture.wait_for_text("runs", value);
}

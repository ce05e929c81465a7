//! Runs the commands of `docs/configure/deployments.md` on three servers and an operator's machine.

use super::fleet::{wait_for_report, wait_for_response};
use crate::fixture::Group;
use crate::network::{Machine, Network};
use crate::output::Example;
use crate::text;

const GUIDE: &str = include_str!("../../../../../docs/configure/deployments.md");
const RECIPES: &str = include_str!("../../../../../docs/reference/deployment-recipes.md");

/// Hides the cluster key, so that only the tokens grant access, and isolates git from the user's settings.
const ENVIRONMENT: &str = "unset $(git rev-parse --local-env-vars)
    export XDG_CONFIG_HOME=$PWD/empty GIT_CONFIG_GLOBAL=$PWD/gitconfig GIT_CONFIG_NOSYSTEM=1
    . ../tokens";

pub(crate) fn commands_lead_from_git_to_nginx() {
    assert_eq!(GUIDE.matches("```sh").count(), 8, "each block needs a step in this test");
    let network = Network::new("deploy-guide");
    let operator = network.add_machine(9);
    let _seed = operator.start_seed();
    create_tokens(&operator);
    operator.write("gitconfig", "[user]\nname = Operator\nemail = operator@shop.example\n");
    run(&operator, &with_tokens("git init"), 0);
    Example::find(GUIDE, "In a git repository")
        .check(|script| run(&operator, &with_tokens(&script.replace("--create", "--create --soak 1s")), 0));

    let servers = [1, 2, 3].map(|number| network.add_machine(number));
    let _processes = servers.each_ref().map(start_server);
    let wait_until_all_serve = |body| {
        for server in &servers {
            wait_for_response(server, body);
            wait_for_report(&operator, server, |report| report.is_confirmed);
        }
    };
    wait_until_all_serve("one");

    Example::find(GUIDE, "On any machine").check_eventually(|script| run(&operator, script, 0));

    Example::find(GUIDE, "In a pull request").check(|script| run(&operator, &with_tokens(script), 0));
    let apply = Example::find(GUIDE, "After the merge");
    // On a busy machine, the first server can be briefly unfit as a canary.
    let run_apply = |code| {
        run(&operator, &with_tokens(&apply.script), code).replace("web02", "web01").replace("web03", "web01")
    };
    apply.assert_output(&run_apply(0));
    wait_until_all_serve("two");
    let commit = run(&operator, &with_tokens("git rev-parse --short HEAD"), 0);
    let status = run(&operator, block("On any machine"), 0);
    assert!(status.contains(commit.trim()), "{status}");

    Example::find(GUIDE, "Roll back").check(|script| run(&operator, &with_tokens(script), 0));
    wait_until_all_serve("one");

    run(&operator, &with_tokens(block("A bad change")), 0);
    Example::find(GUIDE, "A bad change").assert_output(&run_apply(1));
    wait_until_all_serve("one");
}

/// Creates the guide's tokens, for [`with_tokens`] on any machine.
pub(super) fn create_tokens(operator: &Machine) {
    run(
        operator,
        &format!("{}set | grep -E '^(SYNC|READ|DEPLOY)_TOKEN=' > ../tokens", block("With the cluster key")),
        0,
    );
}

fn start_server(server: &Machine) -> [Group; 2] {
    [start_node(server), server.spawn(&with_tokens(block("On each server")))]
}

pub(super) fn start_node(server: &Machine) -> Group {
    let Machine { name, address, .. } = server;
    server.write("node.yaml", block("node.yaml"));
    server.spawn(&format!(
        "exec rumormill run --config node.yaml --name {name} --data-dir data --listen 0.0.0.0:7700 \
         --advertise http://{address}:7700 --join http://203.0.113.9:7700"
    ))
}

/// Runs a script, asserts its exit code, and returns its stdout.
#[track_caller]
fn run(machine: &Machine, script: &str, code: i32) -> String {
    let output = machine.output(script);
    assert_eq!(output.status.code(), Some(code), "{script}\n{output:?}");
    text(&output.stdout)
}

pub(super) fn with_tokens(script: &str) -> String {
    format!("{ENVIRONMENT}\n{script}")
}

/// Returns the code block of the guide or of the recipes that starts with `comment`.
pub(super) fn block(comment: &str) -> &'static str {
    let start = format!("\n# {comment}\n");
    let found = GUIDE.split_once(&start).or(RECIPES.split_once(&start));
    let (_, rest) = found.expect("the manual has that block");
    rest.split_once("```").expect("the block ends").0
}

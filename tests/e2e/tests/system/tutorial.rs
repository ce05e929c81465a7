//! Runs the README's shell example and then `docs/start/tutorial.md` in one shell, as if a reader had pasted them.
//! Runs `docs/explore/real-nodes.md` in the same way.
//!
//! The pages become a single script, so the test adds no pause and repeats no command. It has a private network, so the
//! ports are unchanged too. Its user has no key and no opt-out from the defaults. Every command must succeed. If a `text` block follows an `sh` block of a page, the
//! last command must print that text.

use crate::examples::{read, scripts};
use crate::fixture::Group;
use crate::machines::{directory, in_namespace, run, shell};
use crate::output::output_matches;
use crate::{Running, is_nightly, until_within};
use rumormill_testkit::use_defaults_in;
use std::time::Duration;

const README: &str = include_str!("../../../../README.md");
const TUTORIAL: &str = include_str!("../../../../docs/start/tutorial.md");
const REAL_NODES: &str = include_str!("../../../../docs/explore/real-nodes.md");

/// Time limit for a script. It is well above that of the tutorial's `wait_for`, whose error is more specific.
const SCRIPT_LIMIT: Duration = Duration::from_secs(300);

/// A command whose output a page shows.
struct Query {
    command: &'static str,
    expected: &'static str,
    /// The file that receives the command's stdout and stderr.
    file: String,
}

pub(crate) fn readme_and_tutorial_print_the_documented_output() {
    in_namespace("tutorial::readme_and_tutorial_print_the_documented_output", || {
        run("ip link set lo up");
        let [_tasks, path_line, _installation, example] = scripts(README);
        check_path_line(path_line);
        let (tutorial, queries) = page_script(TUTORIAL);
        check_script(&format!("{{\n{example}}} > readme.out\n{tutorial}"), queries);
        assert_eq!(read("readme.out"), "color = blue\nblue\n");
    });
}

pub(crate) fn gossip_on_real_nodes_prints_the_documented_output() {
    in_namespace("tutorial::gossip_on_real_nodes_prints_the_documented_output", || {
        run("ip link set lo up");
        let (mut script, queries) = page_script(REAL_NODES);
        if !is_nightly() {
            // A hundred unoptimised nodes would starve the concurrent tests.
            script = script.replace("--nodes 100", "--nodes 10");
        }
        check_script(&script, queries);
        assert!(!directory().join("home/state").exists(), "an experiment has left its data behind");
    });
}

/// Checks that the line makes the demo's binary available in any directory, and that an installed binary takes precedence.
fn check_path_line(line: &str) {
    run("mkdir -p clone/target/debug installed; ln -s \"$(command -v rumormill)\" clone/target/debug");
    let find_binary = format!("PATH=$PWD/installed; cd clone; {line}cd /; command -v rumormill");
    assert!(run(&find_binary).ends_with("/clone/target/debug/rumormill\n"));
    run("ln -s \"$(command -v rumormill)\" installed");
    assert!(run(&find_binary).ends_with("/installed/rumormill\n"));
    run("rm -r clone installed");
}

fn check_script(script: &str, queries: Vec<Query>) {
    assert!(!queries.is_empty(), "the page shows no output");
    let mut command = shell(&format!("exec < /dev/null > shell.log 2>&1\n{script}"));
    use_defaults_in(&directory().join("home"), &mut command);
    let mut group = Group::spawn(&mut command).expect("a shell");
    let Group(Running(shell)) = &mut group;
    let status =
        until_within(SCRIPT_LIMIT, "the end of the page", || shell.try_wait().expect("poll the shell"));

    // The outputs are checked before the status, because they show where the script stopped.
    let log = read("shell.log");
    for Query { command, expected, file } in queries {
        let output = read(&file);
        assert!(
            output_matches(&output, expected),
            "{command}\nprinted:\n{output}\nexpected:\n{expected}\nthe other commands printed:\n{log}"
        );
    }
    assert!(status.success(), "the shell failed with {status}:\n{log}");
}

/// Returns a page as one script, and the commands whose output that script saves.
fn page_script(page: &'static str) -> (String, Vec<Query>) {
    let mut script = String::new();
    let mut queries = Vec::new();
    let mut blocks = page.split("```").skip(1).step_by(2).peekable();
    while let Some(block) = blocks.next() {
        let commands = block.strip_prefix("sh\n").expect("a block of commands").trim_end();
        let Some(output) = blocks.next_if(|next| next.starts_with("text\n")) else {
            script += &format!("{commands}\n");
            continue;
        };
        let (setup, command) = commands.rsplit_once('\n').unwrap_or(("", commands));
        let file = format!("query-{}.out", queries.len());
        // The subshell keeps the shell's own notices about killed jobs out of the file.
        script += &format!("{setup}\n({command}) > {file} 2>&1\n");
        queries.push(Query { command, expected: output.trim_start_matches("text\n"), file });
    }
    (script, queries)
}

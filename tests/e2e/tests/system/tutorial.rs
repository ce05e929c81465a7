//! Runs the README's shell example and then `docs/start/tutorial.md` in one shell, as if a reader had pasted them.
//!
//! The pages become a single script, so the test adds no pause and repeats no command. It has a private network, so the
//! ports are unchanged too. Every command must succeed. If a `text` block follows an `sh` block of the tutorial, the
//! last command must print that text.

use crate::examples::{read, scripts, spawn};
use crate::fixture::Group;
use crate::machines::{in_namespace, run};
use crate::{Running, until_within};
use std::time::Duration;

const README: &str = include_str!("../../../../README.md");
const TUTORIAL: &str = include_str!("../../../../docs/start/tutorial.md");

/// Time limit for both pages. It is well above that of the tutorial's `wait_for`, whose error is more specific.
const SCRIPT_LIMIT: Duration = Duration::from_secs(300);

/// A command whose output the tutorial shows.
struct Query {
    command: &'static str,
    expected: &'static str,
    /// The file that receives the command's stdout and stderr.
    file: String,
}

pub(crate) fn readme_and_tutorial_print_the_documented_output() {
    in_namespace("tutorial::readme_and_tutorial_print_the_documented_output", || {
        run("ip link set lo up");
        let [_tasks, _installation, example] = scripts(README);
        let (tutorial, queries) = tutorial_script();
        assert!(!queries.is_empty(), "the tutorial shows no output");

        let mut group =
            spawn(&format!("exec < /dev/null > shell.log 2>&1\n{{\n{example}}} > readme.out\n{tutorial}"));
        let Group(Running(shell)) = &mut group;
        let status = until_within(SCRIPT_LIMIT, "the end of the tutorial", || {
            shell.try_wait().expect("poll the shell")
        });

        // The outputs are checked before the status, because they show where the script stopped.
        let log = read("shell.log");
        assert_eq!(read("readme.out"), "color = blue\nblue\n", "{log}");
        for Query { command, expected, file } in queries {
            let output = read(&file);
            assert!(
                output_matches(&output, expected),
                "{command}\nprinted:\n{output}\nexpected:\n{expected}\nthe other commands printed:\n{log}"
            );
        }
        assert!(status.success(), "the shell failed with {status}:\n{log}");
    });
}

/// Returns the tutorial as one script, and the commands whose output that script saves.
fn tutorial_script() -> (String, Vec<Query>) {
    let mut script = String::new();
    let mut queries = Vec::new();
    let mut blocks = TUTORIAL.split("```").skip(1).step_by(2).peekable();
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

/// Returns `true` if the outputs have matching lines. The widths of columns are ignored.
fn output_matches(output: &str, expected: &str) -> bool {
    if output.lines().count() != expected.lines().count() {
        return false;
    }
    let squeeze = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    output
        .lines()
        .zip(expected.lines())
        .all(|(line, pattern)| line_matches(&squeeze(line), &squeeze(pattern)))
}

/// Returns `true` if `line` equals `pattern`, in which `…` matches any text.
fn line_matches(line: &str, pattern: &str) -> bool {
    let Some((literal, remaining_pattern)) = pattern.split_once('…') else {
        return line == pattern;
    };
    let Some(rest) = line.strip_prefix(literal) else {
        return false;
    };
    (0..=rest.len()).filter_map(|start| rest.get(start..)).any(|tail| line_matches(tail, remaining_pattern))
}

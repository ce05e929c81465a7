//! Runs `docs/start/tutorial.md` in one shell, from the text of the page. Only the ports are replaced.
//!
//! Every command of an `sh` block must succeed. If a `text` block follows, the last command is repeated until it
//! prints that text.

use crate::fixture::Group;
use crate::{LIMIT, Running, data_directory, free_ports, shell_command, until};
use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Instant;

const PAGE: &str = include_str!("../../../../docs/start/tutorial.md");

pub(crate) fn commands_print_the_documented_output() {
    let address: SocketAddr = free_ports(4).parse().expect("a socket address");
    let page = replace_ports(PAGE, address.port());
    let mut shell = Shell::start(address);
    let mut blocks = page.split("```").skip(1).step_by(2).peekable();
    assert!(blocks.peek().is_some(), "the tutorial has no code blocks");
    while let Some(block) = blocks.next() {
        let script = block.strip_prefix("sh\n").expect("a block of commands").trim_end();
        let Some(output) = blocks.next_if(|next| next.starts_with("text\n")) else {
            shell.run(script);
            continue;
        };
        let (setup, query) = script.rsplit_once('\n').unwrap_or(("true", script));
        shell.run(setup);
        shell.wait_for_output(query, output.trim_start_matches("text\n"));
    }
}

/// Replaces the ports 7700 to 7703 with consecutive ports from `first`.
fn replace_ports(page: &str, first: u16) -> String {
    let mut replaced = String::new();
    for piece in page.split_inclusive(|character: char| !character.is_ascii_digit()) {
        let digits = piece.trim_end_matches(|character: char| !character.is_ascii_digit());
        match digits.parse::<u16>() {
            Ok(port @ 7700..=7703) => {
                let free = first + (port - 7700);
                replaced.push_str(&piece.replace(digits, &free.to_string()));
            }
            _ => replaced.push_str(piece),
        }
    }
    replaced
}

/// A shell that keeps its variables and background jobs between scripts, and exits if a command fails.
struct Shell {
    group: Group,
    directory: PathBuf,
}

impl Shell {
    /// Starts a shell in an empty directory. Commands without `--url` connect to `default_node`.
    fn start(default_node: SocketAddr) -> Self {
        let directory = data_directory("tutorial");
        fs::create_dir_all(&directory).expect("create the directory");
        let child = shell_command()
            .arg("-e")
            .current_dir(&directory)
            .env("RUMORMILL_URL", format!("http://{default_node}"))
            .stdin(Stdio::piped())
            .process_group(0)
            .spawn()
            .expect("start the shell");
        Self { group: Group(Running(child)), directory }
    }

    /// Runs a script, and returns its stdout and stderr.
    fn run(&mut self, script: &str) -> String {
        let Group(Running(child)) = &mut self.group;
        let input = child.stdin.as_mut().expect("stdin is piped");
        writeln!(input, "{{ {script}\n}} < /dev/null > running 2>&1; mv running finished")
            .expect("send the script");
        let finished = self.directory.join("finished");
        let output = until(script, || {
            if let Some(status) = child.try_wait().expect("poll the shell") {
                let output = fs::read_to_string(self.directory.join("running")).unwrap_or_default();
                panic!("{script}\nfailed with {status}:\n{output}");
            }
            fs::read_to_string(&finished).ok()
        });
        fs::remove_file(finished).expect("remove the output");
        output
    }

    fn wait_for_output(&mut self, query: &str, expected: &str) {
        let deadline = Instant::now() + LIMIT;
        loop {
            let output = self.run(&format!("{query} || echo failed"));
            if output_matches(&output, expected) {
                return;
            }
            assert!(Instant::now() < deadline, "{query}\nprinted:\n{output}\nexpected:\n{expected}");
        }
    }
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

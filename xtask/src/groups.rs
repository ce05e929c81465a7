//! Runs the test groups: native, WebAssembly, browser and hundred-node tests. A failed group does not prevent
//! the others from running.

use crate::{
    args::Group,
    demo, process,
    progress::duration,
    project::Project,
    tools::{self, Need, Tools, targets},
};
use anyhow::{Result, bail};
use std::{path::Path, process::Command, thread, time::Instant};

/// Number of concurrent browser tests. Two saturate two cores, and more would make tests time out.
const BROWSERS_AT_ONCE: &str = "2";

/// The numbers of passed and failed tests, as reported by the test binaries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    passed: u64,
    failed: u64,
}

/// The results of the groups that have run.
struct Results<'a> {
    tally: &'a mut Tally,
    /// Each failed group, with the relevant lines of its output.
    failed: Vec<(&'static str, Vec<String>)>,
}

/// Runs the groups and prints the totals last. Fails if a test failed or a group could not run.
pub(crate) fn run(project: &Project, groups: &[Group]) -> Result<()> {
    if groups.contains(&Group::Native) {
        tools::ensure(project, &[Need::Recipes])?;
    }
    let mut needs = Vec::new();
    if groups.contains(&Group::Wasm) {
        needs.push(Need::WasmTests);
    }
    if groups.contains(&Group::Browser) {
        needs.extend([Need::Bundle, Need::Browser]);
    }
    let started = Instant::now();
    let mut tally = Tally::default();
    let result = thread::scope(|scope| {
        let tools = scope.spawn(|| match groups.contains(&Group::Browser) {
            true => demo::build_page(project, &needs),
            false => tools::ensure(project, &needs),
        });
        run_beside(project, groups, &mut tally, || tools::joined(tools))
    });
    eprintln!("\nTotal time: {}.", duration(started.elapsed()));
    tally.close(result)
}

/// Runs the groups while the tools and the dashboard are still being built, and adds the counts to `tally`.
/// `tools` blocks until they are ready. It is called after the groups that do not need them.
pub(crate) fn run_beside(
    project: &Project,
    groups: &[Group],
    tally: &mut Tally,
    tools: impl FnOnce() -> Result<Tools>,
) -> Result<()> {
    let mut results = Results { tally, failed: Vec::new() };
    if groups.contains(&Group::Native) {
        results.run("native", &mut test(project))?;
    }
    if groups.contains(&Group::Hundred) {
        results.run("hundred", &mut hundred(project))?;
    }
    match tools() {
        Ok(tools) => {
            if groups.contains(&Group::Wasm) {
                for mut command in wasm(project, &tools) {
                    results.run("wasm", &mut command)?;
                }
            }
            if groups.contains(&Group::Browser) {
                results.run("browser", &mut browser(project, &tools)?)?;
            }
        }
        Err(error) => results.failed.push(("tools and dashboard", vec![format!("{error:#}")])),
    }
    results.end()
}

impl Results<'_> {
    /// Runs a test command and shows its output.
    fn run(&mut self, group: &'static str, command: &mut Command) -> Result<()> {
        eprintln!("\n== {group} tests");
        let watched = process::watched(command, |line| self.tally.add(line))?;
        if !watched.succeeded {
            self.failed.push((group, watched.why));
        }
        Ok(())
    }

    /// Prints the failures again, because they are hard to find in a long log.
    fn end(self) -> Result<()> {
        for (group, lines) in &self.failed {
            eprintln!("\n== failures in {group}\n{}", lines.join("\n"));
        }
        if !self.failed.is_empty() {
            let groups: Vec<&str> = self.failed.iter().map(|(group, _)| *group).collect();
            bail!("tests failed in: {}", groups.join(", "));
        }
        Ok(())
    }
}

/// Returns the command that runs all tests except the browser tests, which set `test = false`. It always
/// selects the whole workspace: the selection determines the features of shared dependencies, and another one
/// would recompile them.
fn test(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--locked", "--no-fail-fast", "--workspace"]);
    command
}

/// Returns the command for the hundred-node tests, which use the release profile like the shipped binary.
fn hundred(project: &Project) -> Command {
    let mut command = test(project);
    command.args(["--release", "--test", "hundred"]);
    command
}

/// Returns the commands for the WebAssembly tests. All tests of the engine run, because wasm32 has a 32-bit
/// `usize` and less memory. For the simulator it is enough to check that it behaves as it does natively,
/// where its other tests run.
fn wasm(project: &Project, tools: &Tools) -> [Command; 2] {
    let script = project.root().join("xtask").join("wasi.py");
    [&["--lib", "--test", "core"][..], &["--test", "sim", "determinism"][..]].map(|tests| {
        let mut command = project.cargo();
        command.args(["test", "--locked", "--no-fail-fast", "--target", targets::TESTS]);
        command.args(["--package", "rumormill-core", "--package", "rumormill-sim"]).args(tests);
        command.env("CARGO_TARGET_WASM32_WASIP1_RUNNER", format!("python3 {}", script.display()));
        if let Some(wasmtime) = &tools.wasmtime {
            command.env("PYTHONPATH", wasmtime);
        }
        tools.offer(&mut command);
        command
    })
}

/// Builds the node binary and returns the command for the browser tests.
fn browser(project: &Project, tools: &Tools) -> Result<Command> {
    process::open(test(project).args(["--no-run", "--test", "node", "--test", "e2e"]))?;
    let mut command = test(project);
    command.args(["--test", "e2e"]).env("RUST_TEST_THREADS", BROWSERS_AT_ONCE);
    set_browser_environment(project, tools, &mut command);
    tools.offer(&mut command);
    Ok(command)
}

/// Passes the locations of the binary, the bundle and the tools to the browser tests.
pub(crate) fn set_browser_environment(project: &Project, tools: &Tools, command: &mut Command) {
    let mut set = |name: &str, path: &Path| {
        command.env(name, path);
    };
    set("E2E_BIN", &demo::node_program(project));
    set("E2E_DIST", &project.dist());
    set("E2E_SCREENSHOTS", &project.target().join("screenshots"));
    if let Some(axe) = &tools.axe {
        set("E2E_AXE", axe);
    }
    if let Some(browser) = &tools.browser {
        set("E2E_DRIVER", &browser.driver);
        if let Some(program) = &browser.program {
            set("E2E_BROWSER", program);
        }
    }
}

impl Tally {
    /// Prints the counts as the last line of output, whether or not the run succeeded.
    pub(crate) fn close(self, result: Result<()>) -> Result<()> {
        let counts = format!("{} passed, {} failed", self.passed, self.failed);
        match result {
            Ok(()) => eprintln!("{counts}"),
            Err(error) => bail!("{error:#}\n{counts}"),
        }
        Ok(())
    }

    /// Adds the counts from a line such as `test result: ok. 3 passed; 0 failed; ...`. Ignores other lines.
    fn add(&mut self, line: &str) {
        let Some((_, counts)) = line.split_once("test result: ") else {
            return;
        };
        for part in counts.split([';', '.']) {
            let mut words = part.split_whitespace();
            let (Some(count), Some(what)) = (words.next(), words.next()) else {
                continue;
            };
            let Ok(count) = count.parse::<u64>() else {
                continue;
            };
            match what {
                "passed" => self.passed += count,
                "failed" => self.failed += count,
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_result_lines_are_counted() {
        let mut tally = Tally::default();
        tally.add(
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 2 filtered out; finished in 0.01s",
        );
        tally.add("test result: FAILED. 2 passed; 4 failed; 0 ignored; 0 measured; 0 filtered out");
        tally.add("7 passed; 7 failed");
        assert_eq!(tally, Tally { passed: 5, failed: 4 });
    }
}

//! The tests, in groups: on this machine, as WebAssembly, in a browser, and a hundred nodes. A group that fails does not keep
//! the next from running.

use crate::{
    args::Group,
    board::duration,
    demo, process,
    project::Project,
    tools::{self, Need, Tools, targets},
};
use anyhow::{Result, bail};
use std::{path::Path, process::Command, thread, time::Instant};

/// Two browsers at once keep two cores busy; more only make each test slower than its limits.
const BROWSERS_AT_ONCE: &str = "2";

/// How many tests passed and failed, as the test programs themselves say.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    passed: u64,
    failed: u64,
}

/// What has come of the groups so far.
struct Results<'a> {
    tally: &'a mut Tally,
    /// Each group that failed, with the lines that say why.
    failed: Vec<(&'static str, Vec<String>)>,
}

/// Runs the groups and prints the totals last. Fails when any test failed or any group could not run.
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
    eprintln!("\nAll of it took {}.", duration(started.elapsed()));
    tally.close(result)
}

/// Runs the groups while tools and page are still being made: `tools` waits for them, and is called when no group is left
/// that can do without. The counts are added to `tally`.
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
        Err(error) => results.failed.push(("tools and page", vec![format!("{error:#}")])),
    }
    results.end()
}

impl Results<'_> {
    /// Runs a command with tests in full view.
    fn run(&mut self, group: &'static str, command: &mut Command) -> Result<()> {
        eprintln!("\n== {group} tests");
        let watched = process::watched(command, |line| self.tally.add(line))?;
        if !watched.succeeded {
            self.failed.push((group, watched.why));
        }
        Ok(())
    }

    /// Prints again why something failed: in a long log nobody finds it where it happened.
    fn end(self) -> Result<()> {
        for (group, lines) in &self.failed {
            eprintln!("\n== what failed in {group}, again\n{}", lines.join("\n"));
        }
        if !self.failed.is_empty() {
            let groups: Vec<&str> = self.failed.iter().map(|(group, _)| *group).collect();
            bail!("tests failed in: {}", groups.join(", "));
        }
        Ok(())
    }
}

/// All tests but those in a browser, which their manifest leaves out. Always the whole workspace, because which packages
/// are named decides the features of what they share: so everything is compiled once for all that runs on this machine.
fn test(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--locked", "--no-fail-fast", "--workspace"]);
    command
}

/// Optimised, as the program is that people run.
fn hundred(project: &Project) -> Command {
    let mut command = test(project);
    command.args(["--release", "--test", "hundred"]);
    command
}

/// What the browser runs must be right there as well: the engine with all of its tests, because there it has smaller
/// numbers and less memory; the simulator only has to do the very same there as here, where its other tests run.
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

/// Builds the program first, as cargo does for the node's own tests.
fn browser(project: &Project, tools: &Tools) -> Result<Command> {
    process::open(test(project).args(["--no-run", "--test", "node", "--test", "e2e"]))?;
    let mut command = test(project);
    command.args(["--test", "e2e"]).env("RUST_TEST_THREADS", BROWSERS_AT_ONCE);
    tell_browser(project, tools, &mut command);
    tools.offer(&mut command);
    Ok(command)
}

/// Tells a program that steers a browser where everything lies.
pub(crate) fn tell_browser(project: &Project, tools: &Tools, command: &mut Command) {
    let mut tell = |name: &str, path: &Path| {
        command.env(name, path);
    };
    tell("E2E_BIN", &demo::node_program(project));
    tell("E2E_DIST", &project.dist());
    tell("E2E_SCREENSHOTS", &project.target().join("screenshots"));
    if let Some(axe) = &tools.axe {
        tell("E2E_AXE", axe);
    }
    if let Some(browser) = &tools.browser {
        tell("E2E_DRIVER", &browser.driver);
        if let Some(program) = &browser.program {
            tell("E2E_BROWSER", program);
        }
    }
}

impl Tally {
    /// Makes the counts the last line that is printed, whatever came of the run.
    pub(crate) fn close(self, result: Result<()>) -> Result<()> {
        let counts = format!("{} passed, {} failed", self.passed, self.failed);
        match result {
            Ok(()) => eprintln!("{counts}"),
            Err(error) => bail!("{error:#}\n{counts}"),
        }
        Ok(())
    }

    /// Counts `test result: ok. 3 passed; 0 failed; ...`; any other line counts nothing.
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
    fn result_lines_are_counted_and_others_are_not() {
        let mut tally = Tally::default();
        tally.add(
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 2 filtered out; finished in 0.01s",
        );
        tally.add("test result: FAILED. 2 passed; 4 failed; 0 ignored; 0 measured; 0 filtered out");
        tally.add("7 passed; 7 failed");
        assert_eq!(tally, Tally { passed: 5, failed: 4 });
    }
}

//! Runs the test groups. A failed group does not prevent the others from running.
//!
//! Most node tests spend their time waiting for timers, which leaves the CPU idle. The groups whose tests
//! depend on timing run in sequence at normal priority. Low-priority threads use the idle time to build the
//! dashboard and to run the other checks.

use crate::{
    args::Group,
    bundle,
    checks::Checks,
    demo, process,
    project::Project,
    test_times::Stopwatch,
    tools::{self, Need, Tools, targets},
};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::{
    env,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::Instant,
};

/// The arguments that select the test programs of `e2e`.
pub(crate) const E2E_TARGETS: [&str; 5] =
    ["--test=e2e", "--test=system", "--test=consul", "--test=smoke", "--test=screenshots"];

/// Number of concurrent tests on the host. It can exceed the number of cores, because most tests wait
/// for timers.
const NATIVE_THREADS: usize = 8;

/// Number of concurrent browser tests. Two browsers saturate a two-core machine, and more would make tests
/// time out.
const BROWSER_THREADS: usize = 2;

/// The arguments that select the tests of [`Group::Wasm`].
const WASM_TRACES: [&str; 5] = ["--package=rumormill-sim", "--lib", "--test", "sim", "determinism"];

/// The arguments that select the tests of [`Group::WasmCore`]. They can fail on wasm32 alone, which has a 32-bit
/// `usize` and less memory.
const WASM_CORE: [&str; 5] =
    ["--package=rumormill-core", "--package=rumormill-sim", "--lib", "--test", "core"];

/// The default seeds of [`Group::Swarm`].
const SWARM_SEEDS: &str = "0..5000";

/// Runs the groups and prints the totals last. Fails if a test failed or a group could not run.
pub(crate) fn run(project: &Project, groups: &[Group]) -> Result<()> {
    let checks = Checks::default();
    run_with(project, groups, &checks, || ());
    checks.finish()
}

/// Runs the groups, and `background` at low priority once the tests have been built.
pub(crate) fn run_with(
    project: &Project,
    groups: &[Group],
    checks: &Checks,
    background: impl FnOnce() + Send,
) {
    let has = |group| groups.contains(&group);
    let needs = [
        (Group::System, Need::System),
        (Group::Clients, Need::Clients),
        (Group::Wasm, Need::WasmTests),
        (Group::WasmCore, Need::WasmTests),
        (Group::Browser, Need::Bundle),
        (Group::Browser, Need::Browser),
    ];
    let needs: Vec<Need> = needs.into_iter().filter(|(group, _)| has(*group)).map(|(_, need)| need).collect();
    let tools = std::sync::OnceLock::new();
    let prepare = || match has(Group::Browser) {
        true => bundle::build(project, &needs),
        false => tools::ensure(project, &needs),
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            process::lower_priority(5);
            tools.get_or_init(|| checks.run("tools and dashboard", prepare));
        });
        // Cargo runs one build at a time in a target directory. A background build must therefore wait until
        // the native tests have started, or it would delay them.
        let (hold, released) = mpsc::channel::<()>();
        let tools = &tools;
        scope.spawn(move || {
            let _ = released.recv();
            process::lower_priority(19);
            background();
            if has(Group::Swarm) {
                checks
                    .run("swarm tests", || run_tests(checks, swarm_command(project), NATIVE_THREADS, || ()));
            }
            let Some(tools) = tools.wait() else { return };
            if has(Group::Wasm) {
                checks.run("wasm traces", || {
                    run_tests(checks, wasm_command(project, tools, &WASM_TRACES), 1, || ())
                });
            }
            if has(Group::WasmCore) {
                checks.run("wasm core tests", || {
                    run_tests(checks, wasm_command(project, tools, &WASM_CORE), 1, || ())
                });
            }
        });

        let mut hold = Some(hold);
        let e2e = (has(Group::System) || has(Group::Clients) || has(Group::Browser))
            .then(|| checks.run("test build", || build(project, groups)))
            .flatten();
        if has(Group::Native) {
            checks.run("native tests", || {
                run_tests(checks, test_command(project), NATIVE_THREADS, || hold = None)
            });
        }
        if has(Group::Hundred) {
            checks.run("hundred tests", || run_tests(checks, hundred_command(project), 1, || ()));
        }
        drop(hold);
        if let (Some(e2e), Some(tools)) = (e2e, tools.wait()) {
            if has(Group::System) {
                checks.run("system tests", || {
                    run_tests(checks, e2e_command(project, tools, &e2e.system), NATIVE_THREADS, || ())
                });
            }
            if has(Group::Clients) {
                let mut command = e2e_command(project, tools, &e2e.consul);
                command.arg("libraries::");
                checks.run("client tests", || run_tests(checks, command, NATIVE_THREADS, || ()));
            }
            if has(Group::Browser) {
                checks.run("browser tests", || {
                    run_tests(checks, e2e_command(project, tools, &e2e.browser), BROWSER_THREADS, || ())
                });
            }
        }
    });
    checks.run("test times", || checks.save_test_times(&project.target().join("test-times.txt")));
}

/// Returns the command that runs one of the [`Programs`].
pub(crate) fn e2e_command(project: &Project, tools: &Tools, program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(project.root().join("tests").join("e2e"));
    set_browser_environment(project, tools, &mut command);
    command.envs(&tools.clients);
    command.env("E2E_DEBIAN_PACKAGES", tools::debian_packages(project));
    tools.add_to_path(&mut command);
    command
}

/// Runs a test command and shows its output. Calls `on_output` for each line that the tests print.
pub(crate) fn run_tests(
    checks: &Checks,
    mut command: Command,
    threads: usize,
    mut on_output: impl FnMut(),
) -> Result<()> {
    command.env("RUST_TEST_THREADS", threads.to_string());
    let mut stopwatch = Stopwatch::new(threads);
    let outcome = process::run_and_read_output(&mut command, |line| {
        on_output();
        checks.count_tests(line);
        checks.add_test_times(stopwatch.handle_line(line, Instant::now()));
    })?;
    if !outcome.succeeded {
        bail!("{}", outcome.error_lines.join("\n"));
    }
    Ok(())
}

/// The test programs of the `e2e` package. They are started directly, because cargo would wait for the build
/// lock.
pub(crate) struct Programs {
    pub(crate) consul: PathBuf,
    pub(crate) smoke: PathBuf,
    pub(crate) screenshots: PathBuf,
    pub(crate) system: PathBuf,
    browser: PathBuf,
}

/// Builds the binary and the tests of `groups`.
pub(crate) fn build(project: &Project, groups: &[Group]) -> Result<Programs> {
    if groups.contains(&Group::Native) {
        process::run(test_command(project).arg("--no-run"))?;
    }
    let mut command = test_command(project);
    // Selecting a small integration test of the node makes cargo build the `rumormill` binary.
    command.args(["--no-run", "--test", "hundred"]).args(E2E_TARGETS);
    let output = command.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "failed to build the end-to-end tests");
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let messages = messages.collect::<Result<Vec<_>, _>>()?;
    let program = |name: &str| {
        let mut built = messages.iter().filter(|message| message["target"]["name"] == name);
        let path = built.find_map(|message| message["executable"].as_str());
        path.map(PathBuf::from).with_context(|| format!("cargo did not build the test program {name}"))
    };
    Ok(Programs {
        consul: program("consul")?,
        smoke: program("smoke")?,
        screenshots: program("screenshots")?,
        system: program("system")?,
        browser: program("e2e")?,
    })
}

/// Returns the command that runs the tests of all packages, except the integration tests of `e2e`.
///
/// The command always selects the whole workspace. The selected packages determine the features of shared
/// dependencies, so a different selection would recompile those dependencies.
fn test_command(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--locked", "--no-fail-fast", "--workspace"]);
    command
}

/// Returns the command for the hundred-node tests, which use the release profile like an installed binary.
fn hundred_command(project: &Project) -> Command {
    let mut command = test_command(project);
    command.args(["--release", "--test", "hundred"]);
    command
}

fn swarm_command(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args([
        "test",
        "--locked",
        "--profile=swarm",
        "--package=rumormill-sim",
        "--lib",
        "product::tests::swarm",
    ]);
    if env::var_os("PRODUCT_SEEDS").is_none() {
        command.env("PRODUCT_SEEDS", SWARM_SEEDS);
    }
    command
}

/// Returns the command that runs the selected `tests` under WASI.
fn wasm_command(project: &Project, tools: &Tools, tests: &[&str]) -> Command {
    let script = project.root().join("xtask").join("wasi.py");
    let mut command = project.cargo();
    command.args(["test", "--locked", "--no-fail-fast", "--target", targets::TESTS]);
    command.args(tests);
    command.env("CARGO_TARGET_WASM32_WASIP1_RUNNER", format!("python3 {}", script.display()));
    if let Some(wasmtime) = &tools.wasmtime {
        command.env("PYTHONPATH", wasmtime);
    }
    tools.add_to_path(&mut command);
    command
}

/// Passes the locations of the binary, the bundle and the tools to the end-to-end tests.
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

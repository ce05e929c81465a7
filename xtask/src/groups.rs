//! Runs the test groups. A failed group does not prevent the others from running.
//!
//! Most node tests spend their time waiting for timers, which leaves the CPU idle. The groups whose tests
//! depend on timing run in sequence at normal priority. Low-priority threads use the idle time to build the
//! dashboard and to run the other checks.

use crate::{
    args::Group,
    bundle::Build,
    bundle_size,
    checks::Checks,
    e2e_program, process,
    programs::{self, TestProgram},
    project::{self, Project},
    test_times::Stopwatch,
    tested_dashboard::TestedDashboard,
    tools::{self, Need, Tools, targets},
};
use anyhow::{Result, bail, ensure};
use std::{
    env,
    process::Command,
    sync::{OnceLock, mpsc},
    thread,
    time::Instant,
};

/// Number of concurrent system and client tests. It can exceed the number of cores, because most of them wait for timers.
const SYSTEM_THREADS: usize = 8;

/// Number of concurrent tests of the second tier. Many of them keep a core busy.
const SECOND_TIER_THREADS: usize = 4;

/// Number of concurrent browser tests. Two browsers saturate a two-core machine, and more would make tests
/// time out.
const BROWSER_THREADS: usize = 2;

/// The packages of [`Group::Simulations`]. Their tests do not depend on timing, so they can run at a low priority.
const SIMULATED_PACKAGES: [&str; 4] =
    ["rumormill-core", "rumormill-disk", "rumormill-rollout", "rumormill-sim"];

/// The arguments that select the test programs of [`Group::Wasm`]. They run too briefly to gain from optimisation.
const WASM_PROGRAMS: [&str; 5] = ["--profile=dev", "--package=rumormill-sim", "--lib", "--test", "sim"];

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
        (Group::Browser, Need::Browser),
    ];
    let needs: Vec<Need> = needs.into_iter().filter(|(group, _)| has(*group)).map(|(_, need)| need).collect();
    let tools = OnceLock::new();
    let e2e = OnceLock::new();
    let needs_e2e = has(Group::System) || has(Group::Clients) || has(Group::Browser);
    let dashboard = OnceLock::new();
    let prepare = || {
        if !has(Group::Browser) {
            return tools::ensure(project, &needs);
        }
        let (tools, prepared) = TestedDashboard::prepare(project, &needs)?;
        dashboard.get_or_init(|| prepared);
        Ok(tools)
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            process::lower_priority(5);
            tools.get_or_init(|| checks.run("tools and dashboard", prepare));
        });

        let mut simulations = Vec::new();
        let mut heavy = Vec::new();
        let mut has_binary = false;
        if has(Group::Native) || has(Group::Heavy) || has(Group::Simulations) {
            if let Some(built) = checks.run("test build", || programs::build_default(project)) {
                (simulations, heavy) = built.into_iter().partition(is_simulated);
                has_binary = true;
            }
        } else if needs_e2e {
            has_binary = checks.run("binary", || programs::build_binary(project)).is_some();
        }
        if has(Group::Simulations) {
            scope.spawn(move || {
                process::lower_priority(19);
                checks.run("simulations", || run_remaining_tests(checks, &simulations));
            });
        }

        // Cargo runs one build at a time. A background build must therefore wait until the native tests have started, or
        // it would delay them.
        let (hold, released) = mpsc::channel::<()>();
        let tools = &tools;
        let e2e = &e2e;
        scope.spawn(move || {
            let _ = released.recv();
            process::lower_priority(5);
            if needs_e2e {
                e2e.get_or_init(|| checks.run("end-to-end build", || programs::build_e2e(project)));
            }
            process::lower_priority(19);
            if has(Group::Others)
                && let Some(programs) = checks.run("other build", || programs::build_others(project))
            {
                checks.run("other tests", || run_remaining_tests(checks, &programs));
            }
            background();
            if has(Group::Swarm) {
                checks.run("swarm tests", || {
                    run_tests(checks, swarm_command(project), SECOND_TIER_THREADS, |_| ())
                });
            }
            let Some(tools) = tools.wait() else { return };
            if has(Group::Wasm) {
                // The other tests of determinism compare two runs on one target, which the native tests do too.
                let filter = if project::is_nightly() { "determinism" } else { "trace_hashes_are_the_same" };
                let mut command = wasm_command(project, tools, &WASM_PROGRAMS);
                command.arg(filter);
                checks.run("wasm traces", || run_each(checks, [command], 1));
            }
            if has(Group::WasmCore) {
                checks.run("wasm core tests", || {
                    run_tests(checks, wasm_command(project, tools, &WASM_CORE), 1, |_| ())
                });
            }
        });

        let mut hold = Some(hold);
        if has(Group::Native) {
            checks.run("cargo test", || {
                run_tests(checks, programs::plain_command(project), configured_threads(), |_| hold = None)
            });
        }
        if has(Group::Hundred) {
            checks.run("hundred tests", || run_tests(checks, hundred_command(project), 1, |_| ()));
        }
        drop(hold);
        if has(Group::Heavy) {
            checks.run("heavy tests", || run_remaining_tests(checks, &heavy));
        }
        if needs_e2e
            && has_binary
            && let Some(e2e) = e2e.wait()
            && let Some(tools) = tools.wait()
        {
            if has(Group::System) {
                checks.run("system tests", || {
                    run_tests(
                        checks,
                        e2e_program::command(project, tools, &e2e.system),
                        SYSTEM_THREADS,
                        |_| (),
                    )
                });
            }
            if has(Group::Clients) {
                let mut command = e2e_program::command(project, tools, &e2e.consul);
                command.arg("libraries::");
                checks.run("client tests", || run_tests(checks, command, SYSTEM_THREADS, |_| ()));
            }
            if let Some(dashboard) = dashboard.get() {
                let mut command = e2e_program::command(project, tools, &e2e.browser);
                dashboard.select_for(&mut command);
                checks.run("browser tests", || run_tests(checks, command, BROWSER_THREADS, |_| ()));
                if dashboard.build == Build::Release {
                    checks.run("dashboard size", || bundle_size::check(&dashboard.directory));
                }
            }
        }
    });
    if has(Group::Native) && has(Group::Heavy) && has(Group::Simulations) {
        checks.run("no test omitted", || checks.require_second_tier());
    }
    checks.run("test times", || checks.save_test_times(&project.target().join("test-times.txt")));
}

fn is_simulated(program: &TestProgram) -> bool {
    SIMULATED_PACKAGES.contains(&program.package.name.as_str())
}

/// Returns the number of threads of a plain `cargo test`. Cargo passes the setting of `.cargo/config.toml` to this program too.
pub(crate) fn configured_threads() -> usize {
    let configured = env::var("RUST_TEST_THREADS").ok().and_then(|text| text.parse().ok());
    configured.unwrap_or_else(|| thread::available_parallelism().map_or(1, usize::from))
}

/// Runs the tests of `programs` that a plain `cargo test` omits.
fn run_remaining_tests(checks: &Checks, programs: &[TestProgram]) -> Result<()> {
    run_each(checks, programs.iter().map(TestProgram::remaining_tests), SECOND_TIER_THREADS)
}

/// Runs test commands one after another. A failed command does not prevent the others from running. Fails if the commands
/// select no test, because a filter would otherwise stop working unnoticed when its tests are renamed.
pub(crate) fn run_each(
    checks: &Checks,
    commands: impl IntoIterator<Item = Command>,
    threads: usize,
) -> Result<()> {
    let mut errors = Vec::new();
    let mut has_passed_test = false;
    for command in commands {
        eprintln!("  running {}", command.get_program().display());
        let on_line = |line: &str| has_passed_test |= line.ends_with(" ... ok");
        if let Err(error) = run_tests(checks, command, threads, on_line) {
            errors.push(format!("{error:#}"));
        }
    }
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    ensure!(has_passed_test, "no test was selected");
    Ok(())
}

/// Runs a test command and shows its output. Calls `on_line` for each line that the tests print.
pub(crate) fn run_tests(
    checks: &Checks,
    mut command: Command,
    threads: usize,
    mut on_line: impl FnMut(&str),
) -> Result<()> {
    command.env("RUST_TEST_THREADS", threads.to_string());
    let mut stopwatch = Stopwatch::new(threads);
    let outcome = process::run_and_read_output(&mut command, |line| {
        on_line(line);
        checks.count_tests(line);
        checks.add_test_times(stopwatch.handle_line(line, Instant::now()));
    })?;
    if !outcome.succeeded {
        bail!("{}", outcome.error_lines.join("\n"));
    }
    Ok(())
}

/// Returns the command for the hundred-node tests, which use the release profile like an installed binary.
fn hundred_command(project: &Project) -> Command {
    let mut command = project.cargo();
    command.args(["test", "--locked", "--release", "--test", "hundred", "--", "--include-ignored"]);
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
        "--",
        "--ignored",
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
    command.args(tests).args(["--", "--include-ignored"]);
    command.env("CARGO_TARGET_WASM32_WASIP1_RUNNER", format!("python3 {}", script.display()));
    if let Some(wasmtime) = &tools.wasmtime {
        command.env("PYTHONPATH", wasmtime);
    }
    tools.add_to_path(&mut command);
    command
}

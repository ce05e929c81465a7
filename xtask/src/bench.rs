//! Runs benchmarks, records their results in `docs/internals/benchmarks.json`, and generates the page and its charts from that file.
//!
//! `tests/chitchat` measures the libraries, a browser test the frames of the dashboard, and `testkit bench` everything else.

mod chart;
mod chitchat;
mod frames;
mod page;
mod results;

use crate::{
    process,
    project::{PACKAGE_PROFILE, Project},
    testkit,
    tools::{self, Need},
};
use anyhow::{Context, Result};
use clap::ValueEnum;
use results::{Measurement, Results, Table};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

const RESULTS: &str = "docs/internals/benchmarks.json";
const PAGE: &str = "docs/internals/benchmarks.md";

#[derive(Debug, PartialEq, Eq, clap::Args)]
pub(crate) struct Options {
    /// The sections to measure [default: all]
    #[arg(value_name = "SECTION")]
    sections: Vec<Section>,
    /// Measure this release build of `rumormill` instead of building one. `chitchat` and `frames` always use the sources.
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
    /// Test the benchmarks at a small size, with an unoptimised load generator, and record nothing
    #[arg(long)]
    quick: bool,
    /// Measure nothing, and generate the page from the recorded results
    #[arg(long, conflicts_with_all = ["sections", "binary", "quick"])]
    render: bool,
}

/// A table on the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Section {
    /// Propagation, failure detection and idle cost, compared with Serf
    Gossip,
    /// Propagation and idle cost of the library, compared with chitchat
    Chitchat,
    /// The messages and bytes of a write, and those of an idle node
    Spread,
    /// Throughput and latency, compared with NATS, etcd and Consul
    Servers,
    /// Up to 1,000 processes that start together
    Formation,
    /// Time and traffic of a deployment to 30 and to 300 sites
    Deploy,
    /// Memory and sync time of a large store
    Store,
    /// Memory before and after a restart
    Restart,
    /// The first sync over a distant link
    Sync,
    /// CPU time of a service change, while Consul's clients watch other services
    Queries,
    /// The cost of the history
    History,
    /// Peak memory during large reads
    Memory,
    /// The longest time for which a read delays gossip
    Stalls,
    /// Response times of a busy node
    Busy,
    /// Write throughput of 24 nodes while the Gossip tab samples them
    GossipTab,
    /// Script time of one frame of the stage, with 24 nodes
    Frames,
    /// CPU use of registered health checks
    Checks,
    /// The time of `sim run` for 1,000 nodes, and of `sim spread` for 10,000
    Simulator,
}

impl Section {
    fn name(self) -> String {
        self.to_possible_value().expect("no section is hidden").get_name().to_owned()
    }
}

/// Saves the files after each section, so that a failure loses no earlier result.
pub(crate) fn run(project: &Project, options: &Options) -> Result<()> {
    let mut results = load(project)?;
    if options.render {
        return save(project, &results);
    }
    let sections = if options.sections.is_empty() { Section::value_variants() } else { &options.sections };
    for &section in sections {
        eprintln!("\n== {}", section.name());
        let measurement = measure(project, section, options)?;
        println!("{}", page::format_table(&measurement.table));
        if !options.quick {
            results.insert(section.name(), measurement);
            save(project, &results)?;
        }
    }
    Ok(())
}

fn measure(project: &Project, section: Section, options: &Options) -> Result<Measurement> {
    if section == Section::Chitchat {
        return Measurement::taken_now(source_version(project), chitchat::run(project, options.quick)?);
    }
    if section == Section::Frames {
        return Measurement::taken_now(source_version(project), frames::run(project)?);
    }
    if section == Section::Deploy {
        tools::ensure(project, &[Need::System])?;
    }
    if let Some(binary) = &options.binary {
        let version = binary_version(binary)?;
        return Measurement::taken_now(version, run_testkit(project, section, binary, options.quick)?);
    }
    let mut build = project.cargo();
    build.args(["build", "--locked", "--profile", PACKAGE_PROFILE, "--package", "rumormill-node"]);
    process::run(&mut build)?;
    let binary = project.target().join(PACKAGE_PROFILE).join("rumormill");
    Measurement::taken_now(source_version(project), run_testkit(project, section, &binary, options.quick)?)
}

fn run_testkit(project: &Project, section: Section, binary: &Path, quick: bool) -> Result<Table> {
    // The benchmark of deployments generates no load itself.
    let needs_speed = !quick && section != Section::Deploy;
    let mut command =
        if needs_speed { testkit::release_build(project)? } else { testkit::debug_build(project)? };
    command.arg("bench").arg(binary).arg(section.name());
    if quick {
        command.arg("--quick");
    }
    let output = process::run_and_capture(command.stdin(Stdio::null())).with_context(|| {
        format!("the benchmark `{}` failed; its recorded result is unchanged", section.name())
    })?;
    results::parse_table(&serde_json::from_slice(&output)?)
}

fn source_version(project: &Project) -> String {
    let version = env!("CARGO_PKG_VERSION");
    match process::stdout_of(
        "git",
        &["-C", &project.root().to_string_lossy(), "rev-parse", "--short", "HEAD"],
    ) {
        Some(commit) => format!("{version} at commit {commit}"),
        None => version.to_owned(),
    }
}

fn binary_version(binary: &Path) -> Result<String> {
    let output = process::stdout_of(binary, &["--version"]).unwrap_or_default();
    let version = output.strip_prefix("rumormill ");
    let version = version.with_context(|| format!("{} is not a rumormill binary", binary.display()))?;
    Ok(version.to_owned())
}

fn load(project: &Project) -> Result<Results> {
    let text = fs::read_to_string(project.root().join(RESULTS))
        .with_context(|| format!("failed to read {RESULTS}"))?;
    results::parse(&text).with_context(|| format!("{RESULTS} is invalid"))
}

fn save(project: &Project, results: &Results) -> Result<()> {
    for (path, content) in generate_files(results)? {
        fs::write(project.root().join(path), content).with_context(|| format!("failed to write {path}"))?;
    }
    println!("wrote {PAGE}");
    Ok(())
}

/// Returns the path and the content of each file.
fn generate_files(results: &Results) -> Result<Vec<(&'static str, String)>> {
    let mut files = vec![(RESULTS, results::to_json(results)), (PAGE, page::render(results)?)];
    for chart in &chart::CHARTS {
        if let Some(measurement) = results.get(chart.section) {
            files.push((chart.path, chart.render(&measurement.table)?));
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_and_chart_match_the_recorded_results() {
        let project = Project::find().unwrap();
        for (path, expected) in generate_files(&load(&project).unwrap()).unwrap() {
            let actual = fs::read_to_string(project.root().join(path)).unwrap();
            assert!(actual == expected, "{path} is out of date; run `cargo xtask bench --render`");
        }
    }

    #[test]
    fn page_has_a_table_for_each_section() {
        let names: Vec<String> = Section::value_variants().iter().map(|section| section.name()).collect();
        assert_eq!(page::section_names().collect::<Vec<_>>(), names);
    }
}

//! Checks that the node's library works without its default features, as programs that embed a node use it.
//!
//! Cargo would build an example with the features that the dev-dependencies enable, which can hide a missing one. This
//! check therefore builds only the library, and compiles the example against it with `rustc`.

use crate::{process, project::Project};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    env::consts::EXE_SUFFIX,
    path::Path,
    process::{Command, Stdio},
};

const EXAMPLE: &str = "node/examples/shared_config.rs";

/// The crates that the example uses.
const CRATES: [&str; 3] = ["rumormill_node", "serde_json", "tokio"];

/// Builds the library, and runs the example's test.
pub(crate) fn check(project: &Project) -> Result<()> {
    let messages = build_library(project)?;
    let program = project.target().join(format!("embedded-example{EXE_SUFFIX}"));
    let mut rustc = Command::new("rustc");
    rustc.current_dir(project.root()).args(["--edition=2024", "--test", EXAMPLE, "-o"]).arg(&program);
    for name in CRATES {
        let library = find_library(&messages, name).with_context(|| format!("cargo did not build {name}"))?;
        rustc.arg("--extern").arg(format!("{name}={library}"));
        rustc.arg("-L").arg(Path::new(library).with_file_name(""));
    }
    process::run(&mut rustc)?;
    process::run(&mut Command::new(program))
}

/// Returns cargo's messages. The usual profile lets cargo reuse the dependencies whose features are unchanged.
fn build_library(project: &Project) -> Result<Vec<Value>> {
    let mut command = project.cargo();
    command.args([
        "build",
        "--quiet",
        "--locked",
        "--package",
        "rumormill-node",
        "--lib",
        "--no-default-features",
    ]);
    // The example runs little code, so optimisation costs more time than it saves.
    for package in ["rumormill-core", "rumormill-agent"] {
        command.arg(format!("--config=profile.dev.package.{package}.opt-level=0"));
    }
    let output = command.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "failed to build the library without default features");
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
    Ok(messages.collect::<Result<_, _>>()?)
}

fn find_library<'a>(messages: &'a [Value], name: &str) -> Option<&'a str> {
    let artifact = messages.iter().find(|message| message["target"]["name"] == name)?;
    let mut files = artifact["filenames"].as_array()?.iter().filter_map(Value::as_str);
    files.find(|file| file.ends_with(".rlib"))
}

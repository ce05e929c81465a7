//! Serves the dashboard with live reload for development.

use crate::{
    bundle, process,
    project::Project,
    tools::{self, Need},
};
use anyhow::Result;

/// The port of the development server.
const PORT: &str = "7780";

/// Serves the dashboard until interrupted. `node` is used only in the printed link to the Live view.
pub(crate) fn run(project: &Project, node: &str) -> Result<()> {
    let tools = tools::ensure(project, &[Need::Bundle])?;
    let page = format!("http://127.0.0.1:{PORT}");
    eprintln!("  {page} with live reload");
    eprintln!("  {page}/#/live?node={node} connects to a node that allows this origin:");
    eprintln!("  start one with `cargo xtask demo --origins {page}`, or select another with `--node URL`");
    let mut command = bundle::trunk(project, &tools);
    command.args(["serve", "--offline", "--address", "127.0.0.1", "--port", PORT, "--dist"]);
    // Nodes serve `dist/`, so the development build goes to a separate directory.
    command.arg(project.tools().join("serve"));
    process::run(&mut command)
}

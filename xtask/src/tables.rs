//! Regenerates the tables of simulation results. The measurements are defined in `crates/sim/src/tables/`.

use crate::{process, project::Project};
use anyhow::Result;

/// The document that contains all tables.
const PAGE: &str = "docs/internals/simulations.md";

/// Writes the document with all tables, or prints only those in `names`.
pub(crate) fn run(project: &Project, names: &[String]) -> Result<()> {
    let file = if names.is_empty() { PAGE } else { "-" };
    let mut command = project.cargo();
    command.args(["run", "--locked", "--release", "--package", "rumormill-sim", "--example", "tables", "--"]);
    process::run(command.arg(file).args(names))
}

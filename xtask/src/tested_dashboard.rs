//! Selects the build of the dashboard that the browser tests load.

use crate::{
    bundle::{self, Build},
    page,
    project::{self, Project},
    tools::{self, Need, Tools},
};
use anyhow::Result;
use std::{path::PathBuf, process::Command};

/// A build of the dashboard's current sources.
pub(crate) struct TestedDashboard {
    pub(crate) directory: PathBuf,
    pub(crate) build: Build,
}

impl TestedDashboard {
    /// Installs the tools for `needs`, and returns the prebuilt dashboard if it is current. Otherwise builds the dashboard.
    pub(crate) fn prepare(project: &Project, needs: &[Need]) -> Result<(Tools, Self)> {
        // The nightly run shows that the release build still works, and that it is within the size limits.
        let is_nightly = project::is_nightly();
        if !is_nightly && page::check(project).is_ok() {
            eprintln!("  testing the prebuilt dashboard, which is current");
            let directory = project.target().join("dashboard-prebuilt");
            page::unpack(project, &directory)?;
            return Ok((tools::ensure(project, needs)?, Self { directory, build: Build::Release }));
        }
        let build = if is_nightly || bundle::is_up_to_date(project, Build::Release) {
            Build::Release
        } else {
            eprintln!(
                "  testing a quick build of the dashboard; `renew-page` and the nightly run check the size limits"
            );
            Build::Quick
        };
        let tools = bundle::build(project, build, needs)?;
        Ok((tools, Self { directory: build.directory(project), build }))
    }

    /// Makes a program of the `e2e` package use this build.
    pub(crate) fn select_for(&self, command: &mut Command) {
        command.env("E2E_DIST", &self.directory);
        if self.build == Build::Quick {
            command.env("E2E_QUICK_BUILD", "1");
        }
    }
}

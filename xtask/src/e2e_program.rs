//! Starts a program of the `e2e` package in the environment that its tests expect.

use crate::{
    programs,
    project::Project,
    tools::{self, Tools},
};
use std::{path::Path, process::Command};

/// Returns the command that runs one of the [`programs::E2ePrograms`].
pub(crate) fn command(project: &Project, tools: &Tools, program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(project.root().join("tests").join("e2e"));
    set_browser_environment(project, tools, &mut command);
    command.envs(&tools.clients);
    command.env("E2E_DEBIAN_PACKAGES", tools::debian_packages(project));
    tools.add_to_path(&mut command);
    command
}

/// Passes the locations of the binary, the bundle and the tools to the end-to-end tests.
fn set_browser_environment(project: &Project, tools: &Tools, command: &mut Command) {
    let mut set = |name: &str, path: &Path| {
        command.env(name, path);
    };
    set("E2E_BIN", &programs::binary_path(project));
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

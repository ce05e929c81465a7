//! Development commands, such as setup, demo, tests and verification. This crate only runs other programs;
//! the product does not depend on it at run time.

mod args;
mod dependencies;
mod bench;
mod bundle;
mod bundle_size;
mod cache;
mod changes;
mod checks;
mod cpu_time;
#[cfg(test)]
mod cycles;
mod demo;
mod dist;
mod e2e_program;
mod embedded;
mod finish;
mod imports;
mod inputs;
mod interop;
mod isolation;
mod groups;
#[cfg(test)]
mod manual;
mod page;
mod platforms;
mod process;
mod programs;
mod project;
mod released;
mod screenshots;
mod smoke;
mod soak;
mod standalone;
mod tables;
mod test_times;
mod tested_dashboard;
mod testkit;
mod tools;
mod verify;
mod verify_release;
mod web;

use args::Command;
use clap::Parser;
use project::Project;
use std::process::ExitCode;

fn main() -> ExitCode {
    match run(Command::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nerror: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> anyhow::Result<()> {
    let project = Project::find;
    match command {
        Command::BuildDemo => demo::build(&project()?),
        Command::FinishPage => finish::run(),
        Command::PackCache { archive } => cache::pack(&project()?, &archive),
        Command::Setup => tools::ensure(&project()?, &tools::Need::ALL).map(drop),
        Command::Bundle => bundle::run(&project()?),
        Command::PackPage => dist::pack_page(&project()?),
        Command::Dist => dist::run(&project()?),
        Command::Notices => dist::print_notices(&project()?),
        Command::RenewPage => page::renew(&project()?),
        Command::Demo { arguments } => demo::run(&project()?, &arguments),
        Command::Test { groups } => groups::run(&project()?, &groups),
        Command::Check { since } => verify::run_for_changes(&project()?, &since),
        Command::Verify => verify::run(&project()?),
        Command::VerifyRelease => verify_release::run(&project()?),
        Command::Fix => verify::fix(&project()?),
        Command::Web { node } => web::run(&project()?, &node),
        Command::Bench(options) => bench::run(&project()?, &options),
        Command::Soak { arguments } => soak::run(&project()?, &arguments),
        Command::Interop => interop::run(&project()?),
        Command::Platforms => platforms::run(&project()?),
        Command::Smoke => smoke::run(&project()?),
        Command::Screenshots => screenshots::run(&project()?),
        Command::Released { parts } => released::run(&project()?, &parts),
        Command::Tables { names } => tables::run(&project()?, &names),
    }
}

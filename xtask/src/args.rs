//! Defines the command line.

use clap::{Parser, ValueEnum};
use std::path::PathBuf;

/// Development commands for Rumormill. Each command installs the tools that it needs.
#[derive(Debug, PartialEq, Eq, Parser)]
#[command(bin_name = "cargo xtask")]
pub(crate) enum Command {
    /// Build the binary and start 15 nodes with the dashboard. During a long build, run a cluster in the browser
    #[command(disable_help_flag = true)]
    Demo {
        /// Arguments for `rumormill demo`, for example: --nodes 3 --no-open
        #[arg(value_name = "ARGS", trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Run the tests
    Test {
        /// The test groups to run
        #[arg(value_name = "GROUP", value_enum, default_values_t = Group::USUAL)]
        groups: Vec<Group>,
    },
    /// Check formatting, and run Clippy and the quick tests for the packages that have changed
    Check {
        /// The commit with which the working tree is compared
        #[arg(value_name = "COMMIT", default_value = "HEAD")]
        since: String,
    },
    /// Check formatting, lints, docs, dependencies and the no_std build, then run the tests
    Verify,
    /// Run every check that a release must pass
    ///
    /// Runs `verify` and the remaining test groups at their nightly size, as well as `released`, `interop` and `platforms`.
    VerifyRelease,
    /// Format the code and apply Clippy's suggestions
    Fix,
    /// Serve the dashboard with live reload, and print a link that connects it to a running node
    Web {
        /// The node that the link connects to
        #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:7700")]
        node: String,
    },
    /// Run the simulations and write docs/internals/simulations.md (up to an hour)
    Tables {
        /// Print only these tables, and do not write the file
        #[arg(value_name = "NAME")]
        names: Vec<String>,
    },
    /// Run benchmarks, record their results and generate docs/internals/benchmarks.md
    ///
    /// Keep the machine idle. The section `servers` needs etcd and Consul on PATH, and `formation` starts 1,000
    /// processes.
    Bench(crate::bench::Options),
    /// Run real nodes under write load with crashes, partitions, full disks and clock skew
    Soak {
        /// Options and their defaults: --minutes N (10), --nodes N (30), --seed N (1), --power-cuts N,
        /// --writers N (100)
        #[arg(value_name = "ARGS", trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Check compatibility with the releases
    ///
    /// Opens the stored files of every release. Compares the interface lists, the binary, the Rust API and the examples with
    /// the latest. The first run builds that release and cargo-semver-checks.
    Released {
        /// The checks to run
        #[arg(value_name = "PART", value_enum, default_values_t = Part::ALL)]
        parts: Vec<Part>,
    },
    /// Test the Consul-compatible API with Consul, Traefik and Prometheus (a few minutes)
    ///
    /// Programs that are not on PATH are installed from conda-forge, which needs micromamba. VictoriaMetrics
    /// comes from Debian's package, which needs root on Debian; its test is skipped if it is unavailable. The last
    /// tests measure time, so keep the machine idle.
    Interop,
    /// Type-check for macOS and Windows, and run nodes under Wine and on emulated ARM processors
    ///
    /// Needs Linux on x86-64. Missing cross-compilers and emulators are installed with apt, which needs root on Debian.
    Platforms,
    /// Test the demo, the article, sign-in and the editor in Firefox ESR and WebKitGTK
    ///
    /// Unless they are on PATH, the browsers are installed with apt, which needs root on Debian, and geckodriver
    /// from conda-forge, which needs micromamba.
    Smoke,
    /// Rewrite the manual's screenshots and the README's animation in docs/screenshots
    Screenshots,
    /// Build the dashboard into dist/
    Bundle,
    /// Rebuild the prebuilt dashboard in crates/page, which is embedded in the binary
    RenewPage,
    /// Package the dashboard in target/dist, as an archive for static hosting and as an npm package
    PackPage,
    /// Build the release artifacts in target/dist: Linux binaries, packages, the dashboard and checksums
    Dist,
    /// Print the third-party licence notices for a binary that is built from source on this machine
    Notices,
    /// Install the tools that these commands need
    ///
    /// If GitHub is unreachable, set TOOLS_MIRROR to the URL of a mirror.
    Setup,
    /// Build the binary for `demo`. Only the launcher runs this command.
    #[command(hide = true)]
    BuildDemo,
    /// Post-process the bundle. Only Trunk runs this command.
    #[command(hide = true)]
    FinishPage,
    /// Pack the tools and the compiled third-party packages. Only `.ci/run` runs this command.
    #[command(hide = true)]
    PackCache { archive: PathBuf },
}

/// A group of tests that can be run separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Group {
    /// The first tier: a plain `cargo test`
    Native,
    /// The second tier of the node and the agent: endurance, long timers and the limits of size
    Heavy,
    /// The second tier of the engine, the disk and the simulator, including the swarms
    Simulations,
    /// The packages that `cargo test` omits: the dashboard's models, the manual's examples and the developer tools
    Others,
    /// Tests of the binary that need nginx, OpenSSL, namespaces or root
    System,
    /// Tests of the Consul-compatible API with client libraries from PyPI and npm
    Clients,
    /// The comparison of the simulator's traces on WebAssembly with the native ones
    Wasm,
    /// All tests of `core` and the simulator's unit tests, compiled to WebAssembly
    WasmCore,
    /// Tests of the dashboard in a browser, against the node binary
    Browser,
    /// The large-cluster tests with 100 nodes, in a release build
    Hundred,
    /// The simulations of the whole product with 5,000 seeds, or with `PRODUCT_SEEDS`, in an optimised build
    Swarm,
}

impl Group {
    /// The groups that run by default.
    pub(crate) const USUAL: [Self; 8] = [
        Self::Native,
        Self::Heavy,
        Self::Simulations,
        Self::Others,
        Self::System,
        Self::Clients,
        Self::Wasm,
        Self::Browser,
    ];
}

/// A group of checks of `released` that can run on its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// The interface lists, and the stored files of every release
    Files,
    /// Mixed clusters and upgrades with the latest release's binary
    Binary,
    /// The latest release's Rust API and examples
    Api,
}

impl Part {
    pub(crate) const ALL: [Self; 3] = [Self::Files, Self::Binary, Self::Api];
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Command, clap::Error> {
        Command::try_parse_from(["xtask"].into_iter().chain(line.split_whitespace()))
    }

    fn strings(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn valid_commands_are_parsed() {
        let node = || "http://10.0.0.1:80".to_owned();
        for (line, expected) in [
            ("released", Command::Released { parts: Part::ALL.to_vec() }),
            ("released api", Command::Released { parts: vec![Part::Api] }),
            ("check", Command::Check { since: "HEAD".to_owned() }),
            ("check main~2", Command::Check { since: "main~2".to_owned() }),
            ("build-demo", Command::BuildDemo),
            ("platforms", Command::Platforms),
            ("verify-release", Command::VerifyRelease),
            ("interop", Command::Interop),
            ("finish-page", Command::FinishPage),
            ("demo", Command::Demo { arguments: vec![] }),
            ("demo --help", Command::Demo { arguments: strings("--help") }),
            ("demo --nodes 3 --no-open", Command::Demo { arguments: strings("--nodes 3 --no-open") }),
            ("tables", Command::Tables { names: vec![] }),
            ("tables idle", Command::Tables { names: strings("idle") }),
            ("soak --minutes 1", Command::Soak { arguments: strings("--minutes 1") }),
            ("test", Command::Test { groups: Group::USUAL.to_vec() }),
            ("test wasm", Command::Test { groups: vec![Group::Wasm] }),
            ("web", Command::Web { node: "http://127.0.0.1:7700".to_owned() }),
            ("web --node http://10.0.0.1:80", Command::Web { node: node() }),
            ("web --node=http://10.0.0.1:80", Command::Web { node: node() }),
        ] {
            assert_eq!(parse(line).unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn help_requests_exit_with_status_0() {
        for line in ["help", "--help", "-h", "verify --help", "soak --help", "tables -h"] {
            let help = parse(line).unwrap_err();
            assert_eq!(help.exit_code(), 0, "{line}");
            assert!(help.to_string().contains("Usage: cargo xtask"), "{help}");
        }
    }

    #[test]
    fn usage_errors_list_valid_values() {
        for (line, part) in [
            ("", "Commands:"),
            ("demmo", "unrecognized subcommand 'demmo'"),
            ("verify --fast", "unexpected argument '--fast'"),
            ("test core", "browser, hundred"),
            ("bench fast", "servers"),
            ("bench --render busy", "cannot be used with"),
            ("bench --slow", "unexpected argument '--slow'"),
            ("web --node", "a value is required for '--node <URL>'"),
            ("web 7700", "unexpected argument '7700'"),
        ] {
            let error = parse(line).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{line}");
            assert!(error.to_string().contains(part), "{error}");
        }
    }
}

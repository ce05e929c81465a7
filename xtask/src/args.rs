//! Parses the command line.

/// The text that is printed for `--help` and after a usage error.
pub(crate) const USAGE: &str = "\
Usage: cargo xtask COMMAND

  demo [ARGS...]   build the binary and start a five-node cluster with the dashboard;
                   ARGS are passed to `rumormill demo` (for example: --nodes 3 --no-open)
  test [GROUP...]  run the test groups native, wasm and browser, or only those that are named;
                   the group hundred repeats the large-cluster tests with 100 nodes in a release build
  verify           check formatting, lints, docs, dependencies and the no_std build, then run the tests
  fix              format the code and apply Clippy's suggestions
  web [--node URL] serve the dashboard with live reload, and print a link that connects it to a running node
                   (default http://127.0.0.1:7700)
  tables [NAME...] run the simulations and write docs/simulations.md (a few minutes);
                   with names, print only those tables
  bench [--quick]  benchmark hot paths, the simulator and real nodes, and write docs/benchmarks.md (about ten minutes);
                   with --quick, run a shorter set and print the results
  soak [ARGS...]   run real nodes under write load with crashes, partitions, full disks and clock skew;
                   ARGS: --minutes N (10), --nodes N (30), --seed N (1), --power-cuts N, --writers N (100)
  released         check compatibility with every release: mixed-version clusters and commands, stored data,
                   examples and the Rust API; the first run builds the releases and cargo-semver-checks
  bundle           build the dashboard into dist/
  renew-page       rebuild the prebuilt dashboard in page/, which is embedded in the binary
  pack-page        package the dashboard in target/dist, as an archive for static hosting and as an npm package
  dist             build the release artifacts in target/dist: Linux binaries, packages, the dashboard and checksums
  setup            install the tools that these commands need; if https://github.com is unreachable,
                   set TOOLS_MIRROR to the URL of a mirror
  help             print this text";

/// A command with its validated arguments.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Help,
    Setup,
    Bundle,
    RenewPage,
    PackPage,
    Dist,
    FinishPage,
    Demo { arguments: Vec<String> },
    Test { groups: Vec<Group> },
    Verify,
    Fix,
    Web { node: String },
    Bench { quick: bool },
    Tables { names: Vec<String> },
    Soak { arguments: Vec<String> },
    Released,
}

/// A group of tests that can be run separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Group {
    /// Unit, integration and documentation tests on the host.
    Native,
    /// The tests of `core` and the simulator's determinism tests, compiled to WebAssembly.
    Wasm,
    /// Tests of the dashboard in a browser, against the node binary.
    Browser,
    /// Tests with a hundred nodes over sockets. They need a release build.
    Hundred,
}

impl Group {
    /// The groups that run by default.
    pub(crate) const USUAL: [Self; 3] = [Self::Native, Self::Wasm, Self::Browser];
}

/// Parses the arguments that follow the program name. The error describes the problem and the valid values.
pub(crate) fn parse(arguments: impl IntoIterator<Item = String>) -> Result<Command, String> {
    let mut arguments = arguments.into_iter();
    let Some(name) = arguments.next() else {
        return Err("no command given".to_owned());
    };
    let rest: Vec<String> = arguments.collect();
    match name.as_str() {
        "help" | "--help" | "-h" => Ok(Command::Help),
        "demo" => Ok(Command::Demo { arguments: rest }),
        _ if rest.iter().any(|argument| argument == "--help" || argument == "-h") => Ok(Command::Help),
        "setup" => without_arguments(Command::Setup, &name, &rest),
        "bundle" => without_arguments(Command::Bundle, &name, &rest),
        "pack-page" => without_arguments(Command::PackPage, &name, &rest),
        "dist" => without_arguments(Command::Dist, &name, &rest),
        "renew-page" => without_arguments(Command::RenewPage, &name, &rest),
        // Only Trunk runs this command, so the usage text omits it.
        "finish-page" => without_arguments(Command::FinishPage, &name, &rest),
        "verify" => without_arguments(Command::Verify, &name, &rest),
        "released" => without_arguments(Command::Released, &name, &rest),
        "fix" => without_arguments(Command::Fix, &name, &rest),
        "test" => test(&rest),
        "web" => web(&rest),
        "bench" => match rest.as_slice() {
            [] => Ok(Command::Bench { quick: false }),
            [flag] if flag == "--quick" => Ok(Command::Bench { quick: true }),
            [other, ..] => Err(format!("`bench` takes only `--quick`, but got `{other}`")),
        },
        "soak" => Ok(Command::Soak { arguments: rest }),
        "tables" => Ok(Command::Tables { names: rest }),
        _ => Err(format!("unknown command `{name}`")),
    }
}

fn without_arguments(command: Command, name: &str, rest: &[String]) -> Result<Command, String> {
    match rest.first() {
        None => Ok(command),
        Some(extra) => Err(format!("`{name}` takes no arguments, but got `{extra}`")),
    }
}

fn test(rest: &[String]) -> Result<Command, String> {
    let mut groups = Vec::new();
    for argument in rest {
        groups.push(match argument.as_str() {
            "native" => Group::Native,
            "hundred" => Group::Hundred,
            "wasm" => Group::Wasm,
            "browser" => Group::Browser,
            other => {
                return Err(format!(
                    "`{other}` is not a test group; use one of: native, wasm, browser, hundred"
                ));
            }
        });
    }
    if groups.is_empty() {
        groups.extend(Group::USUAL);
    }
    Ok(Command::Test { groups })
}

fn web(rest: &[String]) -> Result<Command, String> {
    let node = match rest {
        [] => "http://127.0.0.1:7700",
        [flag, url] if flag == "--node" => url,
        [flag] if flag.starts_with("--node=") => &flag["--node=".len()..],
        [flag] if flag == "--node" => return Err("`--node` needs a URL".to_owned()),
        [other, ..] => return Err(format!("`web` takes only `--node URL`, but got `{other}`")),
    };
    Ok(Command::Web { node: node.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(line: &str, expected: Result<Command, &str>) {
        let parsed = parse(line.split_whitespace().map(str::to_owned));
        match (parsed, expected) {
            (Ok(command), Ok(expected)) => assert_eq!(command, expected),
            (Err(message), Err(part)) => assert!(message.contains(part), "{message}"),
            (parsed, expected) => panic!("{line}: {parsed:?}, expected {expected:?}"),
        }
    }

    #[test]
    fn valid_commands_are_parsed() {
        check("help", Ok(Command::Help));
        check("verify --help", Ok(Command::Help));
        check("released", Ok(Command::Released));
        check("demo", Ok(Command::Demo { arguments: vec![] }));
        check("demo --help", Ok(Command::Demo { arguments: vec!["--help".to_owned()] }));
        check("bench", Ok(Command::Bench { quick: false }));
        check("bench --quick", Ok(Command::Bench { quick: true }));
        check("tables", Ok(Command::Tables { names: vec![] }));
        check("tables idle", Ok(Command::Tables { names: vec!["idle".to_owned()] }));
        check(
            "soak --minutes 1",
            Ok(Command::Soak { arguments: vec!["--minutes".to_owned(), "1".to_owned()] }),
        );
        check("test", Ok(Command::Test { groups: Group::USUAL.to_vec() }));
        check("test wasm", Ok(Command::Test { groups: vec![Group::Wasm] }));
        let node = "http://10.0.0.1:80".to_owned();
        check("web --node http://10.0.0.1:80", Ok(Command::Web { node }));
    }

    #[test]
    fn usage_errors_list_valid_values() {
        check("", Err("no command given"));
        check("demmo", Err("unknown command `demmo`"));
        check("verify --fast", Err("`verify` takes no arguments, but got `--fast`"));
        check("test core", Err("native, wasm, browser, hundred"));
        check("bench --slow", Err("`bench` takes only `--quick`, but got `--slow`"));
        check("web --node", Err("`--node` needs a URL"));
        check("web 7700", Err("takes only `--node URL`"));
    }
}

use rumormill_testkit::testing::{data_directory, free_ports, program, until};
use std::env::consts::EXE_EXTENSION;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// An example whose output goes to a file. It exits at the end of its input, so it cannot outlive the test.
struct Terminal {
    process: Child,
    output_file: PathBuf,
}

impl Terminal {
    fn start(example: &str, directory: &Path, addresses: &[&str]) -> Self {
        let path = program().with_file_name("examples").join(example).with_extension(EXE_EXTENSION);
        let output_file = directory.join(addresses.len().to_string());
        let mut command = Command::new(path);
        command.current_dir(directory).arg("cluster.key").args(addresses).stdin(Stdio::piped());
        command.stdout(File::create(&output_file).expect("create the file"));
        let process = command.spawn().expect("the example exists; build it with `cargo test --no-run`");
        let terminal = Self { process, output_file };
        terminal.wait_for("Type ");
        terminal
    }

    fn type_line(&mut self, line: &str) {
        writeln!(self.process.stdin.as_mut().expect("a pipe"), "{line}").expect("the example reads");
    }

    #[track_caller]
    fn wait_for(&self, text: &str) {
        until(text, || fs::read_to_string(&self.output_file).ok()?.contains(text).then_some(()));
    }

    fn exit(mut self) {
        assert!(self.process.wait().expect("wait").success());
    }
}

fn start_pair(example: &str) -> [Terminal; 2] {
    let directory = data_directory(&format!("example-{example}"));
    fs::create_dir_all(&directory).expect("create the directory");
    let seed = free_ports(1);
    let first = Terminal::start(example, &directory, &[&seed]);
    [first, Terminal::start(example, &directory, &[&free_ports(1), &seed])]
}

#[test]
fn rate_counter_sums_the_requests_of_both_instances() {
    let [mut first, mut second] = start_pair("rate_counter");
    first.type_line("ada");
    second.wait_for("served by all instances: 1");
    second.type_line("grace");
    first.wait_for("served by all instances: 2");
    // At most one window ends during these requests.
    first.type_line(&["ada"; 11].join("\n"));
    first.wait_for("denied");
    first.exit();
    second.exit();
}

#[test]
fn shared_config_reaches_the_other_instance_and_survives_a_typo() {
    let [mut first, second] = start_pair("shared_config");
    first.type_line(r#"{"greeting": "Hello", "workers": 4}"#);
    second.wait_for("workers: 4");
    first.type_line(r#"{"greeting": "Hello", "workers": "many"}"#);
    second.wait_for("keeping Some(");
    first.exit();
    second.exit();
}

#[test]
fn service_registry_moves_the_shards_of_an_unhealthy_instance() {
    let [mut first, second] = start_pair("service_registry");
    second.wait_for("2 instances");
    first.type_line("down");
    second.wait_for("this instance owns 64 of 64 shards");
    first.wait_for("this instance owns 0 of 64 shards");
    first.exit();
    second.exit();
}

#[test]
fn custom_state_merges_the_changes_of_both_instances() {
    let [mut first, mut second] = start_pair("custom_state");
    first.type_line("disk");
    second.type_line("load");
    second.wait_for(r#"["disk", "load"]"#);
    first.wait_for(r#"["disk", "load"]"#);
    second.type_line("disk\nnetwork");
    first.wait_for(r#"["load", "network"]"#);
    first.exit();
    second.exit();
}

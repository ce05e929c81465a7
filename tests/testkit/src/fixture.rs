//! A fixture for the `--exec`, template, health check and recipe tests: a directory with a node, in which
//! shell scripts can run.

use crate::testing::{Process, free_ports, rumormill, target_directory, until};
#[cfg(unix)]
use crate::testing::{shell_command, text};
use std::fs;
use std::path::{Path, PathBuf};

#[cfg(unix)]
pub use crate::os::Group;

const RECIPES: &str = include_str!("../../../docs/reference/recipes.md");

/// Returns the two code blocks in the section of `docs/reference/recipes.md` whose title starts with `heading`.
pub fn recipe(heading: &str) -> [&'static str; 2] {
    assert_eq!(RECIPES.matches("\n## ").count(), 5, "each recipe needs a test");
    let section = RECIPES.split("\n## ").find(|section| section.starts_with(heading)).expect("that heading");
    let blocks =
        section.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').expect("lines").1);
    blocks.collect::<Vec<_>>().try_into().expect("two blocks")
}

/// A directory with a running node.
#[derive(Debug)]
pub struct Fixture {
    /// The working directory of the node and of all scripts.
    pub folder: PathBuf,
    /// The node to which commands connect by default.
    pub node: Process,
    name: String,
}

impl Fixture {
    /// Starts a node called `name`, with `configuration` as its `node.yaml`.
    pub fn new(name: &str, configuration: &str) -> Self {
        let folder = target_directory().join("tmp").join("fixtures").join(name);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).expect("a folder");
        let configuration = if configuration.is_empty() { "# The defaults\n" } else { configuration };
        fs::write(folder.join("node.yaml"), configuration).expect("written");
        Self { node: start(name, &free_ports(1), &folder), folder, name: name.to_owned() }
    }

    /// Starts another node and waits until it has joined this node's cluster.
    pub fn peer(&self, name: &str, configuration: &str) -> Self {
        let peer = Self::new(name, &format!("join: [\"{}\"]\n{configuration}", self.node.url));
        self.node.holds(name, "alive");
        peer
    }

    /// Kills the node and starts it again on the same port.
    pub fn restart_node(&mut self) {
        self.node.running.kill();
        self.node = start(&self.name, self.node.listen(), &self.folder);
    }

    /// Writes a file in the directory.
    pub fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.join(file), text).expect("written");
    }

    /// Returns the content of a file in the directory, or an empty string if it is missing.
    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.join(file)).unwrap_or_default()
    }

    /// Waits until the content of `file` equals `text`.
    #[track_caller]
    pub fn holds(&self, file: &str, text: &str) {
        until(&format!("{}/{file} to be {text:?}", self.name), || (self.read(file) == text).then_some(()));
    }

    /// Waits until `file` contains `part`.
    #[track_caller]
    pub fn wait_for_text(&self, file: &str, part: &str) {
        until(&format!("{part:?} in {}/{file}", self.name), || self.read(file).contains(part).then_some(()));
    }
}

/// Scripts need a POSIX shell.
#[cfg(unix)]
impl Fixture {
    fn shell(&self, script: &str) -> std::process::Command {
        let mut command = shell_command();
        command.args(["-ec", script]).current_dir(&self.folder);
        command.env("RUST_LOG", "info").env("RUMORMILL_URL", &self.node.url);
        command
    }

    /// Runs a script, asserts that it succeeds and returns its stdout.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        let output = self.shell(script).output().expect("a shell");
        assert!(output.status.success(), "{script}: {}", text(&output.stderr));
        text(&output.stdout)
    }

    /// Asserts that a script exits with `code` and prints `part` to stderr.
    #[track_caller]
    pub fn fails(&self, script: &str, code: i32, part: &str) {
        let output = self.shell(script).output().expect("a shell");
        let stderr_text = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{script}: {stderr_text}");
        assert!(stderr_text.contains(part), "{script}: {stderr_text}");
    }

    /// Starts a script in the background. Its stdout is appended to the file `out`, and its stderr replaces
    /// the file `log`.
    pub fn spawn(&self, script: &str) -> Group {
        let out =
            fs::File::options().append(true).create(true).open(self.folder.join("out")).expect("a file");
        let log = fs::File::create(self.folder.join("log")).expect("a file");
        Group::spawn(self.shell(script).stdout(out).stderr(log)).expect("a shell")
    }
}

fn start(name: &str, listen: &str, folder: &Path) -> Process {
    let mut command = rumormill(&[]);
    command.current_dir(folder);
    Process::start_by(command, name, listen, &["--config", "node.yaml"])
}

//! A fixture for the `--exec`, template, health check and recipe tests: a directory with a node, in which
//! shell scripts can run. The tests in `e2e/tests/system` include this file.

use super::{Process, Running, free_ports, home, program, rumormill, terminate, text, until};
use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const RECIPES: &str = include_str!("../../../../docs/recipes.md");

/// Returns the two code blocks in the section of `docs/recipes.md` whose title starts with `heading`.
pub(super) fn recipe(heading: &str) -> [&'static str; 2] {
    assert_eq!(RECIPES.matches("\n## ").count(), 6, "each recipe needs a test");
    let section = RECIPES.split("\n## ").find(|section| section.starts_with(heading)).expect("that heading");
    let blocks = section.split("```").skip(1).step_by(2).map(|it| it.split_once('\n').expect("lines").1);
    blocks.collect::<Vec<_>>().try_into().expect("two blocks")
}

pub(super) struct Fixture {
    pub(super) folder: PathBuf,
    pub(super) node: Process,
    name: String,
}

/// A child process in its own process group. The whole group is killed on drop.
pub(super) struct Group(pub(super) Running);

impl Fixture {
    /// Starts a node called `name`, with `configuration` as its `node.yaml`.
    pub(super) fn new(name: &str, configuration: &str) -> Self {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("fixtures").join(name);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).expect("a folder");
        fs::write(folder.join("node.yaml"), configuration).expect("written");
        Self { node: start(name, &free_ports(1), &folder), folder, name: name.to_owned() }
    }

    /// Starts another node and waits until it has joined this node's cluster.
    pub(super) fn peer(&self, name: &str, configuration: &str) -> Self {
        let peer = Self::new(name, &format!("join: [\"{}\"]\n{configuration}", self.node.url));
        self.node.holds(name, "alive");
        peer
    }

    pub(super) fn restart_node(&mut self) {
        self.node.running.kill();
        self.node = start(&self.name, self.node.listen(), &self.folder);
    }

    fn shell(&self, script: &str) -> Command {
        let program = program();
        let programs = program.parent().expect("a folder").display();
        let path = format!("{programs}:{}:/usr/sbin", std::env::var("PATH").expect("a PATH"));
        let mut command = Command::new("sh");
        command.args(["-ec", script]).current_dir(&self.folder).env("PATH", path).env("RUST_LOG", "info");
        command.env("XDG_CONFIG_HOME", home()).env("RUMORMILL_URL", &self.node.url);
        command
    }

    /// Runs a script, asserts that it succeeds and returns its stdout.
    #[track_caller]
    pub(super) fn run(&self, script: &str) -> String {
        let output = self.shell(script).output().expect("a shell");
        assert!(output.status.success(), "{script}: {}", text(&output.stderr));
        text(&output.stdout)
    }

    #[track_caller]
    pub(super) fn fails(&self, script: &str, code: i32, part: &str) {
        let output = self.shell(script).output().expect("a shell");
        let stderr_text = text(&output.stderr);
        assert!(
            output.status.code() == Some(code) && stderr_text.contains(part),
            "{script}: {}: {stderr_text}",
            output.status
        );
    }

    /// Starts a script in the background. Its stdout is appended to the file `out`, and its stderr replaces
    /// the file `log`.
    pub(super) fn spawn(&self, script: &str) -> Group {
        let out = File::options().append(true).create(true).open(self.folder.join("out")).expect("a file");
        let log = File::create(self.folder.join("log")).expect("a file");
        Group(Running(self.shell(script).stdout(out).stderr(log).process_group(0).spawn().expect("a shell")))
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.join(file), text).expect("written");
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.join(file)).unwrap_or_default()
    }

    /// Waits until the content of `file` equals `text`.
    #[track_caller]
    pub(super) fn holds(&self, file: &str, text: &str) {
        until(&format!("{}/{file} to be {text:?}", self.name), || (self.read(file) == text).then_some(()));
    }

    /// Waits until `file` contains `part`.
    #[track_caller]
    pub(super) fn wait_for_text(&self, file: &str, part: &str) {
        until(&format!("{part:?} in {}/{file}", self.name), || self.read(file).contains(part).then_some(()));
    }
}

fn start(name: &str, listen: &str, folder: &Path) -> Process {
    let mut command = rumormill(&[]);
    command.current_dir(folder);
    Process::start_by(command, name, listen, &["--config", "node.yaml"])
}

impl Group {
    /// Sends SIGTERM and waits for a successful exit.
    pub(super) fn stop(mut self) {
        terminate(&self.0.0);
        assert!(until("the process to exit", || self.0.0.try_wait().expect("poll child")).success());
    }

    /// Kills the process, but not its children.
    pub(super) fn kill(&mut self) {
        self.0.kill();
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process_group};
        // All processes in the group may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.0.0), Signal::KILL);
    }
}

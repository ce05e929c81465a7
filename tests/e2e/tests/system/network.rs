//! Machines in network namespaces. They share a bridge, and have no route to any other network.

use crate::fixture::Group;
use crate::{Running, data_directory, shell_command, text, until};
use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

/// Runs a command as an ordinary user. As root, nginx would switch to a user that does not exist in the namespace.
const UNPRIVILEGED: &[&str] = &["unshare", "--map-user=1", "--map-group=1"];

/// The directory of the scripts that the manual tells users to install.
const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy");

pub(crate) struct Network {
    directory: PathBuf,
    /// A process that keeps the namespaces alive until its stdin closes.
    owner: Running,
    is_insecure: bool,
}

pub(crate) struct Machine<'a> {
    network: &'a Network,
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) directory: PathBuf,
}

impl Network {
    pub(crate) fn new(name: &str) -> Self {
        let directory = data_directory(name);
        fs::create_dir_all(&directory).expect("create the directory");
        let mut command = shell_command();
        command.args(["-c", "exec unshare --map-root-user --mount --net sh -c 'touch ready; exec cat'"]);
        let owner = Running(command.current_dir(&directory).stdin(Stdio::piped()).spawn().expect("a shell"));
        until("the namespaces", || directory.join("ready").exists().then_some(()));
        let network = Self { directory, owner, is_insecure: false };
        network.configure("mount -t tmpfs none /run; ip link add lan type bridge; ip link set lan up");
        network
    }

    /// Makes all nodes and commands run without the cluster key.
    pub(crate) fn insecure(self) -> Self {
        Self { is_insecure: true, ..self }
    }

    pub(crate) fn add_machine(&self, number: u8) -> Machine<'_> {
        let name = format!("web{number:02}");
        let address = format!("203.0.113.{number}");
        self.configure(&format!(
            "ip netns add {name}
            ip link add {name} type veth peer name uplink netns {name}
            ip link set {name} master lan up
            ip -n {name} address add {address}/24 dev uplink
            ip -n {name} link set uplink up
            ip -n {name} link set lo up"
        ));
        let directory = self.directory.join(&name);
        fs::create_dir(&directory).expect("create the directory");
        Machine { network: self, name, address, directory }
    }

    #[track_caller]
    pub(crate) fn configure(&self, script: &str) {
        let output = self.enter().args(["sh", "-ec", script]).output().expect("a shell");
        assert!(output.status.success(), "{script}: {}", text(&output.stderr));
    }

    /// Returns a command that runs its arguments in the namespaces of the bridge.
    fn enter(&self) -> Command {
        let owner = self.owner.id();
        let mut command = shell_command();
        command.args([
            "-c",
            &format!("exec nsenter -t {owner} -U -m -n --preserve-credentials \"$@\""),
            "sh",
        ]);
        command
    }
}

impl Machine<'_> {
    /// Runs a script, and returns its stdout and stderr, followed by a line such as `exit status: 0`.
    pub(crate) fn run(&self, script: &str) -> String {
        let output = self.output(script);
        format!("{}{}{}", text(&output.stdout), text(&output.stderr), output.status)
    }

    pub(crate) fn output(&self, script: &str) -> Output {
        self.shell(UNPRIVILEGED, script).output().expect("a shell")
    }

    /// Repeats a script until the result of [`Self::run`] contains `part`.
    #[track_caller]
    pub(crate) fn wait_for(&self, script: &str, part: &str) {
        until(&format!("{part:?} from `{script}` in {}", self.directory.display()), || {
            self.run(script).contains(part).then_some(())
        });
    }

    /// Starts a script in the background, and appends its output to the file `log`.
    pub(crate) fn spawn(&self, script: &str) -> Group {
        self.spawn_with_log(self.shell(UNPRIVILEGED, script))
    }

    /// Like [`Self::spawn`], with permission to configure the machine's network.
    pub(crate) fn spawn_as_root(&self, script: &str) -> Group {
        self.spawn_with_log(self.shell(&[], script))
    }

    /// Starts the first node of a cluster, and waits until it responds.
    pub(crate) fn start_seed(&self) -> Group {
        let address = &self.address;
        let node = self.spawn(&format!(
            "exec rumormill run --name seed --data-dir data --listen 0.0.0.0:7700 --advertise http://{address}:7700"
        ));
        self.wait_for("rumormill keys", "exit status: 0");
        node
    }

    fn spawn_with_log(&self, mut command: Command) -> Group {
        let log =
            File::options().append(true).create(true).open(self.directory.join("log")).expect("open the log");
        command.stdout(log.try_clone().expect("share the log")).stderr(log).process_group(0);
        Group(Running(command.spawn().expect("a shell")))
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        fs::write(self.directory.join(file), text).expect("write the file");
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.directory.join(file)).unwrap_or_default()
    }

    fn shell(&self, wrapper: &[&str], script: &str) -> Command {
        let mut command = self.network.enter();
        if self.network.is_insecure {
            command.env("RUMORMILL_INSECURE", "1");
        }
        command.args(["ip", "netns", "exec", &self.name]).args(wrapper);
        let script = format!("cd \"$0\"\nPATH=$PATH:'{SCRIPTS}'\n{script}");
        command.args(["sh", "-ec", &script]).arg(&self.directory);
        command
    }
}

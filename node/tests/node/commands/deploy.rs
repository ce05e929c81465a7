//! Runs the binary with the commands, environment variables and probes of the files in `deploy/`. Only
//! addresses and directories are replaced, so these tests fail if a file uses a name that no longer exists.

use super::operations::code;
use super::{Process, Running, data_directory, free_ports, home, output, rumormill, succeeds, text, until};
use crate::trust::certificates::{Authority, in_days};
use rumormill_testkit::cluster::{cluster_name, use_default_cluster};
use rumormill_testkit::kubernetes;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

const DOCKERFILE: &str = include_str!("../../../../deploy/Dockerfile");
const COMPOSE: &str = include_str!("../../../../deploy/compose.yaml");
#[cfg(unix)]
const UNIT: &str = include_str!("../../../../deploy/rumormill.service");
const NODE: &str = include_str!("../../../../deploy/node.yaml");
#[cfg(unix)]
const NODE_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/node.yaml");

/// Environment variables by name.
type Environment = BTreeMap<String, String>;

/// Returns the rest of the first line that starts with `word`, such as a Dockerfile instruction or a unit
/// setting.
fn text_after(word: &str, file: &'static str) -> &'static str {
    file.lines()
        .find_map(|line| line.strip_prefix(word))
        .unwrap_or_else(|| panic!("no line begins with {word}"))
}

/// Returns the environment variables that the image sets.
fn image_environment() -> Environment {
    let set = text_after("ENV ", DOCKERFILE).split(' ');
    set.map(|set| set.split_once('=').expect("NAME=value"))
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

/// Parses a Dockerfile command in exec form.
fn words(command: &str) -> Vec<&str> {
    serde_json::from_str(command).expect("a list of words")
}

/// Builds a command as it would run in a container. The first word is the name of the binary.
fn in_container(words: &[&str], environment: &Environment) -> Command {
    assert_eq!(words[0], "rumormill");
    let mut command = rumormill(&words[1..]);
    command.env_remove("RUMORMILL_IN_MEMORY").envs(environment).env("RUMORMILL_CLUSTER", cluster_name());
    command
}

struct Container {
    process: Running,
    environment: Environment,
    url: String,
}

/// Starts one process per container and waits until all are members. The URLs `http://NAME:7700` and
/// `http://SERVICE:7700` are replaced by the local address of one container and of all containers,
/// respectively.
fn start(service: &str, containers: Vec<(String, Environment)>) -> Vec<Container> {
    let count = containers.len();
    let first: SocketAddr = free_ports(count.try_into().expect("a small count")).parse().expect("an address");
    let mut urls = BTreeMap::<String, Vec<String>>::new();
    for ((name, _), port) in containers.iter().zip(first.port()..) {
        for name in [name, service] {
            let url = format!("http://{}:{port}", first.ip());
            urls.entry(format!("http://{name}:7700")).or_default().push(url);
        }
    }
    let key = home().join("rumormill").join("key").display().to_string();
    let certificate = Authority::new(&format!("containers-{service}")).sign("node", in_days(90));
    let run = |(name, added): (String, Environment)| {
        let url = urls[&format!("http://{name}:7700")][0].clone();
        let here = |value: String| match value.as_str() {
            "[::]:7700" => url.replace("http://", ""),
            "/etc/rumormill/key" => key.clone(),
            "/etc/rumormill-tls/tls.crt" => certificate.cert.display().to_string(),
            "/etc/rumormill-tls/tls.key" => certificate.key.display().to_string(),
            "/var/lib/rumormill" => data_directory(&format!("container-{name}")).display().to_string(),
            list if list.starts_with("http://") => {
                let found = |url| {
                    urls.get(url)
                        .unwrap_or_else(|| panic!("{name}: no container has the URL {url}"))
                        .join(",")
                };
                list.split(',').map(found).collect::<Vec<_>>().join(",")
            }
            _ => value,
        };
        let environment: Environment =
            image_environment().into_iter().chain(added).map(|(name, value)| (name, here(value))).collect();
        let command =
            [words(text_after("ENTRYPOINT ", DOCKERFILE)), words(text_after("CMD ", DOCKERFILE))].concat();
        let mut command = in_container(&command, &environment);
        let process = Running(command.stderr(Stdio::piped()).spawn().expect("run the binary"));
        Container { process, environment, url }
    };
    let mut containers: Vec<_> = containers.into_iter().map(run).collect();
    for container in &mut containers {
        until("all members", || {
            if container.process.0.try_wait().expect("wait").is_some() {
                let stderr = container.process.0.stderr.take().map(std::io::read_to_string);
                panic!("{:?} ended: {stderr:?}", container.environment);
            }
            let members = container.output(&["rumormill", "members", "--json"]);
            (text(&members.stdout).matches(r#""status":"alive""#).count() == count).then_some(())
        });
    }
    containers
}

impl Container {
    /// Runs a command as if inside the container, where the default URL reaches this node.
    fn output(&self, words: &[&str]) -> Output {
        let mut command = in_container(words, &self.environment);
        command.env("RUMORMILL_URL", &self.url).output().expect("run the binary")
    }

    /// Lists the keys over plain HTTP as a client that connects to `host`, and returns the status line.
    fn list_keys(&self, host: &str, token: &str) -> String {
        let mut stream = TcpStream::connect(self.url.trim_start_matches("http://")).expect("connect");
        stream.set_read_timeout(Some(Duration::from_secs(30))).expect("set the timeout");
        let headers = format!("host: {host}:7700\r\nauthorization: Bearer {token}");
        let request = format!("GET /api/v1/keys HTTP/1.1\r\n{headers}\r\n\r\n");
        stream.write_all(request.as_bytes()).expect("send the request");
        BufReader::new(stream).lines().next().expect("a response").expect("a status line")
    }
}

#[test]
fn compose_nodes_form_a_healthy_cluster() {
    let file: Value = serde_saphyr::from_str(COMPOSE).expect("YAML");
    let services = file["services"].as_object().expect("services by name");
    for (name, service) in services {
        let volume =
            format!("{name}:{}", service["environment"]["RUMORMILL_DATA_DIR"].as_str().expect("a path"));
        assert!(service["volumes"].as_array().expect("a list").contains(&volume.into()), "{name}");
        assert!(file["volumes"].get(name).is_some(), "{name}");
    }
    let environment =
        |service: &Value| serde_json::from_value(service["environment"].clone()).expect("variables");
    let nodes = services.iter().map(|(name, service)| (name.clone(), environment(service))).collect();
    let (_, check) = text_after("HEALTHCHECK ", DOCKERFILE).split_once(" CMD ").expect("a command");
    for node in start("none", nodes) {
        let checked = node.output(&words(check));
        assert!(checked.status.success(), "{}", text(&checked.stderr));
    }
}

#[test]
fn kubernetes_pods_form_a_ready_cluster() {
    let parts = kubernetes::resources();
    let set = parts.iter().find(|part| part["kind"] == "StatefulSet").expect("a StatefulSet");
    let container = kubernetes::container();
    let service = &format!("{}.default.svc", set["spec"]["serviceName"].as_str().expect("a name"));
    let pod = |number| {
        let pod = format!("rumormill-{number}");
        (format!("{pod}.{service}"), kubernetes::pod_environment(&pod))
    };
    let for_clients = parts
        .iter()
        .find(|part| part["kind"] == "Service" && part["spec"]["publishNotReadyAddresses"] != true)
        .expect("a Service that lists only ready pods");
    assert_eq!(for_clients["spec"]["selector"], set["spec"]["template"]["metadata"]["labels"]);
    let name = for_clients["metadata"]["name"].as_str().expect("a name");
    for node in start(service, (0..3).map(pod).collect()) {
        for probe in ["livenessProbe", "readinessProbe"] {
            let path = container[probe]["httpGet"]["path"].as_str().expect("a path");
            until(path, || (code(&node.url, "GET", path, "") == Some(200)).then_some(()));
        }
        let token = text(&node.output(&["rumormill", "token", "--role", "read"]).stdout).trim().to_owned();
        assert_eq!(node.list_keys(name, &token), "HTTP/1.1 403 Forbidden");
        let ca =
            Path::new(&node.environment["RUMORMILL_TLS_CERT"]).with_file_name("ca.pem").display().to_string();
        let url = node.url.replace("http://127.0.0.1", "https://localhost");
        let listed = node.output(&["rumormill", "keys", "--url", &url, "--token", &token, "--ca-file", &ca]);
        assert!(listed.status.success(), "{}", text(&listed.stderr));
        let pod = &node.environment["RUMORMILL_NAME"];
        let data =
            Path::new(&node.environment["STATE_DIRECTORY"]).join(format!("{}/node-{pod}", cluster_name()));
        assert!(data.join("state.redb").exists(), "{}", data.display());
    }
}

#[test]
fn image_and_manifest_put_the_state_directory_on_a_volume() {
    let state = &image_environment()["STATE_DIRECTORY"];
    assert_eq!(text_after("VOLUME ", DOCKERFILE), state);

    let parts = kubernetes::resources();
    let set = parts.iter().find(|part| part["kind"] == "StatefulSet").expect("a StatefulSet");
    let container = kubernetes::container();
    let mounts = container["volumeMounts"].as_array().expect("a list");
    let mount = mounts.iter().find(|mount| mount["mountPath"] == *state).expect("a mount");
    assert_eq!(mount["name"], set["spec"]["volumeClaimTemplates"][0]["metadata"]["name"]);
}

#[test]
#[cfg(unix)]
fn packaged_configuration_keeps_its_data_in_the_state_directory_of_the_unit() {
    let state = format!("/var/lib/{}", text_after("StateDirectory=", UNIT));
    let environment = [("STATE_DIRECTORY".to_owned(), state.clone())].into();
    let mut command =
        in_container(&["rumormill", "run", "--config", NODE_PATH, "--print-config"], &environment);
    let printed = text(&command.output().expect("run the binary").stdout);
    assert!(printed.contains(&format!("\ndata_dir: \"{state}/")), "{printed}");
}

#[test]
fn ipv6_address_that_the_node_does_not_listen_on_causes_a_warning() {
    for (advertise, warns) in [("http://[::1]:7700", true), ("http://127.0.0.1:7700", false)] {
        let run = output(&["run", "--listen", "127.0.0.1:0", "--advertise", advertise, "--until-stdin-ends"]);
        assert!(run.status.success(), "{run:?}");
        assert_eq!(text(&run.stderr).contains("listens only on IPv4"), warns, "{run:?}");
    }
}

/// Returns the binary with the unit's environment, and the unit's flags of `run`.
#[cfg(unix)]
fn unit_command(credentials: &str) -> (Command, String) {
    let line = text_after("ExecStart=/usr/bin/env ", UNIT)
        .replace("/etc/rumormill/node.yaml", NODE_PATH)
        .replace("${CREDENTIALS_DIRECTORY}", credentials);
    let (assignment, flags) = line.split_once(" /usr/local/bin/rumormill run ").expect("the command");
    let (name, value) = assignment.split_once('=').expect("a variable");
    let mut command = rumormill(&[]);
    command.env(name, value);
    (command, flags.to_owned())
}

#[test]
#[cfg(unix)]
fn systemd_unit_starts_and_does_not_restart_after_a_usage_error() {
    for insecure in ["false", "true"] {
        let (mut command, flags) = unit_command(&home().join("rumormill").display().to_string());
        command.env("RUMORMILL_INSECURE", insecure);
        let flags: Vec<_> = flags.split(' ').collect();
        let node = Process::start_by(command, "service", "127.0.0.1:0", &flags);
        let mut members = rumormill(&["members", "--url", &node.url]);
        let members = members.env("RUMORMILL_INSECURE", insecure).output().expect("run the binary");
        assert!(text(&members.stdout).contains("service"), "{members:?}");
    }

    let usage_status =
        output(&["run", "--listen", "nowhere"]).status.code().expect("an exit code").to_string();
    let prevented = text_after("RestartPreventExitStatus=", UNIT);
    assert!(
        prevented.split(' ').any(|status| status == usage_status),
        "{usage_status} is not in {prevented}"
    );
}

#[test]
#[cfg(unix)]
fn systemd_unit_delays_the_restart_after_an_error_but_not_after_a_crash() {
    let key_file = concat!(env!("CARGO_TARGET_TMPDIR"), "/invalid-unit-key");
    std::fs::write(key_file, "not a key").expect("the file is writable");
    let failed = output(&["run", "--listen", "127.0.0.1:0", "--key-file", key_file]);
    let error_status = failed.status.code().expect("an exit code").to_string();

    let script = text_after("ExecStopPost=-/bin/sh -c ", UNIT).trim_matches('\'');
    let script = script.replace("$$", "$").replace("sleep", "echo");
    for (status, delay) in [(error_status.as_str(), "5"), ("0", ""), ("101", ""), ("KILL", "")] {
        let stopped = Command::new("/bin/sh").args(["-c", &script]).env("EXIT_STATUS", status).output();
        assert_eq!(text(&stopped.expect("run the shell").stdout).trim(), delay, "{status}");
    }
}

/// A systemd older than 247 does not set `CREDENTIALS_DIRECTORY`, and replaces it with an empty string.
#[test]
#[cfg(unix)]
fn systemd_unit_does_not_start_without_its_key() {
    let (mut command, flags) = unit_command("");
    command.args(["run", "--listen", "127.0.0.1:0"]).args(flags.split(' ')).stderr(Stdio::piped());
    let mut node = Running(command.spawn().expect("run the binary"));
    assert!(!until("the node to exit", || node.0.try_wait().expect("wait")).success());
    let stderr = std::io::read_to_string(node.0.stderr.take().expect("piped")).expect("UTF-8");
    assert!(stderr.contains("/key"), "{stderr}");
}

#[cfg(unix)]
#[test]
fn systemd_reload_signals_the_node_only_if_the_configuration_is_valid() {
    let script = text_after("ExecReload=/bin/sh -c ", UNIT).trim_matches('\'');
    let script = script.replace("/usr/local/bin/rumormill", env!("CARGO_BIN_EXE_rumormill"));
    for (file, is_valid) in [(NODE_PATH, true), ("/missing/node.yaml", false)] {
        // A program without its own handler would ignore SIGHUP if the tests run under `nohup`.
        let node = Process::start("systemd-reload", "127.0.0.1:0", &["--drain-ms", "0"]);
        let mut reload = Command::new("/bin/sh");
        reload.args(["-c", &script.replace("/etc/rumormill/node.yaml", file)]);
        // An empty PATH shows that the command needs no other program.
        reload.env_clear().env("PATH", "").env("MAINPID", node.running.0.id().to_string());
        let reloaded = reload.output().expect("run the shell");
        assert_eq!(reloaded.status.success(), is_valid, "{}", text(&reloaded.stderr));
        if is_valid {
            until("the reload", || node.logged("reloaded the configuration"));
        }
        // The node handles a pending signal while it serves this request.
        node.request(&["status"]);
        super::terminate(&node.running.0);
        until("the end of the log", || node.logged("stopped"));
        assert_eq!(node.times_logged("reloaded the configuration"), usize::from(is_valid), "{file}");
    }
}

#[test]
fn example_configuration_uses_existing_settings() {
    use_default_cluster();
    let is_setting = |line: &str| line.split_once(": ").is_some_and(|(key, _)| !key.contains([' ', '#']));
    let shown =
        NODE.lines().map(|line| line.strip_prefix("# ").unwrap_or(line)).filter(|line| is_setting(line));
    // If a setting occurs twice, the later example wins.
    let settings: BTreeMap<_, _> = shown.filter_map(|line| line.split_once(": ")).collect();
    assert!(settings.len() > 4, "{settings:?}");
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("node-shown.yaml");
    let lines = settings.iter().map(|(key, value)| format!("{key}: {value}\n"));
    std::fs::write(&path, lines.collect::<String>()).expect("a file for the test");
    let printed = succeeds(&["run", "--print-config", "--config", path.to_str().expect("UTF-8")]);
    for key in settings.keys() {
        let line =
            printed.lines().find(|line| line.starts_with(&format!("{key}: "))).expect("each is printed");
        assert!(line.ends_with("-shown.yaml"), "{line}");
    }
}

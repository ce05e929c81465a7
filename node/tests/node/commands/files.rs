//! Tests for user input. Every command that reads a file accepts the common encodings, or explains how to
//! convert the file.

use super::{Process, fails, free_ports, output, rumormill, succeeds, text};
use serde_json::json;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

/// Returns `text` in the encodings and line ending styles that editors, spreadsheets and shells produce.
fn encoding_variants(text: &str) -> [(&'static str, Vec<u8>); 6] {
    let wide = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    [
        ("UTF-8", text.into()),
        ("UTF-8 with BOM", [b"\xEF\xBB\xBF", text.as_bytes()].concat()),
        ("CRLF", text.replace('\n', "\r\n").into()),
        ("trailing blank lines", format!("{text}\n\n").into()),
        ("UTF-16LE", [b"\xFF\xFE", &wide(u16::to_le_bytes)[..]].concat()),
        ("UTF-16BE", [b"\xFE\xFF", &wide(u16::to_be_bytes)[..]].concat()),
    ]
}

fn save(name: &str, bytes: &[u8]) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("saved");
    std::fs::create_dir_all(&folder).expect("create test fixture");
    let path = folder.join(name);
    std::fs::write(&path, bytes).expect("create test fixture");
    path
}

#[test]
fn files_are_read_in_all_supported_encodings() {
    let node = Process::start("reads", "127.0.0.1:0", &[]);
    let backup = r#"{"key":"grün","kind":"register","value":"日本"}"#.to_owned() + "\n";
    let scenario = "name: grün\nnodes: 3\nuntil_us: 1000000\n";
    for (what, file, sample, command) in [
        ("configuration", "node.yaml", "# grün\nfanout: 3\n", &["run", "--print-config", "--config"][..]),
        ("configuration", "node.toml", "# grün\nfanout = 3\n", &["run", "--print-config", "--config"]),
        (
            "configuration",
            "node.json",
            "{\"fanout\": 3,\n\"tags\": [\"a=grün\"]}\n",
            &["run", "--print-config", "--config"],
        ),
        ("join list", "nodes.json", "[\"http://127.0.0.1:1\"]\n", &["run", "--print-config", "--join-file"]),
        ("scenario", "run.yaml", scenario, &["sim", "run"]),
        ("backup", "all.jsonl", &backup, &["restore", "--overwrite", "--url", &node.url]),
    ] {
        for (variant, bytes) in encoding_variants(sample) {
            let path = save(file, &bytes).display().to_string();
            let printed = succeeds(&[command, &[&path]].concat());
            if what == "configuration" {
                assert!(printed.contains("fanout: 3 "), "{what}, {variant}: {printed}");
            }
        }
        // The format must be detected without a known extension, because tools generate their own file names.
        let path = save(&format!("{file}20261222-k3x"), sample.as_bytes()).display().to_string();
        succeeds(&[command, &[&path]].concat());
        let latin = [sample.as_bytes(), b"# gr\xFCn\n"].concat();
        let unmarked_utf_16 = sample.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [latin, unmarked_utf_16] {
            let path = save(file, &bytes).display().to_string();
            fails(&[command, &[&path]].concat(), 2, &["save the file as UTF-8", &path]);
        }
    }
    assert_eq!(node.request(&["get", "grün"])["value"], "日本");
}

#[test]
fn key_file_is_read_in_all_supported_encodings() {
    let node = Process::start("encoded-key", "127.0.0.1:0", &[]);
    let original = super::home().join("rumormill").join("key");
    let permissions = original.metadata().expect("the key file exists").permissions();
    let key = std::fs::read_to_string(original).expect("the key file is text");
    for (variant, bytes) in encoding_variants(&key) {
        let path = save(&format!("key in {variant}"), &bytes).display().to_string();
        std::fs::set_permissions(&path, permissions.clone()).expect("the test owns the file");
        node.request(&["status", "--key-file", &path]);
        succeeds(&["keygen", "--add", "--key-file", &path]);
        node.request(&["status", "--key-file", &path]);
    }
}

/// Runs a command with `bytes` on its stdin.
fn run_with_stdin(arguments: &[&str], bytes: &[u8]) -> Output {
    let mut command = rumormill(arguments);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("run rumormill");
    child.stdin.take().expect("piped").write_all(bytes).expect("write input");
    child.wait_with_output().expect("wait for exit")
}

/// See nats-io/natscli PR 1026 and hashicorp/vault #583.
#[test]
fn dash_reads_from_stdin() {
    let node = Process::start("piped", "127.0.0.1:0", &[]);
    let url = ["--url", &node.url];
    for (bytes, expected) in [
        (&b"blue\n"[..], "blue"),
        (b"two\r\nlines\r\n", "two\r\nlines"),
        (b"\n", ""),
        (b"\xFF\xFEa\0b\0", "ab"),
    ] {
        let set = run_with_stdin(&[&["set", "color", "-"][..], &url].concat(), bytes);
        assert!(set.status.success(), "{}", text(&set.stderr));
        assert_eq!(succeeds(&[&["get", "color", "--no-newline"][..], &url].concat()), expected);
    }
    for bytes in [&b"a\0b"[..], b"\xFF\xFEA\0B", b"\xFF\xFE\0\0h\0\0\0"] {
        let set = run_with_stdin(&[&["set", "color", "-"][..], &url].concat(), bytes);
        assert_eq!(set.status.code(), Some(2), "{set:?}");
        assert!(text(&set.stderr).contains("pass --bytes"), "{set:?}");
    }
    let set = run_with_stdin(&[&["set", "color", "-"][..], &url].concat(), b"");
    assert_eq!(set.status.code(), Some(2), "{set:?}");
    assert_eq!(node.request(&["get", "color"])["value"], "ab");
    let set = run_with_stdin(&[&["set", "n", "-", "--value-json"][..], &url].concat(), b"[1,\n2]\n");
    assert!(set.status.success(), "{set:?}");
    assert!(node.request(&["get", "n"])["value"] == json!([1, 2]), "{set:?}");
    let listed = run_with_stdin(&["run", "--config", "-", "--print-config"], b"fanout = 4\n");
    assert!(text(&listed.stdout).contains("fanout: 4 "), "{listed:?}");
}

/// See rust-cli/config-rs #579. A lossy conversion of the path would also create a second, differently named
/// directory.
#[test]
#[cfg(target_os = "linux")]
fn non_utf8_paths_are_preserved() {
    use std::os::unix::ffi::OsStrExt;
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("odd");
    let _ = std::fs::remove_dir_all(&folder);
    let odd = folder.join(std::ffi::OsStr::from_bytes(b"caf\xE9"));
    let mut command = rumormill(&[]);
    command.env("LEGACY", odd.as_os_str()).env("RUMORMILL_DATA_DIR", odd.as_os_str());
    drop(Process::start_by(command, "odd", &free_ports(1), &[]));
    let names: Vec<_> =
        std::fs::read_dir(&folder).expect("path exists").map(|entry| entry.expect("listed").path()).collect();
    assert_eq!(names, [odd]);
    let refused = rumormill(&["run"]).env("RUMORMILL_NAME", std::ffi::OsStr::from_bytes(b"caf\xE9")).output();
    assert!(
        text(&refused.expect("run rumormill").stderr)
            .contains("RUMORMILL_NAME: the value is not valid UTF-8")
    );
}

/// See cockroachdb/cockroach #14435. A shell does not expand `~` in `--flag=~/path`.
#[test]
fn tilde_is_expanded_after_equals_sign() {
    let home = Path::new(env!("CARGO_TARGET_TMPDIR")).join("at-home");
    let _ = std::fs::remove_dir_all(&home);
    let variable = if cfg!(windows) { "USERPROFILE" } else { "HOME" };
    let made =
        rumormill(&["keygen", "--key-file=~/none/key"]).env(variable, &home).output().expect("run rumormill");
    assert!(made.status.success(), "{made:?}");
    assert!(home.join("none").join("key").is_file(), "{made:?}");
    fails(&["keygen", "--key-file", "$HOME/key"], 2, &["not expanded in '$HOME/key'"]);
}

/// See kurrent-io/KurrentDB #2548. Docker also keeps the quotes around values in an `--env-file`.
#[test]
fn environment_values_are_parsed_leniently() {
    for (name, value, expected) in [
        ("INSECURE", "1", "insecure: true "),
        ("INSECURE", "\"yes\"", "insecure: true "),
        ("CYCLES", "Off", "cycles: false "),
        ("FANOUT", " 2", "fanout: 2 "),
        ("STRATEGY", "\"Tree\"", "strategy: \"tree\" "),
        ("LOG_FORMAT", "JSON", "log_format: \"json\" "),
        (
            "JOIN",
            "\"http://127.0.0.1:1, http://127.0.0.1:2\"",
            "join: [\"http://127.0.0.1:1\",\"http://127.0.0.1:2\"]",
        ),
        ("LOG", "\"info\"", "log: \"info\" "),
    ] {
        let printed = rumormill(&["run", "--print-config"]).env(format!("RUMORMILL_{name}"), value).output();
        let printed = printed.expect("run rumormill");
        assert!(text(&printed.stdout).contains(expected), "{name}={value}: {printed:?}");
    }
    let refused = output(&["run", "--log", "inof", "--listen", "127.0.0.1:0"]);
    assert!(text(&refused.stderr).contains("'inof' is not a valid log filter"), "{refused:?}");
}

/// Large numeric identifiers must not lose precision.
#[test]
fn numbers_keep_every_digit() {
    let digits = "12345678901234567890123";
    let node = Process::start("counts", "127.0.0.1:0", &[]);
    let url = ["--url", &node.url];
    let request = |arguments: &[&str]| succeeds(&[arguments, &url].concat());
    assert_eq!(request(&["set", "id", digits, "--value-json"]), format!("id = {digits}\n"));
    assert_eq!(request(&["get", "id"]), format!("{digits}\n"));
    assert!(request(&["keys"]).contains(digits));
    let backup = request(&["backup"]);
    assert!(backup.contains(&format!("\"value\":{digits}")), "{backup}");
    request(&["del", "id"]);
    let restored = run_with_stdin(&[&["restore"][..], &url].concat(), backup.as_bytes());
    assert!(restored.status.success(), "{restored:?}");
    assert!(request(&["get", "id", "--json"]).contains(&format!("\"value\":{digits}")));
}

#[test]
#[cfg(unix)]
fn endless_input_is_rejected_at_its_size_limit() {
    let fixture = super::fixture::Fixture::new("endless-input", "");
    fixture.run("ln -s /dev/zero zero.yaml; rumormill set a 1");
    fixture.write("ca.yaml", "services: [{name: a, check: {http: 'https://127.0.0.1/', ca: /dev/zero}}]");
    let limit = "larger than the limit of 16 MiB";
    for (command, reason) in [
        ("status --ca-file /dev/zero", limit),
        ("run --print-config --config zero.yaml", limit),
        ("run --print-config --config ca.yaml", limit),
        ("run --print-config --join-file /dev/zero", limit),
        ("render /dev/zero -", limit),
        ("render - - </dev/zero", limit),
        ("sim run /dev/zero", limit),
        ("set a - </dev/zero", "a value can have at most"),
        ("rollout start a - --service shop --yes </dev/zero", "a value can have at most"),
    ] {
        fixture.fails(&format!("rumormill {command}"), 2, reason);
    }
    // A template of exactly this size is accepted.
    fixture.write("largest", &format!("{{#{}#}}a", " ".repeat((16 << 20) - 5)));
    assert_eq!(fixture.run("rumormill render largest -"), "a");
}

#[test]
fn backup_can_exceed_the_limit_of_small_files() {
    let node = Process::start("large-backup", "127.0.0.1:0", &[]);
    let line = format!(r#"{{"key":"a","kind":"register",{}"value":1}}"#, " ".repeat(16 << 20));
    let file = save("large.jsonl", line.as_bytes());
    assert_eq!(node.request(&["restore", &file.display().to_string()])["written"], 1);
}

use super::*;
use clap::Parser;
use rumormill_core::Duration;
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

fn temp_dir() -> TempDir {
    TempDir::new().expect("create a temporary directory")
}

fn write_file(folder: &TempDir, name: &str, text: &str) -> PathBuf {
    let path = folder.path().join(name);
    fs::write(&path, text).expect("write a temporary file");
    path
}

fn run_args(flags: &[&str]) -> RunArgs {
    let args = crate::args::Args::try_parse_from([&["rumormill", "run"], flags].concat()).expect("flags");
    match args.command {
        crate::args::Command::Run(run) => *run,
        other => panic!("{other:?}"),
    }
}

fn load_all(
    file: Option<&Path>,
    variables: &[(&str, &str)],
    flags: &[&str],
) -> Result<Settings, InvalidConfig> {
    let mut args = run_args(flags);
    args.config = file.map(Path::to_owned);
    load(&args, variables.iter().map(|(name, value)| (name.into(), value.into())))
}

fn origin<'a>(settings: &'a Settings, key: &str) -> &'a str {
    &settings.value_origins[key].1
}

#[test]
fn each_layer_overrides_the_previous_one() {
    let folder = temp_dir();
    let file = write_file(
        &folder,
        "node.yaml",
        "name: from-file\nfanout: 2\narity: 3\ninterval_ms: 200\njoin: [a:1, b:2]\nlimiter: {bucket: {capacity: 9, refill_per_s: 9, reserve: 1}}\n",
    );
    let variables =
        [("RUMORMILL_FANOUT", "3"), ("RUMORMILL_ARITY", "4"), ("RUMORMILL_JOIN", "c:3, d:4"), ("HOME", "/")];
    let settings = load_all(Some(&file), &variables, &["--arity", "5"]).expect("valid");
    assert_eq!(settings.name.as_deref(), Some("from-file"));
    assert_eq!((settings.tuning.fanout, settings.tuning.arity), (3, 5));
    assert_eq!(settings.join, ["c:3", "d:4"], "a list replaces a list");
    assert_eq!(origin(&settings, "name"), file.display().to_string());
    assert_eq!(origin(&settings, "fanout"), "RUMORMILL_FANOUT");
    assert_eq!(origin(&settings, "arity"), "--arity");
    assert_eq!(origin(&settings, "jitter_percent"), "default");
    assert_eq!(settings.tuning.interval_us, Duration::from_millis(200));

    let variables =
        [("RUMORMILL_LIMITER", r#"{"window": {"tokens": 45, "period_us": 1000000, "reserve": 0}}"#)];
    let settings = load_all(Some(&file), &variables, &[]).expect("one limiter, not two");
    assert!(matches!(settings.tuning.limiter, rumormill_core::LimiterConfig::Window { tokens: 45, .. }));
    let settings = load_all(Some(&file), &variables, &["--limiter", "unlimited"])
        .expect("the flag replaces the limiter");
    assert_eq!(settings.tuning.limiter, rumormill_core::LimiterConfig::Unlimited);
}

/// A test of the dashboard checks that *Share* writes this file.
#[test]
fn configuration_from_the_simulator_is_accepted() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../web/src/lab/config_file.yaml");
    let settings = load_all(Some(&file), &[], &[]).expect("valid");
    let expected = Tuning {
        strategy: rumormill_core::Strategy::Random,
        mode: rumormill_core::Mode::Push,
        fanout: 3,
        interval_us: Duration::from_millis(250),
        probe_us: Duration::from_millis(267),
        limiter: rumormill_core::LimiterConfig::Window {
            tokens: 45,
            period_us: Duration::from_secs(10),
            reserve: 5,
        },
        ..Default::default()
    };
    assert_eq!(settings.tuning, expected);
}

#[test]
fn every_duration_setting_accepts_units() {
    for key in all_keys() {
        let expected = match key.name.rsplit('_').next() {
            Some("ms") => 120_000,
            Some("s") => 120,
            _ => continue,
        };
        assert_eq!(key.allowed.parse_variable("2m"), expected, "{}", key.name);
    }
    let folder = temp_dir();
    let load_with = |duration: &str| {
        let text = format!("services: [{{name: a, check: {{tcp: 'a:1', interval_ms: {duration}}}}}]");
        let file = write_file(&folder, "node.yaml", &format!("{text}\nprobe_ms: {duration}"));
        load_all(Some(&file), &[], &["--interval-ms", duration]).expect("valid")
    };
    let with_unit = load_with("2s");
    let bare = load_with("2000");
    assert_eq!(with_unit.services, bare.services);
    assert_eq!(with_unit.tuning, bare.tuning);
}

#[test]
fn limiter_flag_accepts_the_forms_that_its_error_shows() {
    let error = load_all(None, &[], &["--limiter", "fast"]).expect_err("an unknown limiter");
    let (_, forms) = error.reason.split_once("the form ").expect("examples");
    let (bucket, window) = forms.split_once(" or ").expect("two examples");
    let limiter = |form| load_all(None, &[], &["--limiter", form]).expect(form).tuning.limiter;
    assert_eq!(limiter(bucket), Tuning::default().limiter);
    assert_eq!(limiter(window), limiter(r#"{"window":{"tokens":45,"period_us":10000000,"reserve":5}}"#));
}

#[test]
fn all_file_formats_are_equivalent() {
    let folder = temp_dir();
    let limiter = rumormill_core::LimiterConfig::Bucket { capacity: 9, refill_per_s: 9, reserve: 1 };
    for (name, text) in [
        (
            "a.yaml",
            "strategy: tree\ncycles: false\nlimiter:\n  bucket: {capacity: 9, refill_per_s: 9, reserve: 1}\n",
        ),
        (
            "a.toml",
            "strategy = \"tree\"\ncycles = false\n[limiter.bucket]\ncapacity = 9\nrefill_per_s = 9\nreserve = 1\n",
        ),
        (
            "a.json",
            r#"{"strategy": "tree", "cycles": false, "limiter": {"bucket": {"capacity": 9, "refill_per_s": 9, "reserve": 1}}}"#,
        ),
    ] {
        let settings = load_all(Some(&write_file(&folder, name, text)), &[], &[])
            .unwrap_or_else(|error| panic!("{error}"));
        let Tuning { strategy, cycles, limiter: read, .. } = settings.tuning;
        assert_eq!((strategy, cycles, read), (rumormill_core::Strategy::Tree, false, limiter), "{name}");
    }
    let empty = load_all(Some(&write_file(&folder, "empty.yaml", "# nothing yet\n")), &[], &[])
        .expect("an empty file is valid");
    assert_eq!(empty.tuning, Tuning::default());
}

#[test]
fn dotted_key_can_be_set_in_every_layer() {
    let folder = temp_dir();
    let files = [
        ("a.yaml", "tls: {cert: a, key: b}\n"),
        ("b.yaml", "tls.cert: a\ntls.key: b\n"),
        ("a.toml", "tls.cert = \"a\"\ntls.key = \"b\"\n"),
    ];
    let expected = CertificateFiles { ca: Some("c".into()), ..CertificateFiles::new("a", "b") };
    for (name, text) in files {
        let file = write_file(&folder, name, text);
        for (variables, flags) in [(&[("RUMORMILL_TLS_CA", "c")][..], &[][..]), (&[], &["--tls-ca", "c"])] {
            let settings = load_all(Some(&file), variables, flags).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(settings.certificate.as_ref(), Some(&expected), "{name}");
            assert_eq!(origin(&settings, "tls.cert"), file.display().to_string());
            let printed = write_file(&folder, "printed.yaml", &as_yaml(&settings.value_origins));
            assert_eq!(load_all(Some(&printed), &[], &[]).expect("valid").certificate, settings.certificate);
        }
    }
    let unknown = load_all(Some(&write_file(&folder, "a.yaml", "tls: {crt: a}\n")), &[], &[])
        .expect_err("an unknown key");
    assert!(unknown.to_string().contains("'tls.crt'; did you mean 'tls.cert'?"), "{unknown}");
}

#[test]
fn file_with_only_a_list_is_a_join_list() {
    let folder = temp_dir();
    let list = write_file(
        &folder,
        "nodes.json",
        r#"["http://a:1", {"name": "b", "url": "ws://b:2/gossip"}, {"address": "c:3"}]"#,
    );
    let expected = ["http://a:1", "ws://b:2/gossip", "c:3"];
    assert_eq!(load_all(Some(&list), &[], &[]).expect("a list alone").join, expected);
    let path = list.display().to_string();
    let settings = load_all(None, &[("RUMORMILL_JOIN_FILE", &path)], &["--join", "d:4"]).expect("both");
    assert_eq!(settings.join, ["d:4", "http://a:1", "ws://b:2/gossip", "c:3"]);
}

#[test]
fn errors_name_the_origin_the_key_and_the_allowed_values() {
    let folder = temp_dir();
    let check = |name: &str, text: &str, parts: &[&str]| {
        let path = write_file(&folder, name, text);
        let error = load_all(Some(&path), &[], &[]).expect_err(text).to_string();
        assert!(error.starts_with(&path.display().to_string()), "{error}");
        for part in parts {
            assert!(error.contains(part), "{part} is not in {error}");
        }
    };
    check("a.yaml", "fanuot: 2\n", &["'fanuot'", "did you mean 'fanout'?"]);
    check("a.yaml", "interval: 2\n", &["'interval'", "did you mean 'interval_ms'?"]);
    check("a.yaml", "zzz: 2\n", &["unknown key 'zzz'; docs/reference/configuration.md lists all keys"]);
    check("a.yaml", "fanout: two\n", &["'fanout' cannot be \"two\"", "whole number from 0 to 64"]);
    check("a.yaml", "fanout: 65\n", &["'fanout' cannot be 65", "from 0 to 64"]);
    check("a.yaml", "fanout: -1\n", &["'fanout' cannot be -1"]);
    check("a.yaml", "fanout: 1.5\n", &["'fanout' cannot be 1.5"]);
    check("a.yaml", "fanout:\n", &["'fanout' has no value"]);
    check("a.yaml", "name: 5\n", &["'name' cannot be 5", "quotes"]);
    check("a.yaml", "cycles: maybe\n", &["'cycles'", "true or false"]);
    check("a.yaml", "strategy: plum\n", &["'strategy' cannot be \"plum\"", "hybrid"]);
    check("a.yaml", "interval_ms: 1\n", &["'interval_ms' cannot be 1", "from 10 to 3600000"]);
    check("a.yaml", "probe_ms: 1000\nforget_ms: 9999\n", &["'forget_ms'", "ten times"]);
    check(
        "a.yaml",
        "limiter: {bucket: {capacity: 1, refill_per_s: 1, reserve: 1}}\n",
        &["'limiter'", "below its capacity"],
    );
    check("a.yaml", "limiter: {bukcet: {}}\n", &["'limiter'", "unlimited", "bucket"]);
    check("a.yaml", "log_format: xml\n", &["'log_format'", "text, json"]);
    check("a.yaml", "join: {a: 1}\n", &["'join'", "list"]);
    check("a.yaml", "join: ['ftp://a']\n", &["'join'", "ftp://a", "http://127.0.0.1:7700"]);
    check("a.yaml", "page: none\n", &["'page' cannot be \"none\"", "index.html", "cargo xtask bundle"]);
    check("a.yaml", "origins: {a: 1}\n", &["'origins'", "list of origins", "https://gossip.example"]);
    check("a.yaml", "origins: ['https://a/b']\n", &["'origins'", "'https://a/b' is not a valid origin"]);
    check(
        "a.yaml",
        "hosts: ['a:80']\n",
        &["'hosts'", "'a:80' is not a valid host name", "such as gossip.example"],
    );
    check("a.yaml", "name: [\n", &["is not YAML"]);
    check("a.yaml", "name: a\nname: b\n", &["is not YAML", "`name` is not allowed here"]);
    check("a.yaml", "datacenter: dc1\n", &["did you mean 'consul_datacenter'?"]);
    check("a.yaml", "server: true\n", &["lists all keys"]);
    check("a.yaml", "listen: 7700\n", &["such as 127.0.0.1:7700"]);
    check("a.yaml", "dns: true\n", &["such as 127.0.0.1:7753"]);
    check("a.yaml", "data_dir:\n", &["'data_dir' has no value"]);
    check("a.yaml", "store_bytes_max: 512M\n", &["512MiB", "bytes"]);
    check("a.yaml", "tags: {version: 1.10}\n", &["a map of strings", "in quotes"]);
    check("a.yaml", "just text\n", &["a map of settings"]);
    check("a.yaml", "proxy: [http://user:secret@proxy]\n", &["http://***@proxy"]);
    check("a.json", "{", &["is not JSON"]);
    check("a.json", "[1]", &["1 is not a node"]);
    check("a.toml", "name = \n", &["TOML"]);

    let missing = load_all(Some(&folder.path().join("none.yaml")), &[], &[]).expect_err("a missing file");
    assert!(missing.to_string().contains("none.yaml: cannot be read"), "{missing}");
    let variable =
        load_all(None, &[("RUMORMILL_FANOUT", "two")], &[]).expect_err("an invalid number").to_string();
    assert!(variable.starts_with("RUMORMILL_FANOUT: 'fanout' cannot be \"two\""), "{variable}");
    let variable = load_all(None, &[("RUMORMILL_FANUOT", "2")], &[]).expect_err("an unknown key").to_string();
    assert!(variable.contains("did you mean 'fanout'?"), "{variable}");
    let flag = load_all(None, &[], &["--fanout", "65"]).expect_err("out of range");
    assert_eq!(flag.origin, "--fanout");
}

#[test]
fn demo_reads_only_browser_settings_from_the_environment() {
    let variables =
        [("RUMORMILL_ORIGINS", "http://a:1, http://b:2"), ("RUMORMILL_NAME", "a"), ("RUMORMILL_ODD", "")];
    let variables = variables.map(|(name, value)| (name.into(), value.into()));
    let args =
        DashboardServingArgs { allowed_hosts: vec!["c".to_owned()], ..DashboardServingArgs::default() };
    let DashboardSettings { directory: folder, allowed_origins: origins, allowed_hosts: hosts } =
        load_dashboard_settings(&args, variables).expect("valid");
    assert_eq!(folder, None);
    assert_eq!(
        (origins, hosts),
        (vec!["http://a:1".to_owned(), "http://b:2".to_owned()], vec!["c".to_owned()])
    );
}

#[test]
fn kubernetes_service_variables_are_ignored() {
    let injected = [
        ("RUMORMILL_SERVICE_HOST", "10.0.0.1"),
        ("RUMORMILL_SERVICE_PORT", "7700"),
        ("RUMORMILL_SERVICE_PORT_GOSSIP", "7700"),
        ("RUMORMILL_PORT", "tcp://10.0.0.1:7700"),
        ("RUMORMILL_PORT_7700_TCP", "tcp://10.0.0.1:7700"),
        ("RUMORMILL_PORT_7700_TCP_PROTO", "tcp"),
        ("RUMORMILL_URL", "http://127.0.0.1:1"),
        ("RUMORMILL_TOKEN", "t0ken"),
    ];
    assert_eq!(load_all(None, &injected, &[]).expect("the variables are ignored").listen, DEFAULT_LISTEN);
}

#[test]
fn printed_configuration_round_trips() {
    let folder = temp_dir();
    let first = load_all(None, &[("RUMORMILL_NAME", "a")], &["--interval-ms", "5000", "--join", "b:1"])
        .expect("valid");
    let printed = as_yaml(&first.value_origins);
    assert!(printed.contains("# RUMORMILL_NAME"), "{printed}");
    assert!(printed.contains("# --interval-ms"), "{printed}");
    let again = load_all(Some(&write_file(&folder, "printed.yaml", &printed)), &[], &[]).expect("valid");
    assert_eq!(
        (again.name, again.join, again.tuning),
        (first.name.clone(), first.join.clone(), first.tuning)
    );
    assert_eq!(as_json(&first.value_origins)["interval_ms"]["value"], 5_000);
    assert_eq!(
        as_json(&first.value_origins)["name"],
        serde_json::json!({ "value": "a", "origin": "RUMORMILL_NAME" })
    );
}

#[test]
fn every_key_is_documented() {
    let text = include_str!("../../../../../docs/reference/configuration.md");
    for key in all_keys() {
        assert!(
            text.contains(&format!("| `{}` |", key.name)),
            "{} is not in docs/reference/configuration.md",
            key.name
        );
    }
}

#[test]
fn ordinary_spellings_are_accepted() {
    let folder = temp_dir();
    let yaml = "join: a:7700\ntags: {Zone: eu-1, rack: 7}\nstore_bytes_max: 512MB\ndrain_ms: 1.5s\n";
    let toml =
        "join = 'a:7700'\nstore_bytes_max = '512MB'\ndrain_ms = '1.5s'\n[tags]\nZone = 'eu-1'\nrack = 7\n";
    for file in [write_file(&folder, "node.yaml", yaml), write_file(&folder, "node.toml", toml)] {
        let variables = [("RUMORMILL_HISTORY_BYTES_MAX", "1MiB")];
        let flags = ["--store-memory-max", "1GiB", "--leave-timeout", "1m30s"];
        let settings = load_all(Some(&file), &variables, &flags).expect("valid settings");
        assert_eq!(settings.join, ["a:7700"]);
        assert_eq!(settings.tags, Tags::from([("Zone".into(), "eu-1".into()), ("rack".into(), "7".into())]));
        assert_eq!(settings.store_bytes_max, 512_000_000);
        assert_eq!(settings.history_bytes_max, Some(1 << 20));
        assert_eq!(settings.store_memory_max, Some(1 << 30));
        assert_eq!(settings.drain_ms, 1_500);
        assert_eq!(settings.leave_timeout_ms, 90_000);

        let settings = load_all(Some(&file), &[], &["--tag", "a=b"]).expect("valid settings");
        assert_eq!(settings.tags, Tags::from([("a".into(), "b".into())]));
    }
}

#[test]
fn flag_that_another_setting_would_override_is_an_error() {
    let folder = temp_dir();
    let file = write_file(&folder, "a.yaml", "insecure: true\ndata_dir: data");
    for flags in [&["--key-file", "key"][..], &["--in-memory"]] {
        let error = load_all(Some(&file), &[], flags).expect_err("a contradiction");
        assert_eq!(error.origin, flags[0]);
        assert!(error.reason.contains("a.yaml; remove one of them"), "{error}");
    }
    let variables = [("RUMORMILL_KEY_FILE", "key"), ("RUMORMILL_IN_MEMORY", "true")];
    assert!(load_all(Some(&file), &variables, &[]).is_ok());
    assert!(load_all(None, &[("RUMORMILL_INSECURE", "false")], &["--key-file", "key"]).is_ok());
}

#[test]
fn empty_file_is_an_error_unless_it_has_a_comment() {
    let folder = temp_dir();
    for name in ["a.yaml", "a.toml"] {
        let load = |text| load_all(Some(&write_file(&folder, name, text)), &[], &[]);
        for text in ["", " \r\n", "\u{feff}"] {
            assert!(load(text).expect_err("no settings").reason.contains("empty"), "{text:?}");
        }
        assert!(load("# The defaults\n").is_ok());
    }
}

#[test]
fn name_with_an_upper_case_radix_prefix_is_text() {
    let folder = temp_dir();
    let settings = load_all(Some(&write_file(&folder, "a.yaml", "name: 0XFF")), &[], &[]);
    assert_eq!(settings.expect("a valid file").name.as_deref(), Some("0XFF"));
}

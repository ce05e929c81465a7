use super::{rumormill, succeeds};
use rumormill_testkit::cluster::use_default_cluster;
use serde_json::{Value, json};

/// Runs a scenario, and returns the output with single spaces between the columns.
fn run(scenario: &Value, options: &[&str]) -> String {
    use_default_cluster();
    let directory = tempfile::tempdir().expect("create a directory");
    let path = directory.path().join("scenario.json");
    std::fs::write(&path, scenario.to_string()).expect("write the scenario");
    let output = succeeds(&[&["sim", "run", path.to_str().expect("a UTF-8 path")], options].concat());
    output.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n").collect()
}

fn write(at_us: u64) -> Value {
    json!({"at_us": at_us, "act": {"set": {"node": 0, "key": "color", "value": at_us}}})
}

/// Returns a scenario that ends 100 ms after a zone was cut off.
fn short_cut() -> Value {
    json!({"nodes": 6, "until_us": 3_100_000, "network": {"latency": {"fixed": 1_000}}, "acts": [
        {"at_us": 0, "act": {"zones": {"sizes": [4], "latency": {"fixed": 40_000}}}},
        write(2_000_000),
        {"at_us": 3_000_000, "act": {"cut-zone": {"zone": 1}}},
        write(3_000_000),
    ]})
}

#[test]
fn unfinished_write_and_undetected_failure_are_shown_as_such() {
    let output = run(&short_cut(), &[]);
    for expected in [
        "\n3.000 s 0 color unfinished: on 4 of 6 nodes",
        "\n3.000 s cut-zone 4 to 5 never never: on 0 of 4 when the run ended\n",
        "\nFalse deaths: none\n",
        "\nbetween 0 and 1 ",
        "\nBytes exclude TCP, TLS and WebSocket headers.\n\ntrace hash ",
        ": every property holds\n",
    ] {
        assert!(output.contains(expected), "{expected:?} is not in\n{output}");
    }
}

#[test]
fn json_has_null_for_a_time_that_was_not_reached() {
    let report: Value = serde_json::from_str(&run(&short_cut(), &["--json"])).expect("one value");
    assert!(report["trace_hash"].is_string(), "{report}");
    let measurements = &report["measurements"];
    assert!(measurements["writes"][0]["everywhere_after_us"].is_u64(), "{report}");
    assert_eq!(measurements["writes"][1].get("everywhere_after_us"), Some(&Value::Null));
    assert_eq!(measurements["failures"][0]["kind"], "cut-zone");
    assert_eq!(measurements["failures"][0].get("down_after_us"), Some(&Value::Null));
    assert!(measurements["traffic"]["zones"][1]["bytes"].is_u64(), "{report}");
}

#[test]
fn long_lists_are_summarised() {
    let halts =
        (4..24).map(|node| json!({"at_us": 2_000_000 + node * 1_000, "act": {"halt": {"node": node}}}));
    let acts: Vec<Value> = (0..20).map(write).chain(halts).collect();
    let scenario = json!({"nodes": 24, "until_us": 2_100_000, "network": {"loss_ppm": 1}, "acts": acts});
    let output = run(&scenario, &[]);
    assert!(output.starts_with("Writes that reached all running nodes: 20 of 20 (median "), "{output}");
    assert!(output.contains("\n2.004 s to 2.023 s halt 4 to 23 never never\n"), "{output}");
    assert!(output.contains("message loss, whereas TCP retransmits"), "{output}");
    assert!(output.lines().count() < 15, "{output}");
}

#[test]
fn action_after_the_end_is_reported() {
    let directory = tempfile::tempdir().expect("create a directory");
    let path = directory.path().join("late.json");
    let scenario = json!({"nodes": 2, "until_us": 1_000_000, "acts": [write(9_000_000)]});
    std::fs::write(&path, scenario.to_string()).expect("write the scenario");
    let output = rumormill(&["sim", "run"]).arg(&path).output().expect("run rumormill");
    assert!(String::from_utf8_lossy(&output.stderr).contains("raise until_us"), "{output:?}");
}

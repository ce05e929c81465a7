//! Sends the example requests of `docs/reference/http-api.md` to a node, and formats them with their responses.

use rumormill_node::builder::DEFAULT_LISTEN;
use rumormill_testkit::http;
use serde_json::Value;
use std::collections::BTreeMap;

/// Replace the values that differ in each run.
const TIME_MS: u64 = 1_769_868_000_000;
const HASH: &str = "5f0c1e9a7b3d2c48";

/// Returns the examples of each route as Markdown. The node at `address` must be empty.
pub(crate) fn record(address: &str) -> BTreeMap<String, String> {
    let mut examples = BTreeMap::<String, String>::new();
    let mut add = |method: &str, route: &str, argument: &str, body: &str, status: u16| {
        let (fixed_part, _) = route.split_once('{').unwrap_or((route, ""));
        let path = format!("/api/v1/{fixed_part}{argument}");
        let response = http::send(address, method, &path, None, body).expect("the node responds");
        assert_eq!(response.status, status, "{method} {path}: {}", response.body);
        let command = format_command(method, &path, body);
        let json = format_response(&response.body.replace(address, DEFAULT_LISTEN));
        let section = examples.entry(format!("{method} /api/v1/{route}")).or_default();
        *section +=
            &format!("\nExample, with status {status}:\n\n```sh\n{command}\n```\n\n```json\n{json}\n```\n");
    };
    add("GET", "members", "", "", 200);
    add("GET", "owners/{key}", "cron", "", 200);
    add("PUT", "keys/{key}", "app/mode", r#"{"value": "dark"}"#, 200);
    add("GET", "keys/{key}", "app/mode", "", 200);
    add("GET", "keys/{key}", "app/missing", "", 404);
    add("GET", "keys", "?prefix=app/", "", 200);
    add("GET", "history/keys/{key}", "app/mode", "", 200);
    add("DELETE", "keys/{key}", "app/mode", "", 200);
    add("POST", "rollback/keys/{key}", "app/mode", "{}", 200);
    add("POST", "counters/{name}", "hits", r#"{"by": 3}"#, 200);
    add("GET", "counters/{name}", "hits", "", 200);
    add("POST", "sets/{name}", "admins", r#"{"add": "alice"}"#, 200);
    add("GET", "sets/{name}", "admins", "", 200);
    add("POST", "services", "", r#"{"name": "shop", "port": 8080}"#, 200);
    add("GET", "services", "", "", 200);
    add("DELETE", "services/{name}", "shop", "", 200);
    add("PATCH", "config", "", r#"{"fanout": 2}"#, 200);
    examples
}

fn format_command(method: &str, path: &str, body: &str) -> String {
    let mut command = "curl".to_owned();
    if method != "GET" {
        command += &format!(" -X {method}");
    }
    command += &format!(" 'http://{DEFAULT_LISTEN}{path}'");
    if !body.is_empty() {
        command += &format!(" \\\n  -H 'Content-Type: application/json' -d '{body}'");
    }
    command
}

fn format_response(body: &str) -> String {
    let mut response: Value = serde_json::from_str(body).expect("the response is JSON");
    replace_varying_values("", &mut response);
    response.sort_all_objects();
    format!("{response:#}")
}

/// Replaces the times and hashes in the value of the field `name`.
fn replace_varying_values(name: &str, value: &mut Value) {
    match (name, value) {
        (_, Value::Object(fields)) => {
            for (name, field) in fields {
                replace_varying_values(name, field);
            }
        }
        (_, Value::Array(items)) => {
            for item in items {
                replace_varying_values(name, item);
            }
        }
        ("stamp_us" | "at_us" | "local_us", Value::Number(time)) => *time = (TIME_MS * 1_000).into(),
        ("generation" | "incarnation", Value::Number(time)) => *time = TIME_MS.into(),
        ("version" | "id" | "plan", Value::String(text)) if text.len() == HASH.len() => HASH.clone_into(text),
        _ => {}
    }
}

//! Checks that every route, command and library call is classified exactly once.

use super::*;
use crate::Node;
use crate::client::Client;
use serde_json::Value;
use std::fs;
use std::path::Path;

#[track_caller]
fn assert_classified(mut actual: Vec<String>, list: impl Fn(&Rule) -> &'static [&'static str]) {
    let mut classified: Vec<&str> = RULES.iter().flat_map(list).copied().collect();
    classified.sort_unstable();
    actual.sort_unstable();
    assert_eq!(actual, classified, "decide in `gate::RULES` what each operation needs");
}

/// Returns the contents of all source files below a directory of this package.
fn sources(directory: impl AsRef<Path>) -> Vec<String> {
    let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(directory)).expect("a directory");
    let read = |path: &Path| match path.is_dir() {
        true => sources(path),
        false => vec![fs::read_to_string(path).expect("a source file")],
    };
    entries.flat_map(|entry| read(&entry.expect("a directory entry").path())).collect()
}

#[cfg(feature = "dns")]
#[tokio::test]
async fn every_route_is_classified() {
    let node = Node::builder().listen("127.0.0.1:0").start().await.expect("the node starts");
    let client = Client::new(&node.url()).expect("a valid URL");
    let document: Value = client.get("openapi.json").await.expect("the node describes its API");
    let undocumented =
        ["/healthz", "/readyz", "/metrics", "/gossip", "/observe", "/api/v1/openapi.json", "/seat"];
    let plain_routes: usize = sources("src/http").iter().map(|text| text.matches(".route(").count()).sum();
    assert_eq!(plain_routes, undocumented.len(), "classify the new route, and list it in this test");
    let mut routes = undocumented.map(|path| format!("GET {path}")).to_vec();
    for (path, methods) in document["paths"].as_object().expect("an object") {
        let methods = methods.as_object().expect("an object").keys();
        routes.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
    }
    assert_classified(routes, |rule| rule.routes);
}

#[test]
fn every_route_resolves_to_its_own_rule() {
    for rule in &RULES {
        for route in rule.routes {
            let (method, path) = route.split_once(' ').expect("a method and a path");
            assert_eq!(route_need(method, path), rule.need, "{route}");
        }
    }
    assert_eq!(route_need("HEAD", "/readyz"), Need::Nothing);
    assert_eq!(route_need("GET", "/index.html"), Need::Nothing);
    assert_eq!(route_need("GET", "/api/v1/unlisted"), Need::Ready);
}

/// Another test keeps the CLI reference equal to the program's help.
#[test]
fn every_command_is_classified() {
    let reference =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/cli.md")).expect("a file");
    let headings = reference.lines().filter_map(|line| line.strip_prefix('#')?.split_once("rumormill "));
    let commands = headings.map(|(_, name)| name.trim_end_matches('`')).filter(|name| !name.contains(' '));
    assert_classified(commands.map(str::to_owned).collect(), |rule| rule.commands);
}

#[test]
fn every_library_call_is_classified() {
    let sources = sources("src");
    let blocks = sources.iter().flat_map(|text| text.split("\nimpl NodeHandle {").skip(1));
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "}"));
    let signatures = lines.filter_map(|line| line.strip_prefix("    pub ")?.split_once("fn "));
    let names = signatures.filter_map(|(_, signature)| signature.split(['(', '<']).next());
    assert_classified(names.map(str::to_owned).collect(), |rule| rule.calls);
}

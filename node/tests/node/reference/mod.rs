//! Checks that the generated pages of the manual match the code. To regenerate them, run:
//!
//! ```text
//! UPDATE_DOCS=1 cargo test --test node reference::
//! ```

mod actions;
mod cli;
mod examples;
mod http;

use crate::support::plain_node;
use rumormill_node::client::Client;
use rumormill_testkit::cluster::use_default_cluster;
use std::path::Path;
use std::{env, fs};

/// The command that regenerates the pages.
const UPDATE: &str = "UPDATE_DOCS=1 cargo test --test node reference::";

#[test]
fn cli_reference_matches_help_output() {
    check("reference/cli.md", &cli::page());
}

#[test]
fn action_reference_matches_the_types() {
    check("reference/actions.md", &actions::page());
}

#[tokio::test]
async fn http_reference_matches_openapi_document() {
    use_default_cluster();
    let node = plain_node().name("a").insecure().start().await.expect("the node starts");
    let client = Client::new(&format!("http://{}", node.local_addr())).expect("the URL is valid");
    let document = client.get("openapi.json").await.expect("the node serves its OpenAPI document");
    node.ready().await.expect("the node runs");
    let address = node.local_addr().to_string();
    let recording = tokio::task::spawn_blocking(move || examples::record(&address));
    let examples = recording.await.expect("all examples succeed");
    node.shutdown_now().await;
    check("reference/http-api.md", &http::page(&document, examples));
}

/// Compares `docs/{name}` with `content`, after overwriting the file if `UPDATE_DOCS` is set.
fn check(name: &str, content: &str) {
    let expected = format!("<!-- Generated file. To update it, run: {UPDATE} -->\n\n{content}");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(name);
    if env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, &expected).expect("the page is writable");
    }
    let actual = fs::read_to_string(&path).expect("the page exists");
    let difference = actual.lines().zip(expected.lines()).find(|(actual, expected)| actual != expected);
    assert!(
        actual.lines().eq(expected.lines()),
        "docs/{name} is out of date; run `{UPDATE}`\nfirst difference (page, code): {difference:#?}"
    );
}

//! Runs the quick start in `docs/reference/clients.md` from the text of the page. Only the address and the token are replaced.

use rumormill_e2e::{Browser, FileServer, Guard, Server, free_address, shell, temp_dir, until};
use serde_json::json;
use std::{fs, path::PathBuf, process::Command, time::Duration};
use tempfile::TempDir;

const PAGE: &str = include_str!("../../../../docs/reference/clients.md");

const LIMIT: Duration = Duration::from_secs(60);

const SHOP: &str = "shop: 127.0.0.1 8080";

const TURN_ON: &str = "rumormill set flags/checkout true --value-json";

/// Returns the first code block in a language.
fn example(language: &str) -> &'static str {
    let (_, rest) = PAGE.split_once(&format!("```{language}\n")).expect("the page has such a block");
    let (code, _) = rest.split_once("```").expect("the block ends");
    assert!(code.lines().count() <= 20, "the {language} example is too long");
    code
}

/// A node with a cluster key, on which the page's shell commands have run.
struct Setup {
    directory: TempDir,
    address: String,
    node: Option<Server>,
    token: String,
}

impl Setup {
    async fn start() -> Self {
        let mut setup =
            Self { directory: temp_dir(), address: free_address(), node: None, token: String::new() };
        setup.run("rumormill keygen");
        setup.restart_node().await;
        setup.token = setup.run(&format!("{{ {} }} >/dev/null; printenv APP_TOKEN", example("sh")));
        setup
    }

    async fn restart_node(&mut self) {
        self.node = None;
        self.node = Some(Server::node(&self.address, &["--key-file", &self.key_file()]).await);
    }

    fn key_file(&self) -> String {
        self.directory.path().join("key").display().to_string()
    }

    fn run(&self, script: &str) -> String {
        let variables =
            format!("RUMORMILL_URL=http://{} RUMORMILL_KEY_FILE='{}'", self.address, self.key_file());
        shell(&format!("set -e; export {variables}; {script}"))
    }

    fn save_example(&self, code: &str, file: &str) -> PathBuf {
        let code = code.replace("127.0.0.1:7700", &self.address);
        let code = code.replace("\"TOKEN\"", &format!("\"{}\"", self.token));
        let path = self.directory.path().join(file);
        fs::write(&path, code).expect("failed to write the example");
        path
    }

    fn serve_page(&self, page: &str) -> FileServer {
        self.save_example(page, "index.html");
        FileServer::start(self.directory.path(), "/")
    }
}

async fn check_program(interpreter: &str, language: &str, file: &str) {
    let setup = Setup::start().await;
    setup.run(
        "rumormill service add shop --id failing --port 1 --health down; rumormill service add db --port 2",
    );
    let mut command = Command::new(interpreter);
    command.arg(setup.save_example(example(language), file)).env("APP_TOKEN", &setup.token);
    let program = Guard::start(interpreter, command.env("no_proxy", "*").env("NODE_NO_WARNINGS", "1"));
    let mut expected = vec![SHOP];
    let mut wait_for_line = async |line| {
        expected.push(line);
        until(line, LIMIT, async || (program.lines() == expected).then_some(())).await;
    };
    wait_for_line("checkout: off").await;
    setup.run(TURN_ON);
    wait_for_line("checkout: on").await;
    setup.run("rumormill del flags/checkout");
    wait_for_line("checkout: off").await;
}

#[tokio::test]
async fn python_example_finds_the_service_and_tracks_the_flag() {
    check_program("python3", "python", "example.py").await;
}

#[tokio::test]
async fn node_example_finds_the_service_and_tracks_the_flag() {
    check_program("node", "js", "example.mjs").await;
}

#[tokio::test]
async fn browser_example_tracks_the_service_and_the_flag_across_a_restart() {
    check_page(example("html")).await;
}

#[tokio::test]
async fn browser_example_also_works_with_heartbeats() {
    let (head, rest) = example("html").split_once("function watch").expect("the page defines `watch`");
    let (_, tail) = rest.split_once("\n  }\n").expect("the function ends");
    check_page(&[head, example("javascript"), tail].concat()).await;
}

async fn check_page(page: &str) {
    let mut setup = Setup::start().await;
    let server = setup.serve_page(page);
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.text("#shop", |text| text == SHOP).await;
    browser.text("#checkout", |text| text == "checkout: off").await;
    setup.run(TURN_ON);
    browser.text("#checkout", |text| text == "checkout: on").await;
    setup.run("rumormill service add shop --port 9090");
    browser.text("#shop", |text| text == "shop: 127.0.0.1 9090").await;

    // The node has no data directory, so it returns without the flag and the service.
    setup.restart_node().await;
    browser.text("#checkout", |text| text == "checkout: off").await;
    browser.text("#shop", |text| text == "shop:").await;
}

#[tokio::test]
async fn write_from_one_of_twenty_watching_tabs_reaches_all() {
    const TABS: usize = 20;
    let mut setup = Setup::start().await;
    setup.token = setup.run("rumormill token --role write --prefix flags/");
    let server = setup.serve_page(example("html"));
    let browser = Browser::start().await;
    browser.open(&server.url()).await;
    browser.script("window.tabs = [window]", vec![]).await;
    for _ in 1..TABS {
        browser.script("tabs.push(open(location.href))", vec![]).await;
    }
    let wait_for_all = async |text: &str| {
        let read = "return tabs.map((tab) => tab.document.getElementById('checkout')?.textContent)";
        let expected = json!(vec![text; TABS]);
        until(text, LIMIT, async || (browser.script(read, vec![]).await == expected).then_some(())).await;
    };
    wait_for_all("checkout: off").await;

    let write = "const [address, token] = arguments;
        const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
        const options = { method: 'PUT', headers, body: JSON.stringify({ value: true }) };
        return fetch(`http://${address}/api/v1/keys/flags/checkout`, options).then((response) => response.status)";
    assert_eq!(browser.script(write, vec![json!(setup.address), json!(setup.token)]).await, 200);
    wait_for_all("checkout: on").await;
    browser.script("for (const tab of tabs.slice(1)) tab.close()", vec![]).await;
}

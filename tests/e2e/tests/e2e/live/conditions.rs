//! The page and `rumormill status` make the same statement about a node in each of its conditions.

use super::page::{
    LIMIT, count, fill, open_tab, texts, wait_for_connected_node, wait_for_count, wait_for_element,
    wait_for_state, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Server, free_address, shell, temp_dir, until};
use std::fs;
use tempfile::TempDir;

/// A node with a data directory and a fixed address.
struct Machine {
    name: &'static str,
    address: String,
    directory: TempDir,
    process: Option<Server>,
}

impl Machine {
    fn new(name: &'static str) -> Self {
        Self { name, address: free_address(), directory: temp_dir(), process: None }
    }

    async fn start(&mut self, flags: &[&str]) {
        self.kill();
        let data = self.directory.path().join("data").display().to_string();
        let usual = ["--name", self.name, "--data-dir", &data, "--interval-ms", "200"];
        self.process = Some(Server::node(&self.address, &[&usual, flags].concat()).await);
    }

    fn kill(&mut self) {
        self.process = None;
    }

    fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    fn run(&self, command: &str) -> String {
        shell(&format!("rumormill {command} --url {}", self.url()))
    }

    /// Returns the row `condition` of `rumormill status`.
    fn statement(&self) -> String {
        let status = self.run("status");
        status.lines().find_map(|row| row.strip_prefix("condition ")).expect("status has the row").to_owned()
    }

    async fn wait_until(&self, kind: &str) {
        until(&format!("{} to be {kind}", self.name), LIMIT, async || {
            self.statement().starts_with(kind).then_some(())
        })
        .await;
    }

    async fn open_in(&self, browser: &Browser) {
        browser.open("about:blank").await;
        browser.open(&self.run("dashboard")).await;
        wait_for_connected_node(browser, self.name).await;
    }

    /// Waits until the node is in the condition `kind`, and the notice has all words of the command's statement.
    async fn assert_shown(&self, browser: &Browser, kind: &str) {
        self.wait_until(kind).await;
        let words = |text: &str| text.to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), "");
        until(&format!("the page to say that {} is {kind}", self.name), LIMIT, async || {
            let stated = format!("{} is {}", self.name, self.statement());
            (words(&texts(browser, &by_testid("live-condition")).await.concat()) == words(&stated))
                .then_some(())
        })
        .await;
        wait_for_count(
            browser,
            "[data-testid=status-chip].tone-good, .live-all-clear, [data-testid=live-empty], .join-hint",
            0,
        )
        .await;
    }

    async fn assert_well(&self, browser: &Browser) {
        self.wait_until("well").await;
        wait_for_count(browser, &by_testid("live-condition"), 0).await;
        wait_for_element(browser, "[data-testid=status-chip].tone-good").await;
    }
}

#[tokio::test]
async fn waiting_node_claims_no_absence_and_explains_why_it_accepts_no_token() {
    let [mut seed, mut node] = ["c", "d"].map(Machine::new);
    node.start(&["--join", &seed.url()]).await;
    until("the wait for the seed", LIMIT, async || node.statement().contains(&seed.address).then_some(()))
        .await;
    let browser = Browser::start().await;
    node.open_in(&browser).await;
    for tab in ["overview", "nodes", "services", "events", "gossip", "keys"] {
        open_tab(&browser, tab).await;
        node.assert_shown(&browser, "waiting").await;
        wait_for_text(&browser, "status-chip", &["d is waiting"]).await;
        let text = texts(&browser, &by_testid("live")).await.concat();
        for claim in ["No failures", "in sync", "No keys", "No services", "No incidents", "Failed to load"] {
            assert!(!text.replace("0 in sync", "").contains(claim), "{tab}: {text}");
        }
    }
    wait_for_text(&browser, "live-write-warning", &["d is waiting", "may replace a value"]).await;
    with_axe(&browser).await;
    check(&browser, "live-waiting").await;

    // A reloaded page has only a token.
    browser.reload().await;
    let statement = node.statement();
    wait_for_text(&browser, "live-failure", &[&statement.replace('`', "")]).await;
    with_axe(&browser).await;
    check(&browser, "live-waiting-sign-in").await;
    let response = reqwest::get(format!("{}/readyz", node.url())).await.expect("a response");
    assert!(
        response.text().await.expect("a body").contains("the node is waiting (it has never synchronised")
    );

    seed.start(&[]).await;
    node.wait_until("well").await;
    browser.reload().await;
    node.assert_well(&browser).await;
    assert_eq!(count(&browser, &by_testid("live-write-warning")).await, 0);
}

#[tokio::test]
async fn node_is_cut_off_after_an_outage_until_its_peers_return_or_are_given_up() {
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(Machine::new);
    a.start(&[]).await;
    b.start(&["--join", &a.url()]).await;
    c.start(&["--join", &a.url()]).await;
    for machine in [&a, &b] {
        until("three members", LIMIT, async || machine.run("status").contains("3 alive").then_some(())).await;
        machine.wait_until("well").await;
        // The commit of a write saves the peers too.
        machine.run("set k v");
    }
    for machine in [&mut a, &mut b, &mut c] {
        machine.kill();
    }
    a.start(&[]).await;
    let browser = Browser::start().await;
    a.open_in(&browser).await;
    a.assert_shown(&browser, "cut off").await;
    assert!(a.run("status").starts_with("incident  unknown"));
    with_axe(&browser).await;
    check(&browser, "live-cut-off").await;

    b.start(&[]).await;
    until("b to return", LIMIT, async || (!a.statement().contains(&b.address)).then_some(())).await;
    a.assert_shown(&browser, "cut off").await;
    assert!(a.statement().contains(&c.address));
    a.run("accept-loss");
    browser.text(&by_testid("status-chip"), |text| text.ends_with(": b is cut off")).await;
    b.run("accept-loss");
    a.assert_well(&browser).await;
}

#[tokio::test]
async fn node_is_refused_by_another_cluster_and_held_back_by_a_restored_one() {
    let [mut rebuilt, mut other, mut node] = ["a", "o", "x"].map(Machine::new);
    for machine in [&mut other, &mut node] {
        machine.start(&[]).await;
        machine.run("set color blue");
    }
    let backup = node.directory.path().join("all.jsonl");
    fs::write(&backup, node.run("backup") + "\n").expect("failed to write the backup");
    node.start(&["--join", &other.url()]).await;
    let browser = Browser::start().await;
    node.open_in(&browser).await;
    node.assert_shown(&browser, "refused").await;
    browser.open(&format!("{}/", node.url())).await;
    browser.script("sessionStorage.clear(); localStorage.clear()", vec![]).await;
    browser.reload().await;
    wait_for_state(&browser, "sign-in").await;
    fill(&browser, &by_testid("live-credential"), &shell("rumormill token --role admin")).await;
    click(&browser, "live-sign-in-submit").await;
    wait_for_text(&browser, "live-failure", &[&node.statement().replace('`', "")]).await;

    other.kill();
    rebuilt.start(&[]).await;
    rebuilt.run(&format!("restore {}", backup.display()));
    node.start(&["--join", &rebuilt.url()]).await;
    node.open_in(&browser).await;
    node.assert_shown(&browser, "held back").await;
}

#[tokio::test]
async fn node_is_syncing_during_its_first_copy_and_incomplete_after_a_loss() {
    let [mut source, mut node] = ["a", "b"].map(Machine::new);
    source.start(&["--limiter", r#"{"bucket":{"capacity":4,"refill_per_s":2,"reserve":1}}"#]).await;
    let line = |number| {
        format!(r#"{{"key":"k{number}","kind":"register","value":"{}"}}"#, "x".repeat(30_000)) + "\n"
    };
    let keys = source.directory.path().join("keys.jsonl");
    fs::write(&keys, (0..100).map(line).collect::<String>()).expect("failed to write the keys");
    source.run(&format!("restore --import {}", keys.display()));
    node.start(&["--join", &source.url()]).await;
    node.wait_until("syncing").await;
    source.kill();
    let browser = Browser::start().await;
    node.open_in(&browser).await;
    node.assert_shown(&browser, "syncing").await;

    let mut damaged = Machine::new("c");
    damaged.start(&[]).await;
    damaged.run("set k v");
    damaged.kill();
    fs::remove_file(damaged.directory.path().join("data/state.wal")).expect("the node has a log");
    damaged.start(&[]).await;
    damaged.open_in(&browser).await;
    damaged.assert_shown(&browser, "incomplete").await;
    damaged.run("accept-loss");
    damaged.assert_well(&browser).await;
}

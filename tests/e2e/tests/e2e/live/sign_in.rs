//! Signing in to a cluster that has a key, the permissions of each role, and the suggested commands.

use super::CONTENT;
use super::member::join;
use super::page::{
    LIMIT, MockServer, QUICK, address, click_in_menu, confirm, connect_to, count, fill, kill,
    open_second_tab, open_tab, put, select_key, select_node, set_in_page, submit_write, texts, view,
    wait_for_all_nodes, wait_for_connected_node, wait_for_count, wait_for_element, wait_for_member_count,
    wait_for_members, wait_for_outcome, wait_for_role, wait_for_script, wait_for_state, wait_for_text,
    wait_for_value,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Certificate, Cluster, Server, free_address, shell, until};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;

/// Serves the dashboard with Python, and connects to the node at `address`, which demands a credential.
async fn sign_in_page(address: &str) -> (Server, Browser) {
    let server = Server::python().await;
    let browser = Browser::start().await;
    browser.open(&format!("{}#/live", server.url())).await;
    connect_to(&browser, address).await;
    wait_for_state(&browser, "sign-in").await;
    (server, browser)
}

async fn submit(browser: &Browser, credential: &str) {
    fill(browser, &by_testid("live-credential"), credential).await;
    click(browser, "live-sign-in-submit").await;
}

/// Signs in, and checks that the page shows `role` and that the URL contains no credential.
pub(super) async fn sign_in(browser: &Browser, credential: &str, role: &str) {
    submit(browser, credential).await;
    wait_for_state(browser, "live").await;
    wait_for_role(browser, role).await;
    assert_url_has_no_credential(browser).await;
}

pub(super) async fn sign_out(browser: &Browser) {
    click_in_menu(browser, "live-sign-out").await;
    wait_for_state(browser, "sign-in").await;
    assert_eq!(count(browser, &by_testid("live-content-area")).await, 0, "the data is no longer shown");
}

async fn assert_url_has_no_credential(browser: &Browser) {
    let url = browser.script("return location.href", vec![]).await.to_string();
    assert!(!has_credential(&url), "{url}");
}

/// Returns `true` if `text` contains an access token or a login code.
fn has_credential(text: &str) -> bool {
    text.contains("rmt1.") || text.contains("rmc1.")
}

/// Returns the command that a hint shows.
async fn hint(browser: &Browser, name: &str) -> String {
    wait_for_text(browser, &format!("live-hint-{name}"), &["rumormill "]).await
}

#[tokio::test]
async fn sign_in_and_unsaved_input_survive_a_change_of_module_without_storage() {
    let cluster = Cluster::with_key(1, &QUICK).await;
    let link = shell(&format!("rumormill dashboard --url {}", cluster.url(0)));
    let browser = Browser::start().await;
    let deny = "for (const name of ['localStorage', 'sessionStorage'])
        Object.defineProperty(window, name, { get() { throw new DOMException('denied', 'SecurityError'); } });";
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": deny })).await;
    browser.open(&link).await;
    wait_for_role(&browser, "role admin").await;
    put(&cluster, 0, "color", json!("teal")).await;
    open_tab(&browser, "keys").await;
    select_key(&browser, "color").await;
    wait_for_script(&browser, CONTENT, json!("teal")).await;
    fill(&browser, &by_testid("live-content"), "unsaved").await;

    browser.script("location.hash = '#/lab?view=ring'", vec![]).await;
    wait_for_text(&browser, "lab", &["No writes yet"]).await;
    click(&browser, "place-live").await;
    wait_for_script(&browser, CONTENT, json!("unsaved")).await;
    click(&browser, "live-write-send").await;
    wait_for_all_nodes(&cluster, "keys/color", "value", json!("unsaved")).await;
}

#[tokio::test]
async fn link_signs_in_the_tab_that_asks_for_it() {
    let cluster = Cluster::with_key(1, &[]).await;
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    wait_for_state(&browser, "sign-in").await;

    let link = shell(&format!("rumormill dashboard --url {}", cluster.url(0)));
    browser.script("window.isSamePage = true; location.href = arguments[0]", vec![json!(link)]).await;
    wait_for_connected_node(&browser, "n1").await;
    assert_eq!(browser.script("return window.isSamePage", vec![]).await, true, "the link reloaded the page");
    assert_url_has_no_credential(&browser).await;

    with_axe(&browser).await;
    click(&browser, "more").await;
    wait_for_text(&browser, "live-role", &["role admin"]).await;
    check(&browser, "live-menu").await;
}

#[tokio::test]
async fn static_host_signs_in_by_token_and_by_link() {
    let cluster = Cluster::with_key(2, &QUICK).await;
    let node = address(&cluster, 0);
    let (_server, browser) = sign_in_page(&node).await;
    with_axe(&browser).await;
    check(&browser, "live-sign-in").await;

    let token = shell(&hint(&browser, "token").await);
    sign_in(&browser, &token, "role admin").await;
    set_in_page(&browser, "color", "teal").await;
    browser.reload().await;
    wait_for_value(&browser, "color", "teal").await;

    // Another server receives no credential, even if it demands one as a node does.
    let problem = r#"{"type":"/problems/no-token","cluster":"rumormill"}"#;
    let cors = "access-control-allow-origin: *\r\naccess-control-allow-headers: authorization\r\n";
    let other = MockServer::start("401 Unauthorized", cors, problem);
    connect_to(&browser, &other.address.to_string()).await;
    wait_for_text(&browser, "live-sign-in", &[&other.address.to_string()]).await;
    let requests = other.requests();
    assert!(requests.contains("GET /observe"), "{requests}");
    assert!(requests.contains("GET /api/v1/status"), "{requests}");
    assert!(!has_credential(&requests), "{requests}");
    assert!(!requests.contains("authorization"), "{requests}");
    connect_to(&browser, &node).await;
    wait_for_connected_node(&browser, "n1").await;

    sign_out(&browser).await;
    let stored = browser.script("return JSON.stringify([sessionStorage, localStorage])", vec![]).await;
    assert!(!has_credential(&stored.to_string()), "{stored}");
    browser.reload().await;
    wait_for_state(&browser, "sign-in").await;

    let link_command = hint(&browser, "link").await;
    let link = shell(&link_command);
    sign_in(&browser, &link, "role admin").await;
    browser.reload().await;
    wait_for_connected_node(&browser, "n1").await;
    sign_out(&browser).await;

    // Each invalid credential has its own message.
    let foreign = shell("rumormill token --cluster other");
    let expired = shell("rumormill token --for 1s");
    until("the token to expire", LIMIT, async || {
        let request = reqwest::Client::new().get(format!("{}api/v1/status", cluster.url(0)));
        (request.bearer_auth(&expired).send().await.ok()?.status() == 401).then_some(())
    })
    .await;
    shell(&format!("rumormill revoke {token} --url {}", cluster.url(0)));
    for (credential, message) in [
        ("password", "neither a token nor a dashboard link"),
        (&foreign, "The token is not valid"),
        (&expired, "The token has expired"),
        (&token, "The token was revoked"),
        (&link, "was already used"),
    ] {
        submit(&browser, credential).await;
        wait_for_text(&browser, "live-sign-in-error", &[message]).await;
    }

    // The address field rejects a token, and accepts a link.
    connect_to(&browser, &token).await;
    wait_for_text(&browser, "live-address-error", &["That is a token"]).await;
    assert_url_has_no_credential(&browser).await;
    connect_to(&browser, &shell(&link_command)).await;
    wait_for_connected_node(&browser, "n1").await;
    assert_url_has_no_credential(&browser).await;
}

#[tokio::test]
async fn failover_to_another_machine_uses_https_and_asks_for_a_sign_in() {
    // The demo creates the cluster key.
    drop(Cluster::with_key(1, &[]).await);
    let certificate = Certificate::self_signed();
    let start = async |name: &str, seeds: &[&str]| {
        let address = free_address();
        // This is a spelling of 127.0.0.1 that the nodes and the page take for the name of another machine.
        let host = address.replace("127.0.0.1", "0x7f000001");
        let advertised = format!("http://{host}");
        let arguments =
            [&["--name", name, "--advertise", &advertised], &certificate.flags()[..], seeds].concat();
        (Server::node(&address, &arguments).await, host)
    };
    let (first, first_host) = start("a", &[]).await;
    let (_second, second_host) = start("b", &["--join", &first.url()]).await;

    let browser = Browser::start().await;
    browser.devtools("Security.setIgnoreCertificateErrors", json!({ "ignore": true })).await;
    browser.open(&format!("https://{}/", first_host.replace("0x7f000001", "a.example"))).await;
    wait_for_state(&browser, "sign-in").await;
    let token = shell("rumormill token --role admin");
    sign_in(&browser, &token, "role admin").await;
    wait_for_text(&browser, "status-chip", &["2 nodes"]).await;

    drop(first);
    wait_for_text(&browser, "live-sign-in", &[&format!("https://{second_host}")]).await;
    assert_eq!(count(&browser, &by_testid("live-content-area")).await, 0, "the data is no longer shown");
    sign_in(&browser, &token, "role admin").await;
    wait_for_connected_node(&browser, "b").await;
    set_in_page(&browser, "color", "teal").await;
    wait_for_value(&browser, "color", "teal").await;
}

#[tokio::test]
async fn second_failover_asks_for_a_sign_in_at_a_member_that_has_joined_since_the_first() {
    // The demo creates the cluster key.
    drop(Cluster::with_key(1, &[]).await);
    let first = Server::node(&free_address(), &["--name", "a"]).await;
    let second = Server::node(&free_address(), &["--name", "b", "--join", &first.url()]).await;
    let browser = Browser::start().await;
    browser.open(&first.url()).await;
    wait_for_state(&browser, "sign-in").await;
    sign_in(&browser, &shell("rumormill token --role admin"), "role admin").await;
    wait_for_text(&browser, "status-chip", &["2 nodes"]).await;
    drop(first);
    wait_for_connected_node(&browser, "b").await;

    let third = Server::node(&free_address(), &["--name", "c", "--join", &second.url()]).await;
    open_tab(&browser, "nodes").await;
    wait_for_members(&browser, "down", 1).await;
    wait_for_members(&browser, "alive", 2).await;
    drop(second);
    wait_for_text(&browser, "live-sign-in", &[third.address()]).await;
}

#[tokio::test]
async fn hints_work_for_named_cluster_and_for_rejected_origin() {
    // The demo creates the cluster key.
    drop(Cluster::with_key(1, &[]).await);
    let node = Server::node(&free_address(), &["--cluster", "prod-eu"]).await;
    let (_server, browser) = sign_in_page(node.address()).await;
    for name in ["token", "link"] {
        sign_in(&browser, &shell(&hint(&browser, name).await), "role admin").await;
        let title = browser.client().title().await.expect("failed to read the title");
        assert!(title.contains("prod-eu"), "{title}");
        wait_for_text(&browser, "status-chip", &["prod-eu: 1 node, up"]).await;
        sign_out(&browser).await;
    }

    let address = free_address();
    let node = Server::node(&address, &["--insecure"]).await;
    connect_to(&browser, &address).await;
    let command = hint(&browser, "origin").await;
    assert!(command.contains(&address), "{command}");
    drop(node);
    let _node = Server::from_shell(&address, &command).await;
    click(&browser, "live-now").await;
    wait_for_text(&browser, "source-facts", &["Insecure"]).await;
    wait_for_state(&browser, "live").await;
}

#[tokio::test]
async fn role_and_scope_limit_what_a_session_sees_and_does() {
    let cluster = Cluster::with_key(4, &QUICK).await;
    wait_for_member_count(&cluster, "alive", 4).await;
    put(&cluster, 0, "app/color", json!("teal")).await;
    put(&cluster, 0, "billing/secret", json!("hidden")).await;
    kill(&cluster, 3).await;
    let (_server, browser) = sign_in_page(&address(&cluster, 0)).await;
    let open_node = async |name: &str, status: &str| {
        open_tab(&browser, "nodes").await;
        click(&browser, &format!("live-member-{name}")).await;
        wait_for_text(&browser, "live-node-heading", &[name, status]).await;
    };

    let scoped = shell("rumormill token --role write --name deploy-bot --prefix app/");
    sign_in(&browser, &scoped, "deploy-bot, role write on app/").await;
    put(&cluster, 0, "billing/later", json!("hidden")).await;
    set_in_page(&browser, "app/size", "3").await;
    wait_for_count(&browser, &by_testid("live-entry"), 2).await;
    for tab in ["overview", "nodes", "services", "keys", "events", "gossip"] {
        open_tab(&browser, tab).await;
        let text = texts(&browser, &by_testid("live")).await.concat();
        assert!(!text.contains("billing"), "{tab}: {text}");
        assert!(!text.contains("hidden"), "{tab}: {text}");
    }
    submit_write(&browser, "register", "other/key", "x").await;
    wait_for_outcome(&browser, "rejected", "other/key").await;
    let link = format!("#/live?node={}&tab=keys&key=billing/secret", address(&cluster, 0));
    browser.script("location.hash = arguments[0]", vec![json!(link)]).await;
    wait_for_text(&browser, "live-key-panel", &["outside the token’s scope"]).await;
    sign_out(&browser).await;

    sign_in(&browser, &shell("rumormill token --role read"), "role read").await;
    open_tab(&browser, "keys").await;
    select_key(&browser, "billing/secret").await;
    wait_for_text(&browser, "live-history", &["needs the admin role"]).await;
    wait_for_element(&browser, "[data-testid=live-write-send]:disabled").await;
    for (name, status) in [("n3", "alive"), ("n4", "down")] {
        open_node(name, status).await;
        assert_eq!(count(&browser, "[data-testid=live-leave], [data-testid=live-forget]").await, 0);
    }
    sign_out(&browser).await;

    sign_in(&browser, &shell("rumormill token --role admin"), "role admin").await;
    open_node("n4", "down").await;
    confirm(&browser, "live-forget").await;
    wait_for_member_count(&cluster, "left", 1).await;
    wait_for_text(&browser, "live-node-details", &["has been forgotten"]).await;
    open_node("n3", "alive").await;
    confirm(&browser, "live-leave").await;
    wait_for_text(&browser, "live-node-heading", &["n3", "left"]).await;
    wait_for_member_count(&cluster, "alive", 2).await;
}

#[tokio::test]
async fn dashboard_link_for_secured_cluster_works_once() {
    let cluster = Cluster::with_key(3, &["--interval-ms", "250", "--probe-ms", "400"]).await;
    let link = cluster.printed("Dashboard: ").await;
    assert!(link.contains("#code="), "{link}");
    let browser = Browser::start().await;
    browser.open(&link).await;
    wait_for_connected_node(&browser, "n1").await;
    assert_url_has_no_credential(&browser).await;
    set_in_page(&browser, "config/color", "teal").await;
    wait_for_value(&browser, "config/color", "teal").await;
    browser.screenshot("live-with-key").await;

    // The session survives a reload, and the tab can join the cluster.
    browser.reload().await;
    wait_for_connected_node(&browser, "n1").await;
    join(&browser).await;

    // The tab has a token for the other nodes, which also survives a reload.
    select_node(&browser, "n2").await;
    browser.reload().await;
    wait_for_connected_node(&browser, "n2").await;
    select_node(&browser, "n3").await;

    // A second tab works too, even with empty session storage.
    open_second_tab(&browser).await;
    wait_for_connected_node(&browser, "n3").await;
    browser.script("sessionStorage.clear()", vec![]).await;
    browser.reload().await;
    wait_for_connected_node(&browser, "n3").await;

    // A used link shows instructions for getting a new one.
    let late = Browser::start().await;
    late.open(&link).await;
    wait_for_text(&late, "live-sign-in", &["was already used", "rumormill dashboard"]).await;
    wait_for_state(&late, "sign-in").await;
    late.screenshot("live-used-link").await;
}

#[tokio::test]
async fn no_dialog_simulation_or_replay_outlasts_the_access_to_its_cluster() {
    let cluster = Cluster::with_key(2, &[]).await;
    put(&cluster, 0, "app/code", json!("first-secret")).await;
    put(&cluster, 0, "app/code", json!("second-secret")).await;
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    let go_to = async |section: &str| {
        browser.script("location.hash = '#/' + arguments[0]", vec![json!(section)]).await
    };
    for is_revoked in [false, true] {
        go_to("live").await;
        wait_for_state(&browser, "sign-in").await;
        let token = shell("rumormill token --role admin");
        sign_in(&browser, &token, "role admin").await;
        if is_revoked {
            join(&browser).await;
        }
        open_tab(&browser, "gossip").await;
        view(&browser, "ring").await;
        click(&browser, "live-lab-copy").await;
        wait_for_text(&browser, "lab-model", &[&format!("cluster {}", cluster_name())]).await;
        go_to("live").await;
        click_in_menu(&browser, "live-share").await;
        click(&browser, "live-replay").await;
        wait_for_text(&browser, "recording-facts", &[&format!("cluster {}", cluster_name())]).await;

        go_to("live").await;
        if is_revoked {
            open_tab(&browser, "events").await;
            fill(&browser, &by_testid("live-filter-prefix"), "app/").await;
            wait_for_count(&browser, &by_testid("live-change"), 2).await;
            click(&browser, "live-undo").await;
            wait_for_text(&browser, "live-confirm", &["first-secret"]).await;
            shell(&format!("rumormill revoke {token} --url {}", cluster.url(0)));
            wait_for_state(&browser, "sign-in").await;
        } else {
            sign_out(&browser).await;
        }
        for section in ["lab", "replay"] {
            go_to(section).await;
            wait_for_element(&browser, &by_testid(section)).await;
        }
        let has_data = &format!(
            "return /-secret|app\\/code|cluster {}/.test(document.body.textContent)",
            cluster_name()
        );
        wait_for_script(&browser, has_data, json!(false)).await;
        assert_eq!(count(&browser, &by_testid("live-confirm")).await, 0);
    }
    go_to("live").await;
    sign_in(&browser, &shell("rumormill token --role admin"), "role admin").await;
    open_tab(&browser, "nodes").await;
    wait_for_element(&browser, &by_testid("live-join")).await;
}

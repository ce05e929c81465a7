//! Overview names the cause of many failures, and keeps its start across a restart.

use super::page::{
    LIMIT, PATIENT, register, wait_for_count, wait_for_element, wait_for_member_count, wait_for_row,
    wait_for_text, wait_until_in_view,
};
use crate::lab::page::by_testid;
use crate::page_checks::{check, with_axe};
use reqwest::Method;
use rumormill_e2e::{Browser, Cluster, Server, Viewport, free_address, shell, until};
use serde_json::json;

#[tokio::test]
async fn total_outage_is_named_first_among_older_incidents() {
    let cluster = Cluster::demo(30, &PATIENT).await;
    wait_for_member_count(&cluster, "alive", 30).await;
    let name = |service: u16| if service == 0 { "auth".to_owned() } else { format!("app-{service}") };
    for instance in 0..300 {
        register(&cluster, instance % 30, &name(instance / 20), "up").await;
    }
    for service in 1..=6 {
        register(&cluster, service * 20 % 30, &name(service), "down").await;
    }
    let browser = Browser::start().await;
    browser.open(&cluster.url(0)).await;
    wait_for_text(&browser, "live-figure-instances", &["294 of 300"]).await;
    wait_for_text(&browser, "live-figure-incidents", &["6"]).await;

    for node in 0..20 {
        register(&cluster, node, "auth", "down").await;
    }
    for viewport in [Viewport::DESKTOP, Viewport::PHONE] {
        browser.viewport(viewport).await;
        wait_for_text(&browser, "live-incident", &["auth is down: 20 of 20 instances", "critical", "Since "])
            .await;
        wait_for_text(&browser, "status-chip", &["auth is down"]).await;
        wait_until_in_view(&browser, &by_testid("live-incident")).await;
        wait_until_in_view(&browser, &by_testid("status-chip")).await;
    }
    wait_for_element(&browser, ".tone-bad > [data-testid=live-figure-instances]").await;
    wait_for_element(&browser, "[data-lane=auth] [data-kind=critical]").await;
    // One of the older failures is on a node without `auth`.
    wait_for_count(&browser, ".live-tile[data-condition=failing]", 21).await;
    with_axe(&browser).await;
    check(&browser, "live-outage").await;

    let command = format!("rumormill status --insecure --url {}", cluster.url(0));
    until("status to print the same incidents", LIMIT, async || {
        let status = shell(&command);
        let lines: Vec<_> = status.lines().filter(|line| line.starts_with("incident")).collect();
        (lines.len() == 7 && lines[0].contains("[critical] auth is down: 20 of 20 instances")).then_some(())
    })
    .await;
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn failure_continues_across_a_restart_and_maintenance_is_grey() {
    let cluster = Cluster::demo(1, &PATIENT).await;
    let [address, consul] = [free_address(), free_address()];
    let send = async |method: Method, url: String| {
        let request = reqwest::Client::new().request(method, &url);
        let request = request.json(&json!({ "name": "shop", "port": 80, "health": "down" }));
        until(&url, LIMIT, async || request.try_clone()?.send().await.ok()?.error_for_status().ok()).await;
    };
    let start = async || {
        let arguments = ["--insecure", "--name", "web", "--consul", &consul, "--join", &cluster.url(0)];
        let node = Server::node(&address, &arguments).await;
        send(Method::POST, format!("{}api/v1/services", node.url())).await;
        node
    };
    let browser = Browser::start().await;
    let node = start().await;
    browser.open(&cluster.url(0)).await;
    wait_for_text(&browser, "live-incident", &["shop is down", "Since "]).await;
    let incidents = cluster.get(0, "incidents").await.expect("the request failed");
    let since_us = &incidents["incidents"][0]["since_us"];
    let dated = format!("[data-state=critical] [data-testid=live-changes-before][href$='before={since_us}']");
    // A failure that ends within a second of an instance's registration is not listed.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;

    shell(&format!("rumormill leave --insecure --url {}", node.url()));
    wait_for_text(&browser, "live-incident", &["web left, which affects shop"]).await;
    drop(node);
    let _node = start().await;
    wait_for_text(&browser, "live-incident", &["shop is down"]).await;
    wait_for_element(&browser, &dated).await;

    send(Method::PUT, format!("http://{consul}/v1/agent/maintenance?enable=true&reason=upgrade")).await;
    wait_for_row(&browser, "[data-state=maintenance]", &["web is in maintenance", "upgrade"]).await;
    wait_for_row(&browser, "[data-state=resolved]", &["shop was down", "was critical"]).await;
    wait_for_element(&browser, "[data-lane=shop] [data-kind=critical]").await;
    wait_for_text(&browser, "status-chip", &["web is in maintenance"]).await;
    wait_for_count(&browser, ".live :is(.tone-bad, .tone-warn):not([data-state=resolved] *)", 0).await;
    with_axe(&browser).await;
    check(&browser, "live-maintenance").await;
}

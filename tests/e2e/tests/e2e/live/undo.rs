//! The path from a failure to the rollback of its cause.

use super::page::{
    PATIENT, confirm, fill, open_tab, put, register, select_key, wait_for_all_nodes, wait_for_count,
    wait_for_role, wait_for_row, wait_for_text,
};
use crate::lab::page::{by_testid, click};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Cluster, shell};
use serde_json::json;

async fn sign_in_as_alice(cluster: &Cluster) -> Browser {
    let browser = Browser::start().await;
    browser.open(&shell(&format!("rumormill dashboard --name alice --url {}", cluster.url(0)))).await;
    wait_for_role(&browser, "alice").await;
    with_axe(&browser).await;
    browser
}

#[tokio::test]
async fn bad_write_among_hundreds_is_undone_with_three_clicks_and_a_filter() {
    let mut cluster = Cluster::with_key(2, &PATIENT).await;
    put(&cluster, 0, "config/pool", json!(50)).await;
    cluster.use_token_named("deploy-bot");
    put(&cluster, 0, "config/pool", json!(2)).await;
    cluster.use_token_named("cron");
    // Half of the writes form a burst, and the others fill several pages.
    for number in 0..150 {
        put(&cluster, 0, &format!("tenant-{number}/plan"), json!(number)).await;
        put(&cluster, 0, &format!("jobs/{number}"), json!(number)).await;
    }
    register(&cluster, 1, "shop", "down").await;
    let browser = sign_in_as_alice(&cluster).await;
    wait_for_text(&browser, "live-incident", &["shop is down", "Since "]).await;

    click(&browser, "live-changes-before").await;
    wait_for_text(&browser, "live-burst", &["changes under jobs/", "by cron"]).await;
    fill(&browser, &by_testid("live-filter-token"), "deploy").await;
    wait_for_text(&browser, "live-change", &["config/pool", "by deploy-bot", "- 50", "+ 2"]).await;
    check(&browser, "live-changes").await;
    click(&browser, "live-undo").await;
    wait_for_text(&browser, "live-confirm", &["- 2", "+ 50"]).await;
    click(&browser, "live-confirm-yes").await;

    wait_for_all_nodes(&cluster, "keys/config%2Fpool", "value", json!(50)).await;
    let history = cluster.get(0, "history/changes?limit=2").await.expect("the request failed");
    assert_eq!(history["changes"][0]["token"], "alice");
    assert_eq!(history["changes"][1]["key"], "jobs/149", "no other key has changed");
    browser.assert_quiet_console().await;
}

#[tokio::test]
async fn overview_offers_only_a_related_rollback_and_prefix_rollback_follows_its_preview() {
    let mut cluster = Cluster::with_key(1, &[]).await;
    let browser = sign_in_as_alice(&cluster).await;
    put(&cluster, 0, "app/a", json!("good")).await;
    put(&cluster, 0, "shop/flag", json!(true)).await;
    cluster.use_token_named("deploy-bot");
    for key in ["app/a", "app/b", "app/c", "app/d"] {
        put(&cluster, 0, key, json!("bad")).await;
    }
    register(&cluster, 0, "shop", "down").await;
    wait_for_text(&browser, "live-incident", &["shop is down", "shop/flag", "+ true", "named after shop"])
        .await;
    wait_for_count(&browser, &by_testid("live-undo"), 1).await;
    wait_for_count(&browser, &by_testid("live-undo-prefix"), 0).await;

    open_tab(&browser, "events").await;
    // The burst has no such button, so the first one belongs to `shop/flag`.
    wait_for_row(&browser, &by_testid("live-change"), &["shop/flag"]).await;
    confirm(&browser, "live-undo").await;
    assert_eq!(cluster.get(0, "keys/shop%2Fflag").await, None);
    open_tab(&browser, "overview").await;
    wait_for_text(&browser, "live-incident", &["No recorded change is linked"]).await;
    wait_for_count(&browser, &by_testid("live-undo"), 0).await;

    open_tab(&browser, "events").await;
    click(&browser, "live-undo-prefix").await;
    wait_for_text(&browser, "live-confirm", &["restores 1 key and deletes 3 keys", "+ good"]).await;
    check(&browser, "live-prefix-rollback").await;
    cluster.use_token_named("bob");
    put(&cluster, 0, "app/e", json!("later")).await;
    click(&browser, "live-confirm-yes").await;
    wait_for_text(&browser, "live-confirm-error", &["changed"]).await;
    wait_for_all_nodes(&cluster, "keys/app%2Fa", "value", json!("bad")).await;
    click(&browser, "live-confirm-no").await;
    wait_for_row(&browser, &by_testid("live-change"), &["app/e"]).await;
    confirm(&browser, "live-undo-prefix").await;
    wait_for_all_nodes(&cluster, "keys/app%2Fa", "value", json!("good")).await;

    // A revocation is stored under a reserved key, which is not listed.
    shell(&format!("rumormill revoke --url {} $(rumormill token)", cluster.url(0)));
    put(&cluster, 0, "last", json!(1)).await;
    open_tab(&browser, "keys").await;
    wait_for_row(&browser, &by_testid("live-entry"), &["last"]).await;
    wait_for_count(&browser, &by_testid("live-entry"), 2).await;
}

#[tokio::test]
async fn preview_shows_the_real_value_and_says_what_cannot_be_undone() {
    let cluster = Cluster::with_key(1, &[]).await;
    let run = |command: &str| shell(&format!("rumormill {command} --url {}", cluster.url(0)));
    run("set limit 100");
    run("set limit 500 --ttl 1h");
    run("incr hits");
    let browser = sign_in_as_alice(&cluster).await;
    let cancel_after = async |button: &str, texts: &[&str]| {
        click(&browser, button).await;
        wait_for_text(&browser, "live-confirm", texts).await;
        click(&browser, "live-confirm-no").await;
    };
    open_tab(&browser, "events").await;
    cancel_after("live-undo", &["deletes it", "changed again", "cannot be undone", "- 500"]).await;

    open_tab(&browser, "keys").await;
    select_key(&browser, "hits").await;
    cancel_after("live-delete", &["cannot be undone", "a counter"]).await;
    select_key(&browser, "limit").await;
    cancel_after("live-delete", &["cannot be undone", "has a TTL"]).await;
    click(&browser, "live-rollback-0").await;
    wait_for_text(&browser, "live-confirm", &["cannot be undone", "- 500", "+ 100"]).await;
    check(&browser, "live-restore-ttl").await;
    run("set limit 600 --ttl 1h");
    wait_for_text(&browser, "live-confirm-error", &["changed"]).await;
}

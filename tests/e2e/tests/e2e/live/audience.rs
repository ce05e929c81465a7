//! Audience mode (`demo --room`), in which phones join the cluster with a restricted token.

use super::page::{LIMIT, open_second_tab, wait_for_element};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Cluster, until};

#[tokio::test]
async fn phone_receives_rumor_and_its_token_grants_nothing_else() {
    let cluster = Cluster::with_key(2, &["--room", "127.0.0.1:0"]).await;
    let link = until("the link", LIMIT, async || {
        cluster.output().iter().find_map(|line| Some(line.split_once("Room: ")?.1.to_owned()))
    })
    .await;
    let (room, token) = link.split_once("#room=").expect("a token");
    let browser = Browser::start().await;
    browser.open(&link).await;
    browser.text("[data-testid=room]", |text| text.contains("one of 3 members")).await;
    with_axe(&browser).await;
    check(&browser, "room").await;
    browser.click("[data-testid=room-rumor]").await;
    browser.text("[data-testid=room]", |text| text.contains("You started")).await;

    open_second_tab(&browser).await;
    wait_for_element(&browser, "[data-testid=room].has-update").await;
    browser
        .text("[data-testid=room]", |text| text.contains("Received from n") && text.contains("rumors = 1"))
        .await;

    let status = async |url: String| {
        reqwest::Client::new().get(url).bearer_auth(token).send().await.expect("the request failed").status()
    };
    for path in [
        "api/v1/keys",
        "metrics",
        "observe",
        "gossip",
        "room/guessed/seat",
        "room/guessed/0/gossip",
        &format!("room/{token}/0/observe"),
    ] {
        assert_eq!(status(format!("{room}{path}")).await, 404, "{path}");
    }
    assert_eq!(status(format!("{}api/v1/keys", cluster.url(0))).await, 401);
}

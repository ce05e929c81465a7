//! Erases the copies of purged keys that rollouts have made on this node.

use super::local::apply_write;
use super::survey::responses_about;
use crate::runtime::store_driver::StoreDriver;
use rumormill_core::rollout::{self, Status, planned_keys};
use rumormill_core::store::Key;
use std::convert::Infallible;

/// Erases the rollouts of the keys under `prefix` for which `is_purged` is `true`, without waiting for their writers.
/// Returns the keys whose staged values remain, because their rollouts are running.
pub(crate) fn purge(prefix: &str, is_purged: impl Fn(&Key) -> bool, driver: &mut StoreDriver) -> Vec<String> {
    let now = driver.now();
    let engine = &mut driver.engine;
    let mut staged = Vec::new();
    for key in planned_keys(engine.state(), prefix).into_iter().filter(&is_purged) {
        for write in rollout::purge(&key, engine.state(), now) {
            apply_write(write, engine, now);
        }
        if Status::read(engine.state(), &key).is_some_and(|status| status.is_running()) {
            staged.push(key.to_string());
        }
    }
    for response in responses_about(is_purged, engine.state()) {
        let Ok(_) = engine.write(now, |store| Ok::<_, Infallible>(store.delete(&response, now)));
    }
    driver.rollouts.erase_output_now(engine, driver.history.as_deref(), now);
    staged
}

#[cfg(test)]
mod tests {
    use crate::rollouts::RolloutRequest;
    use crate::{Health, Node, Service};

    #[tokio::test]
    async fn purge_removes_the_responses_to_a_survey() {
        let node = Node::builder().listen("127.0.0.1:0").start().await.unwrap();
        node.set("key", 1).await.unwrap();
        node.publish(Service { ttl_ms: Some(3_600_000), ..Service::new("shop") }).await.unwrap();
        node.set_health("shop", Health::Down, "secret").await.unwrap();
        let request = RolloutRequest::new("shop", serde_json::json!(2).into());
        node.start_rollout("key", request).await.unwrap_err();
        for (purged, remains) in [("other", true), ("key", false)] {
            node.purge_history(purged).await.unwrap();
            let entries =
                node.call_driver(|driver| format!("{:?}", Vec::from_iter(driver.engine.state().iter())));
            assert_eq!(entries.await.unwrap().contains("secret"), remains, "{purged}");
        }
    }
}

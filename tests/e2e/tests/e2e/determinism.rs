//! The simulator must produce the same trace in the browser as natively, given the same scenario and seed.

use crate::lab::page::lab;
use rumormill_e2e::Browser;
use serde_json::{Value, json};

/// Returns the trace hash of a named scenario through the page's JavaScript API.
async fn hash_in_the_browser(browser: &Browser, name: &str) -> Value {
    let ask = "const [name, done] = arguments;
        window.rumormill.traceHash(name).then(done, (why) => done('refused: ' + why));";
    browser.client().execute_async(ask, vec![json!(name)]).await.expect("the script failed")
}

#[tokio::test]
async fn named_scenarios_have_the_same_trace_as_natively() {
    let (browser, _server) = lab().await;
    let scenarios = rumormill_sim::scenarios::named();
    assert!(scenarios.len() >= 3, "too few scenarios");
    for scenario in scenarios {
        let native = rumormill_sim::trace_hash_of(&scenario.name).expect("a named scenario can be found");
        let browsers = hash_in_the_browser(&browser, &scenario.name).await;
        assert_eq!(browsers, json!(format!("{native:016x}")), "the trace of `{}` differs", scenario.name);
    }
    let unknown = hash_in_the_browser(&browser, "no such scenario").await;
    assert!(unknown.as_str().is_some_and(|text| text.contains("unknown scenario")), "{unknown}");
}

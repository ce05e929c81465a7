//! Names and small constructors.

use rumormill_api::history::PrefixRollback;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Address, Instant, NodeId};

/// The service that the consumers configure. Its instances and checks have the same ID.
pub(super) const SHOP: &str = "shop";

/// The key that the consumers load.
pub(super) const CONFIG: &str = "app/config";

/// The service that `sync` configures.
pub(super) const SITE: &str = "site";

/// The key that `sync` loads.
pub(super) const BUNDLE: &str = "site/bundle";

/// A part of the keys and values that no leaf may receive.
pub(super) const SECRET: &str = "secret";

pub(super) fn node_id(node: usize) -> NodeId {
    NodeId::new(&format!("n{node}")).expect("a valid name")
}

pub(super) fn address(node: usize) -> Address {
    Address::new(&format!("ws://n{node}/gossip")).expect("a valid address")
}

pub(super) fn key(text: &str) -> Key {
    Key::new(text).expect("a valid key")
}

pub(super) fn text(text: &str) -> Value {
    Value::text(text).expect("a valid value")
}

pub(super) fn json_text(value: &Value) -> String {
    value.to_raw().get().to_owned()
}

pub(super) fn dry_run(prefix: &str, to_us: u64) -> PrefixRollback {
    let mut request = PrefixRollback::default();
    request.prefix = prefix.to_owned();
    request.to_us = to_us;
    request.dry_run = true;
    request
}

pub(super) fn shifted(time: Instant, offset_us: i64) -> Instant {
    Instant::from_micros(time.as_micros().saturating_add_signed(offset_us))
}

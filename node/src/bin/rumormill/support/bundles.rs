//! Reads the bundle that a key holds.

use rumormill_agent::fleet::Bundle;
use rumormill_api::exact::EntryView;
use rumormill_node::client::{Client, ClientError, key_path};

/// Returns `None` if the key's value is not a bundle in a known format.
pub(crate) async fn fetch_bundle(key: &str, client: &Client) -> Result<Option<Bundle>, ClientError> {
    let entry: EntryView = client.get(&format!("keys/{}", key_path(key))).await?;
    Ok(Bundle::parse(entry.value.0.get()))
}

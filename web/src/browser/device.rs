//! Device information, available on the main thread and in workers.

use js_sys::Reflect;
use wasm_bindgen::JsValue;

/// Returns the approximate device memory in bytes (W3C Device Memory). Browsers round and cap it to limit
/// fingerprinting. Returns `None` if it is unavailable, as over plain HTTP.
pub fn memory_bytes() -> Option<u64> {
    let get = |of: &JsValue, name: &str| Reflect::get(of, &JsValue::from_str(name)).ok();
    let gigabytes = get(&get(&js_sys::global(), "navigator")?, "deviceMemory")?.as_f64()?;
    Some((gigabytes * 1e9) as u64)
}

//! Warns before the access token of `sync` expires. The process then exits, and no deployment reaches the machine.

use rumormill_api::access::validity_s;
use rumormill_api::duration;
use std::future::pending;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::sleep;
use tracing::warn;

const DAY_S: u64 = 24 * 3_600;

/// The warnings start this long before the expiry, or in the last quarter of a shorter lifetime.
const NOTICE_S_MAX: u64 = 30 * DAY_S;

/// The clock is read at least this often, because it can be set and the machine can be suspended.
const PAUSE_S_MAX: u64 = 3_600;

/// Logs a warning once per day during the period of notice.
pub(super) async fn warn_before_expiry(token: Option<&str>) -> ! {
    let Some((from_s, until_s)) = token.and_then(validity_s) else { pending::<!>().await };
    let mut warn_at_s = until_s - NOTICE_S_MAX.min(until_s.saturating_sub(from_s) / 4);
    loop {
        let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        if (warn_at_s..until_s).contains(&now_s) {
            let remaining = duration::coarse((until_s - now_s) * 1_000);
            warn!(
                "the token expires in {remaining}; create a new one with `rumormill token`, and restart `sync` with it"
            );
            warn_at_s = now_s + DAY_S;
        }
        let pause_s = if now_s < warn_at_s { (warn_at_s - now_s).min(PAUSE_S_MAX) } else { PAUSE_S_MAX };
        sleep(Duration::from_secs(pause_s)).await;
    }
}

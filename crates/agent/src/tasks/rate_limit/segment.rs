//! The stored form of a node's counts.
//!
//! A segment is a binary value: the format number in one byte, the number of its window in eight, and then twelve bytes for
//! each user, which are the user's hash and count. All integers are little-endian.

use rumormill_core::store::Value;

/// Maximum number of users in a segment. Each change sends the whole segment, while each segment costs a key.
pub(super) const SLOTS_MAX: usize = 32;

const FORMAT: u8 = 1;
const SLOT_BYTES: usize = 12;

/// The number of one user's requests that one node has admitted.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    pub(super) user: u64,
    pub(super) count: u32,
}

pub(super) fn encode(window: u64, slots: &[Slot]) -> Value {
    let mut bytes = vec![FORMAT];
    bytes.extend(window.to_le_bytes());
    for slot in slots {
        bytes.extend(slot.user.to_le_bytes());
        bytes.extend(slot.count.to_le_bytes());
    }
    Value::bytes(&bytes).expect("a segment is far below the size limit")
}

/// Returns the slots of a segment, or none if it belongs to another window or has another format.
pub(super) fn decode(segment: &Value, window: u64) -> Vec<Slot> {
    let Value::Bytes(bytes) = segment else { return Vec::new() };
    let slots = bytes.strip_prefix(&[FORMAT]).and_then(|rest| rest.strip_prefix(&window.to_le_bytes()));
    let (slots, _) = slots.unwrap_or_default().as_chunks::<SLOT_BYTES>();
    slots.iter().take(SLOTS_MAX).map(decode_slot).collect()
}

fn decode_slot(bytes: &[u8; SLOT_BYTES]) -> Slot {
    let [user @ .., a, b, c, d] = *bytes;
    Slot { user: u64::from_le_bytes(user), count: u32::from_le_bytes([a, b, c, d]) }
}

//! Extensible records, which keep the binary format compatible between versions.
//!
//! A record is prefixed with its length. A reader skips trailing fields that it does not know, and decodes
//! missing trailing fields as zero, `None` or empty. New fields must therefore be appended, and their zero
//! value must mean that the field is absent.
//!
//! Because missing bytes decode as zeros, the encoder omits trailing zeros. Put rarely used fields last to
//! benefit from this.

use alloc::string::String;
use alloc::vec::Vec;
use core::convert::Infallible;
use core::fmt;
use postcard::de_flavors::Flavor;
use postcard::ser_flavors;
use postcard::{Deserializer, SerializerError, UnexpectedEnd};
use serde::de::{DeserializeOwned, SeqAccess, Visitor};
use serde::{Deserialize, Serialize, Serializer, de};

/// Maximum number of trailing zero bytes that the encoder omits.
const UNSENT_MAX: u8 = 32;

/// Maximum number of missing bytes at the end of a record that the decoder fills with zeros. This allows for
/// the `UNSENT_MAX` zeros that the encoder may omit, and as many again for fields that an older sender does
/// not have. The limit bounds the size to which a short input can expand.
const MISSING_MAX: u8 = 2 * UNSENT_MAX;

/// Maximum number of records in a list, which is more than any node sends in one message. Without a limit, a
/// frame could contain millions of empty records and decode to a hundred times its size.
pub(crate) const LIST_MAX: usize = 4_096;

/// A value that is encoded as an extensible record. Human-readable formats encode the value directly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record<T>(pub T);

impl<T: Serialize> Serialize for Record<T> {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() {
            return self.0.serialize(s);
        }
        s.serialize_bytes(&encode(&self.0))
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Record<T> {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        if d.is_human_readable() {
            return T::deserialize(d).map(Self);
        }
        struct BodyVisitor<T>(core::marker::PhantomData<T>);
        impl<'de, T: DeserializeOwned> Visitor<'de> for BodyVisitor<T> {
            type Value = Record<T>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a record")
            }
            fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Self::Value, E> {
                decode(bytes).map(Record).map_err(de::Error::custom)
            }
            fn visit_seq<A: SeqAccess<'de>>(self, mut bytes: A) -> Result<Self::Value, A::Error> {
                let mut all = Vec::new();
                while let Some(byte) = bytes.next_element()? {
                    all.push(byte);
                }
                self.visit_bytes(&all)
            }
        }
        d.deserialize_bytes(BodyVisitor(core::marker::PhantomData))
    }
}

/// Serde adapter that encodes a field as a record.
pub mod one {
    use super::{Deserialize, DeserializeOwned, Record, Serialize, Serializer};

    /// Encodes `value` as a record.
    pub fn serialize<T: Serialize, S: Serializer>(value: &T, s: S) -> Result<S::Ok, S::Error> {
        Record(value).serialize(s)
    }

    /// Decodes a record.
    pub fn deserialize<'de, T, D>(d: D) -> Result<T, D::Error>
    where
        T: DeserializeOwned,
        D: serde::Deserializer<'de>,
    {
        Record::deserialize(d).map(|Record(value)| value)
    }
}

/// Serde adapter that encodes a field as a list of records.
pub(crate) mod list {
    use super::{DeserializeOwned, Record, Serialize, Serializer, Vec};

    pub(crate) fn serialize<T: Serialize, S: Serializer>(list: &[T], s: S) -> Result<S::Ok, S::Error> {
        s.collect_seq(list.iter().map(Record))
    }

    pub(crate) fn deserialize<'de, T, D>(d: D) -> Result<Vec<T>, D::Error>
    where
        T: DeserializeOwned,
        D: serde::Deserializer<'de>,
    {
        deserialize_weighted_records(d, super::LIST_MAX, |_| 1)
    }

    /// Deserializes a list of records, and fails if their total `weight` exceeds `max`.
    pub(crate) fn deserialize_weighted_records<'de, T, D>(
        d: D,
        max: usize,
        weight: impl Fn(&T) -> usize,
    ) -> Result<Vec<T>, D::Error>
    where
        T: DeserializeOwned,
        D: serde::Deserializer<'de>,
    {
        let records = super::deserialize_weighted_list(d, max, |Record(value)| weight(value))?;
        Ok(records.into_iter().map(|Record(value)| value).collect())
    }
}

/// Deserializes a list, and fails if it has more than `MAX` entries.
pub(crate) fn bounded<'de, const MAX: usize, T, D>(d: D) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: serde::Deserializer<'de>,
{
    deserialize_weighted_list(d, MAX, |_| 1)
}

/// Deserializes a list, and fails if the total `weight` of its entries exceeds `max`.
///
/// The weight of an entry should include any lists nested in it. Otherwise a frame could keep every list
/// within its own limit and still decode to a hundred times its size.
pub(crate) fn deserialize_weighted_list<'de, T, D>(
    d: D,
    max: usize,
    weight: impl Fn(&T) -> usize,
) -> Result<Vec<T>, D::Error>
where
    T: Deserialize<'de>,
    D: serde::Deserializer<'de>,
{
    struct WeightedListVisitor<T, W>(usize, W, core::marker::PhantomData<T>);
    impl<'de, T: Deserialize<'de>, W: Fn(&T) -> usize> Visitor<'de> for WeightedListVisitor<T, W> {
        type Value = Vec<T>;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list")
        }
        fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<Vec<T>, A::Error> {
            let Self(mut room, weight, _) = self;
            let mut list = Vec::with_capacity(entries.size_hint().unwrap_or(0).min(PREALLOCATED_MAX));
            while let Some(entry) = entries.next_element()? {
                // Empty entries also use memory, so each entry weighs at least 1.
                room = room
                    .checked_sub(weight(&entry).max(1))
                    .ok_or_else(|| de::Error::custom(LIST_TOO_LONG))?;
                list.push(entry);
            }
            Ok(list)
        }
    }
    d.deserialize_seq(WeightedListVisitor(max, weight, core::marker::PhantomData))
}

/// The error message for a list that exceeds its limit.
const LIST_TOO_LONG: &str = "list exceeds the size limit";

/// Maximum number of entries to preallocate, so that a forged length prefix cannot cause a large allocation.
const PREALLOCATED_MAX: usize = 1_024;

/// Encodes `value` as a record body, without the length prefix.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    append(value, Vec::with_capacity(INITIAL_CAPACITY))
}

/// Like [`encode`], but appends the record body to `bytes`.
pub fn append(value: &impl Serialize, bytes: Vec<u8>) -> Vec<u8> {
    try_append(value, bytes).expect("these types always encode")
}

type EncodeError = SerializerError<Infallible, Infallible>;

/// Like [`encode`], for a value that contains an application's types.
pub(crate) fn try_encode(value: &impl Serialize) -> Result<Vec<u8>, EncodeError> {
    try_append(value, Vec::with_capacity(INITIAL_CAPACITY))
}

fn try_append(value: &impl Serialize, bytes: Vec<u8>) -> Result<Vec<u8>, EncodeError> {
    postcard::serialize_with_flavor(value, ZeroTrimmingWriter { bytes, pending_zero_count: 0 })
}

/// Initial capacity of the encoding buffer, in bytes. It fits the rumor of a small value.
const INITIAL_CAPACITY: usize = 128;

/// A postcard output that omits trailing zeros. It trims only zeros that were written as single bytes
/// (numbers, tags and lengths), and not those at the end of a longer string.
struct ZeroTrimmingWriter {
    bytes: Vec<u8>,
    pending_zero_count: usize,
}

impl ser_flavors::Flavor for ZeroTrimmingWriter {
    type Output = Vec<u8>;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.pending_zero_count = if byte == 0 { self.pending_zero_count + 1 } else { 0 };
        self.bytes.push(byte);
        Ok(())
    }

    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        self.pending_zero_count = match bytes {
            [] => self.pending_zero_count,
            [0] => self.pending_zero_count + 1,
            _ => 0,
        };
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(mut self) -> Result<Vec<u8>, Infallible> {
        self.bytes.truncate(self.bytes.len() - self.pending_zero_count.min(usize::from(UNSENT_MAX)));
        Ok(self.bytes)
    }
}

/// Decodes a record body, which may have been written by a different version.
pub fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    decode_with_trailer::<T, ()>(body).map(|(value, ())| value)
}

/// Decodes a `T` followed by a `U`. Returns the default `U` if the remaining bytes are not a valid `U`, which
/// can happen if a different version wrote them.
pub(crate) fn decode_with_trailer<T: DeserializeOwned, U: DeserializeOwned + Default>(
    body: &[u8],
) -> Result<(T, U), String> {
    let mut reader =
        Deserializer::from_flavor(ZeroPaddingReader { unread_bytes: body, padding_zeros_read: 0 });
    let value = T::deserialize(&mut reader).map_err(|error| alloc::format!("{error:?}"))?;
    Ok((value, U::deserialize(&mut reader).unwrap_or_default()))
}

/// A postcard input that yields up to `MISSING_MAX` zeros after the end of the data.
struct ZeroPaddingReader<'de> {
    unread_bytes: &'de [u8],
    padding_zeros_read: u8,
}

impl<'de> Flavor<'de> for ZeroPaddingReader<'de> {
    type Remainder = ();
    type PopError = UnexpectedEnd;
    type FinalizeError = Infallible;

    fn pop(&mut self) -> Result<u8, UnexpectedEnd> {
        if let Some((first, rest)) = self.unread_bytes.split_first() {
            self.unread_bytes = rest;
            return Ok(*first);
        }
        self.padding_zeros_read += 1;
        if self.padding_zeros_read > MISSING_MAX { Err(UnexpectedEnd) } else { Ok(0) }
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.unread_bytes.len())
    }

    fn try_take_n(&mut self, count: usize) -> Result<&'de [u8], UnexpectedEnd> {
        // The encoder omits trailing zero bytes, and cannot distinguish a string of one zero byte from the
        // number 0. Restore such a string if the input has ended.
        if count == 1 && self.unread_bytes.is_empty() {
            return self.pop().map(|_| &[0][..]);
        }
        let (taken, rest) = self.unread_bytes.split_at_checked(count).ok_or(UnexpectedEnd)?;
        self.unread_bytes = rest;
        Ok(taken)
    }

    fn finalize(self) -> Result<(), Infallible> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Old = (u32, String);
    type New = (u32, String, u64, Option<String>, Vec<u8>);

    #[test]
    fn unknown_fields_are_skipped_and_missing_fields_are_empty() {
        let new: New = (1, "a".into(), 7, Some("b".into()), Vec::from([1]));
        let records = (Record(new.clone()), Record(new));
        let bytes = encode(&records);
        let read: (Record<Old>, Record<Old>) = postcard::from_bytes(&bytes).expect("known fields decode");
        assert_eq!(read, (Record((1, "a".into())), Record((1, "a".into()))));
        let back: (Record<New>, Record<New>) =
            postcard::from_bytes(&encode(&read)).expect("missing fields decode as empty");
        assert_eq!(back.1, Record((1, "a".into(), 0, None, Vec::new())));
    }

    #[test]
    fn trailing_zeros_are_omitted_and_restored() {
        let check = |value: (u32, Vec<u8>, Option<String>), len| {
            let bytes = encode(&value);
            assert_eq!(bytes.len(), len, "{bytes:?}");
            assert_eq!(decode(&bytes), Ok(value));
        };
        check((0, Vec::new(), None), 0);
        check((7, Vec::from([1, 0, 0]), None), 3);
        check((7, Vec::from([0; 100]), None), 2 + 100 + 1 - usize::from(UNSENT_MAX));
        check((7, Vec::new(), Some("\0".into())), 4);
        check((7, Vec::new(), Some("\0\0".into())), 6);
        check((1 << 14, Vec::new(), None), 3);
    }

    #[test]
    fn oversized_list_of_empty_records_is_rejected() {
        #[derive(Serialize, Deserialize)]
        struct Records(#[serde(with = "list")] Vec<New>);
        let encoded = |count| encode(&Records(alloc::vec![New::default(); count]));
        assert_eq!(encoded(LIST_MAX).len(), 2 + LIST_MAX - usize::from(UNSENT_MAX), "one byte per record");
        assert!(decode::<Records>(&encoded(LIST_MAX)).is_ok());
        assert!(decode::<Records>(&encoded(LIST_MAX + 1)).is_err());
    }

    #[test]
    fn length_prefix_beyond_input_is_rejected() {
        assert!(decode::<Vec<u64>>(&[255, 255, 255, 255, 7]).is_err());
        assert!(decode::<String>(&[5, b'a']).is_err());
    }
}

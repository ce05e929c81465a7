//! Encodes a frame as its differences from earlier frames on the same link.
//!
//! A patch starts with the frame's XXH3 hash, in eight little-endian bytes. Each following [`Step`] is in postcard. Positions
//! count from the end of the dictionary, so the receiver's dictionary may start earlier than the sender's.

use alloc::vec;
use alloc::vec::Vec;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum size of a frame that is sent as a patch. Such a digest lists about 6,500 writers.
pub(crate) const PATCHED_BYTES_MAX: usize = 128 * 1024;

/// Size of the dictionary, unless the latest frame is larger. The small digests at the start of a burst of writes therefore
/// do not displace the last large one.
const DICTIONARY_BYTES: usize = 16 * 1024;

/// Length of the byte strings by which the encoder finds matches.
const WINDOW_BYTES: usize = 8;

const INDEX_SLOTS: usize = 16 * 1024;

/// Length of the shortest match that is worth a step.
const MATCH_BYTES_MIN: usize = 6;

/// Bytes to append, the number of bytes to copy from the dictionary after them, and the shift of the source position. Without a
/// shift, the appended bytes replace as many bytes of the dictionary.
type Step<'a> = (&'a [u8], u32, i32);

/// The most recent bytes that one direction of a link has carried as patches.
#[derive(Debug, Clone, Default)]
pub(crate) struct PatchDictionary {
    bytes: Vec<u8>,
}

impl PatchDictionary {
    /// Returns the patch for a frame of at most [`PATCHED_BYTES_MAX`], and adds the frame to the dictionary.
    pub(crate) fn encode(&mut self, frame: &[u8]) -> Vec<u8> {
        let mut index = vec![0; INDEX_SLOTS];
        for (position, window) in self.bytes.windows(WINDOW_BYTES).enumerate() {
            index[index_slot(window)] = position;
        }
        let mut patch = xxh3_64(frame).to_le_bytes().to_vec();
        let mut literal_start = 0;
        let mut unshifted = self.bytes.len();
        let mut position = 0;
        while position < frame.len() {
            let rest = &frame[position..];
            let mut source = unshifted;
            let mut length = self.match_length(source, rest);
            if length < MATCH_BYTES_MIN
                && let Some(window) = rest.get(..WINDOW_BYTES)
            {
                source = index[index_slot(window)];
                length = self.match_length(source, rest);
            }
            if length < MATCH_BYTES_MIN {
                position += 1;
                unshifted += 1;
                continue;
            }
            let shift = source as i32 - unshifted as i32;
            push_step(&mut patch, (&frame[literal_start..position], length as u32, shift));
            position += length;
            literal_start = position;
            unshifted = source + length;
        }
        push_step(&mut patch, (&frame[literal_start..], 0, 0));
        self.add(frame);
        patch
    }

    /// Returns the frame, and adds it to the dictionary. Returns `None` if the patch is invalid or refers to a lost frame.
    pub(crate) fn decode(&mut self, patch: &[u8]) -> Option<Vec<u8>> {
        let (hash, mut steps) = patch.split_first_chunk()?;
        let mut frame = Vec::new();
        let mut source = self.bytes.len();
        while !steps.is_empty() {
            let ((literal, length, shift), rest) = postcard::take_from_bytes::<Step<'_>>(steps).ok()?;
            steps = rest;
            frame.extend_from_slice(literal);
            if length > 0 {
                let start = (source + literal.len()).checked_add_signed(shift as isize)?;
                source = start.checked_add(length as usize)?;
                frame.extend_from_slice(self.bytes.get(start..source)?);
            }
            if frame.len() > PATCHED_BYTES_MAX {
                return None;
            }
        }
        if xxh3_64(&frame) != u64::from_le_bytes(*hash) {
            return None;
        }
        self.add(&frame);
        Some(frame)
    }

    fn match_length(&self, source: usize, bytes: &[u8]) -> usize {
        let known = self.bytes.get(source..).unwrap_or_default();
        known.iter().zip(bytes).take_while(|(known, new)| known == new).count()
    }

    fn add(&mut self, frame: &[u8]) {
        let kept_bytes = DICTIONARY_BYTES.saturating_sub(frame.len());
        let kept = &self.bytes[self.bytes.len().saturating_sub(kept_bytes)..];
        self.bytes = [kept, frame].concat();
    }
}

fn index_slot(window: &[u8]) -> usize {
    (xxh3_64(window) % INDEX_SLOTS as u64) as usize
}

fn push_step(patch: &mut Vec<u8>, step: Step<'_>) {
    patch.extend(postcard::to_vec(&step).expect("encoding to memory does not fail"));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;

    fn random_bytes(rng: &mut Rng, length: usize) -> Vec<u8> {
        (0..length).map(|_| rng.below(256) as u8).collect()
    }

    #[test]
    #[ignore = "second tier"]
    fn edited_frames_arrive_exactly() {
        for seed in 0..40 {
            let mut rng = Rng::new(seed);
            let mut sender = PatchDictionary::default();
            let mut receiver = PatchDictionary::default();
            let mut frame = Vec::new();
            for _ in 0..30 {
                let start = rng.below(frame.len() as u64 + 1) as usize;
                let end = start + rng.below((frame.len() - start) as u64 + 1) as usize;
                let length = [0, 1, 7, 500, 20_000][rng.below(5) as usize];
                frame.splice(start..end, random_bytes(&mut rng, length));
                frame.truncate(PATCHED_BYTES_MAX);
                assert_eq!(receiver.decode(&sender.encode(&frame)).as_ref(), Some(&frame), "seed {seed}");
                assert!(receiver.bytes.len() <= DICTIONARY_BYTES.max(frame.len()));
            }
        }
    }

    #[test]
    fn changed_byte_costs_four_bytes() {
        let mut frame = random_bytes(&mut Rng::new(1), 6_000);
        let mut sender = PatchDictionary::default();
        sender.encode(&frame);
        frame.iter_mut().step_by(20).for_each(|byte| *byte ^= 1);
        let bytes = sender.encode(&frame).len();
        assert!(bytes <= 300 * 4 + 32, "{bytes}");
    }

    #[test]
    fn patch_after_a_lost_frame_is_rejected_until_the_sender_starts_again() {
        let mut rng = Rng::new(2);
        let mut sender = PatchDictionary::default();
        let mut receiver = PatchDictionary::default();
        receiver.decode(&sender.encode(&random_bytes(&mut rng, 1_000))).expect("the first frame");
        let lost = random_bytes(&mut rng, 1_000);
        sender.encode(&lost);
        assert_eq!(receiver.decode(&sender.encode(&lost)), None);
        let mut sender = PatchDictionary::default();
        for _ in 0..2 {
            assert_eq!(receiver.decode(&sender.encode(&lost)).as_ref(), Some(&lost));
        }
    }

    #[test]
    fn patch_cannot_exceed_the_size_limit_or_the_dictionary() {
        let block = vec![7; 1_024];
        let decode = |frame: &[u8], steps: &[Step<'_>]| {
            let mut patch = xxh3_64(frame).to_le_bytes().to_vec();
            steps.iter().for_each(|step| push_step(&mut patch, *step));
            PatchDictionary { bytes: block.clone() }.decode(&patch)
        };
        let copy_block: Step<'_> = (&[], 1_024, -1_024);
        assert!(decode(&block.repeat(128), &[copy_block; 128]).is_some());
        assert_eq!(decode(&block.repeat(129), &[copy_block; 129]), None);
        for (length, shift) in [(1_024, -1_025), (1_024, -1_023), (u32::MAX, i32::MAX), (1, i32::MIN)] {
            assert_eq!(decode(&block, &[(&[], length, shift)]), None);
        }
    }

    #[test]
    fn format_is_stable() {
        let mut dictionary = PatchDictionary { bytes: b"one 1, two 2, three 3".to_vec() };
        let frame = b"one 1, two 5, three 3!";
        let steps = [0, 11, 41, 1, b'5', 9, 0, 1, b'!', 0, 0];
        let patch = [&xxh3_64(frame).to_le_bytes()[..], &steps].concat();
        assert_eq!(dictionary.clone().encode(frame), patch);
        assert_eq!(dictionary.decode(&patch).as_deref(), Some(&frame[..]));
    }
}

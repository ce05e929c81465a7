//! Decompresses an archive for the tar parser.

use flate2::bufread::GzDecoder;
use std::cell::Cell;
use std::io::{self, BufRead, Read};

/// Reads consecutive gzip members. Like `gzip`, it accepts zeros after the last one, which `bsdtar` writes to a pipe.
pub(super) struct Decoder<'a, R> {
    /// `None` after the last member.
    member: Option<GzDecoder<R>>,
    /// The number of bytes that the parser may read before it returns its next entry. It keeps long headers in memory.
    allowance: &'a Cell<u64>,
}

impl<'a, R: BufRead> Decoder<'a, R> {
    pub(super) fn new(compressed: R, allowance: &'a Cell<u64>) -> Self {
        Self { member: Some(GzDecoder::new(compressed)), allowance }
    }

    fn start_next_member(&mut self) -> io::Result<()> {
        let mut rest = self.member.take().expect("a member has ended").into_inner();
        if rest.fill_buf()?.first().is_some_and(|byte| *byte != 0) {
            self.member = Some(GzDecoder::new(rest));
            return Ok(());
        }
        for byte in rest.bytes() {
            if byte? != 0 {
                return Err(io::Error::other("it has data after its padding"));
            }
        }
        Ok(())
    }
}

impl<R: BufRead> Read for Decoder<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.member {
            let length = member.read(buffer)?;
            let Some(remaining) = self.allowance.get().checked_sub(length as u64) else {
                return Err(io::Error::other("the headers of a file are too long"));
            };
            self.allowance.set(remaining);
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            self.start_next_member()?;
        }
        Ok(0)
    }
}

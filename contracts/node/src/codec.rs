//! The encoding of messages between nodes: [postcard](https://postcard.jamesmunns.com), a compact,
//! specified format for serde. Decoding untrusted bytes is safe.

use postcard::ser_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::convert::Infallible;

/// Why bytes could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes do not encode this type.
    #[error("malformed message: {0}")]
    Malformed(String),
    /// More bytes follow the value.
    #[error("{0} extra bytes after the message")]
    Trailing(usize),
}

/// Encodes a value.
///
/// # Panics
/// If the type has no encoding, such as a sequence of unknown length.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    // Most messages fit, which saves growing the buffer step by step.
    postcard::serialize_with_flavor(value, Bytes(Vec::with_capacity(64)))
        .expect("a message of plain data can always be encoded")
}

/// The output buffer. Postcard's own flavors start without capacity or push single bytes.
struct Bytes(Vec<u8>);

impl Flavor for Bytes {
    type Output = Vec<u8>;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        // Most values are small numbers, encoded in one or two bytes.
        match bytes {
            [byte] => self.0.push(*byte),
            &[low, high] => self.0.extend_from_slice(&[low, high]),
            bytes => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn finalize(self) -> Result<Vec<u8>, Infallible> {
        Ok(self.0)
    }
}

/// Decodes a value.
///
/// # Errors
/// If the bytes are not exactly one value of this type.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let (value, rest) = postcard::take_from_bytes(bytes)
        .map_err(|error| DecodeError::Malformed(error.to_string()))?;
    if rest.is_empty() { Ok(value) } else { Err(DecodeError::Trailing(rest.len())) }
}

#[cfg(test)]
mod tests {
    use super::{DecodeError, decode, encode};
    use crate::Observation;
    use proptest::prelude::*;

    #[test]
    fn rejects_trailing_bytes() {
        let mut bytes = encode(&7u32);
        bytes.push(0);
        assert_eq!(decode::<u32>(&bytes), Err(DecodeError::Trailing(1)));
    }

    proptest! {
        #[test]
        fn never_panics_on_any_bytes(bytes: Vec<u8>) {
            let _ = decode::<Observation>(&bytes);
            let _ = decode::<Vec<Vec<String>>>(&bytes);
        }
    }
}

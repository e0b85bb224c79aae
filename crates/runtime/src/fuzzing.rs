//! Encoding of fuzz inputs that consist of protobuf messages.

use prost::Message;

/// Creates a fuzz input: a byte that selects the kind of message, then the encoded message.
pub fn seed(kind: u8, message: &impl Message) -> Vec<u8> {
    let mut bytes = vec![kind];
    message
        .encode(&mut bytes)
        .expect("a vector has room for any message");
    bytes
}

/// Decodes a fuzz input as a sequence of messages, each with its length before it, until the first
/// invalid message.
pub fn sequence<M: Message + Default>(mut bytes: &[u8]) -> Vec<M> {
    let mut messages = Vec::new();
    while !bytes.is_empty() {
        let Ok(message) = M::decode_length_delimited(&mut bytes) else {
            break;
        };
        messages.push(message);
    }
    messages
}

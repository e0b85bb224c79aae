//! Tests of the stored outcomes of requests with idempotency keys.

use quorid_directory::{KeyQueue, Retention, StateView as _};

use super::{suspended::write_with, *};
use crate::engine::keys::{OUTCOMES, PRIVILEGED};

#[test]
fn keys_are_forgotten_as_in_the_model_and_pass_the_checks_of_a_snapshot() {
    let retention = Retention {
        later_keys_max: 2,
        ..Retention::STANDARD
    };
    let folder = TempDir::new().expect("a temporary folder");
    let store = store(&folder);
    let mut model = MemoryState::new();
    for number in 1..=6 {
        let index = u64::from(number);
        let command = Command {
            request: RequestId::from_key(&number.to_string()).expect("a key"),
            ..command(index, create(number, number, false))
        };
        write_with(&retention, &store, &mut model, index, &command);
    }
    let view = store.read().expect("a view");
    assert_eq!(view.difference(&model).expect("read"), None);
    assert_eq!(view.key_count(KeyQueue::Privileged).expect("read"), 3);
    let chunks = snapshots::chunks(&store).0;
    snapshots::load_all(&store, chunks.clone()).expect("a valid snapshot");
    for table in [OUTCOMES.raw.number, PRIVILEGED.raw.number] {
        let mut chunks = chunks.clone();
        chunks.retain(|chunk| chunk.table != table);
        assert!(snapshots::load_all(&store, chunks).is_err());
    }
}

#[test]
fn a_keyed_command_states_its_level_so_that_older_servers_do_not_decode_it() {
    let command = Command {
        request: RequestId::from_key("k").expect("a key"),
        ..command(1, create(1, 1, false))
    };
    let entry = PartlyDecodedLogCommand::read(&encode_command(&command)).expect("read");
    assert_eq!(entry.level(), FeatureLevel(16));
}

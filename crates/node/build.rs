//! Compiles the messages between servers to Rust. The build needs no `protoc`.

use std::{env, error::Error, fs, path::PathBuf};

use prost::Message as _;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    println!("cargo:rerun-if-changed=../state/proto");
    let files = protox::compile(["peer.proto"], ["proto", "../state/proto"])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.bin"), files.encode_to_vec())?;
    tonic_prost_build::configure()
        .bytes(".quorid.peer.v1.SnapshotChunk")
        .bytes(".quorid.peer.v1.ProposeRequest")
        .extern_path(".quorid.state.v1", "::quorid_state::proto")
        // These messages contain cluster secrets, so they get no `Debug` implementation, which
        // would print them.
        .skip_debug([
            ".quorid.peer.v1.StoreSecretRequest",
            ".quorid.peer.v1.FetchSecretResponse",
        ])
        .compile_fds(files)?;
    Ok(())
}

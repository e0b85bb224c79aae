//! Compiles the stored messages to Rust. The build needs no `protoc`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    tonic_prost_build::configure()
        .bytes(".quorid.state.v1.Entry.command")
        .compile_fds(protox::compile(["state.proto"], ["proto"])?)?;
    Ok(())
}

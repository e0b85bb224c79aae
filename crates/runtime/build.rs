//! Compiles the messages of traces to Rust. The build needs no `protoc`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    tonic_prost_build::compile_fds(protox::compile(["traces.proto"], ["proto"])?)?;
    Ok(())
}

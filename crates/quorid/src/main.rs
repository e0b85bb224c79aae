//! The binary `quorid`: server, client and tools for admins.

use std::alloc::System;

use mimalloc as _;
use zeroizing_alloc::ZeroAlloc;

/// Memory allocator of the process. A request allocates and frees some hundred small values, on
/// whatever thread its task is running. With the allocator of the C library, this took a seventh of
/// the time.
///
/// `System` calls `malloc`, which `mimalloc` replaces. The type `MiMalloc` asks for an alignment
/// each time, and so takes a slow path and a larger block for most sizes.
///
/// Freed memory is overwritten, because passwords pass through buffers of TLS, HTTP and JSON that
/// are not overwritten otherwise.
#[global_allocator]
static ALLOCATOR: ZeroAlloc<System> = ZeroAlloc(System);

fn main() -> std::process::ExitCode {
    quorid_cli::main()
}

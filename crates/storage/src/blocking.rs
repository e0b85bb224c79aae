//! A check that the consensus thread does not wait for the disk. The check runs only in builds with
//! debug assertions.

use std::cell::Cell;

thread_local! {
    static IS_FORBIDDEN: Cell<bool> = const { Cell::new(false) };
}

/// From now on, this thread must neither use the state nor read a file of the log.
pub fn forbid_blocking() {
    IS_FORBIDDEN.set(true);
}

#[track_caller]
pub(crate) fn assert_allowed() {
    debug_assert!(
        !IS_FORBIDDEN.get(),
        "this thread must not wait for the disk; use Executor::run_in_pool"
    );
}

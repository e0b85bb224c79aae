//! The memory in which Argon2 works.
//!
//! The system maps and clears new memory page by page, which takes a good part of a hash's time. So
//! a hash passes its memory on to the next one in the queue. An idle server keeps none.

use std::fmt;

use argon2::{
    Algorithm, Argon2, Block, Params, Version,
    password_hash::{Error, phc::Output},
};

/// Memory of the last Argon2 hash. Its content has no effect on the next one.
#[derive(Default)]
pub(super) struct Workspace(Vec<Block>);

impl Workspace {
    /// Computes an Argon2 hash. Comparing two outputs takes constant time.
    pub(super) fn hash(
        &mut self,
        (algorithm, version, params): (Algorithm, Version, &Params),
        password: &[u8],
        salt: &[u8],
    ) -> Result<Output, Error> {
        if self.0.len() != params.block_count() {
            self.free();
            self.0 = vec![Block::new(); params.block_count()];
        }
        let length = params.output_len().unwrap_or(Params::DEFAULT_OUTPUT_LEN);
        let argon2 = Argon2::new(algorithm, version, params.clone());
        let mut output = vec![0; length];
        argon2.hash_password_into_with_memory(password, salt, &mut output, &mut self.0)?;
        Ok(Output::new(&output)?)
    }

    pub(super) fn free(&mut self) {
        self.0 = Vec::new();
    }
}

/// Prints only the size, because the content is derived from a password.
impl fmt::Debug for Workspace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Workspace({} KiB)", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use argon2::PasswordHasher as _;

    use super::*;

    #[test]
    fn used_memory_gives_the_hash_of_new_memory() {
        let (mut workspace, salt) = (Workspace::default(), [7; 16]);
        for (password, memory_kib, version) in [
            ("first", 64, Version::V0x13),
            ("second", 64, Version::V0x13),
            ("old version", 64, Version::V0x10),
            ("smaller", 32, Version::V0x13),
            ("larger", 96, Version::V0x13),
        ] {
            let params = Params::new(memory_kib, 2, 2, None).unwrap();
            let settings = (Algorithm::Argon2id, version, &params);
            let found = workspace.hash(settings, password.as_bytes(), &salt);
            let argon2 = Argon2::new(Algorithm::Argon2id, version, params);
            let expected = argon2.hash_password_with_salt(password.as_bytes(), &salt);
            assert_eq!(found.ok(), expected.unwrap().hash, "{password}");
            assert_eq!(workspace.0.len(), memory_kib as usize);
        }
    }
}

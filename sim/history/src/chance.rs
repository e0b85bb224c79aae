//! Seeded random numbers. A seed gives the same numbers on every machine and with every version of
//! the libraries.

use std::ops::RangeInclusive;

/// Seeded random number generator (SplitMix64). Each part of the simulation has its own generator,
/// so a part that draws more numbers does not change the numbers of the other parts.
#[derive(Debug, Clone)]
pub struct SeededRandomGenerator(u64);

impl SeededRandomGenerator {
    /// Creates the generator for one part of the simulation, such as `network`. The same seed and
    /// part always give the same numbers.
    pub fn new(seed: u64, part: &str) -> Self {
        let mut state = seed ^ 0x51_6f_72_69_64_00_00_01;
        for byte in part.bytes() {
            state = (state ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        let mut chance = Self(state);
        chance.next();
        chance
    }

    /// Returns the next random number, from the whole range of `u64`.
    #[expect(
        clippy::should_implement_trait,
        reason = "the sequence never ends, so there is no Option to return"
    )]
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a random number from an inclusive range.
    pub fn in_range(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (low, high) = range.into_inner();
        low + self.next() % (high - low + 1)
    }

    /// Returns true with a probability of `percent` in 100.
    pub fn percent(&mut self, percent: u64) -> bool {
        self.next() % 100 < percent
    }

    /// Returns a random element of a slice.
    ///
    /// # Panics
    /// If the slice is empty.
    pub fn choose<'a, T>(&mut self, of: &'a [T]) -> &'a T {
        assert!(!of.is_empty(), "cannot choose from an empty slice");
        let index = self.in_range(0..=of.len() as u64 - 1);
        &of[usize::try_from(index).expect("an index of a slice fits")]
    }

    /// Fills a buffer with random bytes.
    pub fn fill(&mut self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(8) {
            let random = self.next().to_le_bytes();
            chunk.copy_from_slice(&random[..chunk.len()]);
        }
    }
}

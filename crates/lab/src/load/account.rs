//! Accounts that benchmarks create: about 250 bytes each, with usernames and email addresses in
//! random order.
//!
//! Ascending names would be the best case of a B-tree, because all new rows share its last page.
//! tools/benchmarks/accounts.py and postgres.sh make the same accounts.

use quorid_api::{Attribute, NewAccount};

/// Size of the key in a username: ten hexadecimal digits. More would not fit beside a prefix of 53
/// characters.
const KEY_BITS: u32 = 40;
const DEPARTMENTS: u64 = 200;
const DESCRIPTION: &str = "Created by a benchmark. This text gives the account the size of one in the directory of an organisation.";

/// The accounts of one run of a benchmark, by number.
#[derive(Clone, Debug)]
pub struct AccountSeries {
    prefix: String,
    /// Random offset that distinguishes runs. A run ID in the prefix would instead cluster the
    /// run's accounts in each index.
    offset: u64,
}

impl AccountSeries {
    /// Starts a series whose usernames are `<prefix>-<key>`. Two series of a million accounts share
    /// a name with a probability of 2 in a million.
    pub fn new(prefix: &str) -> Self {
        Self {
            prefix: prefix.to_owned(),
            offset: rand::random(),
        }
    }

    /// Returns the account with this number.
    pub fn account(&self, number: u64) -> BenchAccount {
        let key = scramble(self.offset.wrapping_add(number));
        BenchAccount {
            login_name: format!("{}-{key:010x}", self.prefix),
            real_name: format!("Bench Person {}", key % 1_000_000),
            mail: format!("{:010x}@people.bench.example", scramble(key)),
            phone: format!("+1 555 {}", 1_000_000 + key % 9_000_000),
            department: format!("Unit {}", key % DEPARTMENTS),
            locale: "en-GB",
            description: DESCRIPTION,
        }
    }
}

/// An account that a benchmark creates.
#[derive(Clone, Debug)]
pub struct BenchAccount {
    /// Username, unique within the series.
    pub login_name: String,
    /// Name for display.
    pub real_name: String,
    /// Email address. It is unique, and sorts in another order than the usernames.
    pub mail: String,
    /// Telephone number.
    pub phone: String,
    /// Department, an attribute that is indexed but not unique.
    pub department: String,
    /// Language tag.
    pub locale: &'static str,
    /// The same text for all accounts.
    pub description: &'static str,
}

impl BenchAccount {
    /// Names and values of all attributes but the username and the full name.
    pub fn attributes(&self) -> [(&'static str, &str); 5] {
        [
            ("mail", &self.mail),
            ("phone", &self.phone),
            ("department", &self.department),
            ("locale", self.locale),
            ("description", self.description),
        ]
    }

    /// Returns the request that creates the account in Quorid.
    pub fn to_request(&self) -> NewAccount {
        let attributes = self.attributes().map(|(name, value)| Attribute {
            name: name.to_owned(),
            values: vec![value.to_owned()],
        });
        NewAccount {
            login_name: self.login_name.clone(),
            real_name: self.real_name.clone(),
            attributes: attributes.into(),
            ..NewAccount::default()
        }
    }
}

/// Maps consecutive numbers to keys of `KEY_BITS` bits that look random. Each step can be undone,
/// because the factors are odd, so numbers that differ in these bits get different keys. The
/// factors are small enough for the signed 64-bit arithmetic of pgbench, which computes the same
/// keys.
fn scramble(number: u64) -> u64 {
    let mask = (1 << KEY_BITS) - 1;
    [0x5b_d1e9, 0x6c_8e95, 0x4f_1bbd]
        .into_iter()
        .fold(number & mask, |key, factor| {
            let key = (key * factor + 1) & mask;
            key ^ (key >> (KEY_BITS / 2))
        })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn series() -> AccountSeries {
        AccountSeries {
            prefix: "bench".to_owned(),
            offset: 0,
        }
    }

    #[test]
    fn names_and_email_addresses_are_unique_and_in_random_order() {
        let series = series();
        let accounts: Vec<_> = (0..10_000).map(|number| series.account(number)).collect();
        let names: Vec<_> = accounts.iter().map(|account| &account.login_name).collect();
        let emails: Vec<_> = accounts.iter().map(|account| &account.mail).collect();
        for values in [names, emails] {
            assert_eq!(values.iter().collect::<BTreeSet<_>>().len(), 10_000);
            let ascents = values.windows(2).filter(|pair| pair[0] < pair[1]).count();
            assert!((4_800..5_200).contains(&ascents), "{ascents}");
        }
    }

    #[test]
    fn an_account_has_about_250_bytes() {
        let new = series().account(1).to_request();
        let attributes = new.attributes.iter();
        let bytes: usize = attributes
            .map(|attribute| attribute.name.len() + attribute.values.concat().len())
            .sum();
        let bytes = bytes + new.login_name.len() + new.real_name.len();
        assert!((230..270).contains(&bytes), "{bytes}");
    }

    /// tools/benchmarks/tests.py expects the same values.
    #[test]
    fn accounts_are_those_of_the_scripts() {
        let account = series().account(1);
        assert_eq!(account.login_name, "bench-30a7a78846");
        assert_eq!(account.mail, "a924461730@people.bench.example");
    }
}

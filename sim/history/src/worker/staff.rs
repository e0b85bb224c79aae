//! Requests that test clients send when they are logged in as accounts with roles. Admins give and
//! remove these roles at the same time.

use quorid_api::Client;
use quorid_directory::{GroupName, Username};

use super::{TestClient, TestClientEnvironment};
use crate::operation::{
    TestClientCredentials, TestClientRequest, TestRequestAccountSelector,
    UsernameWithAlternateSpelling,
};

/// Usernames of the test accounts that get roles. These accounts are created, disabled and get new
/// passwords, but are never renamed or deleted.
pub const STAFF: [&str; 3] = ["mona", "hedy", "paul"];

/// Passwords of the test accounts. Every account starts with the first one.
pub const PASSWORDS: [&str; 2] = ["the same for all", "another one instead"];

/// Test groups that give a role to their members: name of the group, and role.
const ROLES: [(&str, &str); 2] = [("managers", "user_manager"), ("desk", "help_desk")];

/// Login of a test client, with the API client that sends this login in each request.
pub struct LoggedInTestClient {
    /// Username and password with which the test client logs in.
    pub by: TestClientCredentials,
    /// Client that authenticates each request with this login and has no certificate.
    pub client: Client,
}

impl<W: TestClientEnvironment> TestClient<W> {
    /// Chooses an account as which the test client logs in, and returns its index. Most of the
    /// time, the login has the account's initial password.
    fn any_acting(&mut self) -> usize {
        loop {
            let number = self.chance.in_range(0..=self.acting.len() as u64 - 1);
            let number = usize::try_from(number).expect("few");
            if self.acting[number].by.password == PASSWORDS[0] || self.chance.percent(20) {
                return number;
            }
        }
    }

    /// Chooses a request about the accounts with roles. If the returned index is `None`, an admin
    /// sends it; otherwise the account with that index does.
    pub(super) fn choose_role_request(&mut self) -> (TestClientRequest, Option<usize>) {
        let request = self.request_id();
        let staff = |worker: &mut Self| {
            TestRequestAccountSelector::Name(plain(worker.chance.choose::<&str>(&STAFF)))
        };
        let (group, role) = *self.chance.choose(&ROLES);
        let group = GroupName::parse(group).expect("the names are valid");
        let number = self.any_acting();
        let own = TestRequestAccountSelector::Name(plain(self.acting[number].by.login_name));
        let set_password = |worker: &mut Self, account| TestClientRequest::SetPassword {
            request,
            account,
            password: PASSWORDS[usize::from(worker.chance.percent(20))],
        };
        let edit = |account, attribute, value| TestClientRequest::Edit {
            request,
            account,
            attribute,
            value,
        };
        match self.chance.in_range(0..=99) {
            0..=8 => {
                let asked = TestClientRequest::Create {
                    request,
                    login_name: plain(self.chance.choose::<&str>(&STAFF)),
                    real_name: "Of the staff".to_owned(),
                    numbered: false,
                };
                (asked, None)
            }
            9..=14 => {
                let asked = TestClientRequest::CreateGroup {
                    request,
                    group,
                    numbered: false,
                    role: Some(role),
                };
                (asked, None)
            }
            15..=34 => {
                let asked = TestClientRequest::ChangeMember {
                    request,
                    group,
                    account: staff(self),
                    joins: self.chance.percent(60),
                };
                (asked, None)
            }
            35..=38 => {
                let disabled = self.chance.percent(25).then(|| "true".to_owned());
                (edit(staff(self), "disabled", disabled), None)
            }
            39..=44 => {
                let account = staff(self);
                (set_password(self, account), None)
            }
            45..=69 => {
                let title = format!("Title {}", self.chance.in_range(0..=9));
                (edit(self.which(), "title", Some(title)), Some(number))
            }
            70..=79 => {
                let account = staff(self);
                (set_password(self, account), Some(number))
            }
            80..=84 => (set_password(self, own), Some(number)),
            85..=92 => {
                let phone = format!("+351 555 {}", self.chance.in_range(1000..=1009));
                (edit(own, "phone", Some(phone)), Some(number))
            }
            _ => {
                let asked = TestClientRequest::Create {
                    request,
                    login_name: self.username(),
                    real_name: "By a manager".to_owned(),
                    numbered: false,
                };
                (asked, Some(number))
            }
        }
    }
}

fn plain(name: &str) -> UsernameWithAlternateSpelling {
    UsernameWithAlternateSpelling {
        login_name: Username::parse(name).expect("the names are valid"),
        spelled: name.to_owned(),
    }
}

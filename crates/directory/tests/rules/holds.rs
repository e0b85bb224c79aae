//! Tests of holds: no writer undoes another's restriction.

use std::collections::{BTreeMap, BTreeSet};

use proptest::{
    prelude::*,
    test_runner::{RngAlgorithm, TestRng},
};
use quorid_directory::{
    AttributeEdit, DISABLED, DirectoryObject, DirectorySetting, EditAction, FeatureLevel, Hold,
    ObjectKind, Operation, Principal, Rejection, Revision, SchemaViolation, SettingChange,
};

use crate::{
    delegation::{add, configure},
    levels::log_at,
    support::{
        CommandExecutingTestDirectory, account_id, admin, by_login, change, command, create_group,
        create_with_password, delete, names, request_at, restore, set, verifier,
    },
};

const ANA: u8 = 1;
const BEN: u8 = 2;
const OKTA: u8 = 3;
const ENTRA: u8 = 4;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Okta has provisioned Ana, and an admin has created Ben. Okta and Entra are user managers.
struct Site {
    log: CommandExecutingTestDirectory,
    day: u64,
}

impl Site {
    fn at(level: FeatureLevel) -> Self {
        let mut site = Self {
            log: log_at(level),
            day: 0,
        };
        site.operate(create_group(20, "provisioning"));
        site.operate(configure("provisioning", "role", "user_manager"));
        site.operate(create_group(21, "admins"));
        site.operate(configure("admins", "role", "operator"));
        for (id, name) in [(OKTA, "okta"), (ENTRA, "entra")] {
            site.operate(Operation::Create {
                id: account_id(id),
                kind: ObjectKind::Service,
                edits: names(name, name)[..1].to_vec(),
                verifier: Some(verifier("x")),
                members: Vec::new(),
            });
            site.operate(add("provisioning", name));
        }
        let created = site.run(OKTA, create_with_password(ANA, "ana", "x"));
        assert_eq!(created, Ok(()));
        site.operate(create_with_password(BEN, "ben", "x"));
        let inactive = SettingChange::new(DirectorySetting::DormantAfter, Some(5 * DAY_MS));
        site.operate(Operation::Configure(vec![inactive.expect("within bounds")]));
        site
    }

    fn run_as(&mut self, principal: Principal, operation: Operation) -> Result<(), Rejection> {
        let request = request_at(self.log.revision, 0);
        let mut command = command(request, self.day * DAY_MS, operation);
        command.principal = principal;
        self.log.execute(&command).result.map(drop)
    }

    fn run(&mut self, account: u8, operation: Operation) -> Result<(), Rejection> {
        let principal = Principal::Account {
            id: account_id(account),
            password: self.account(account).password_version.expect("a password"),
        };
        self.run_as(principal, operation)
    }

    #[track_caller]
    fn operate(&mut self, operation: Operation) {
        assert_eq!(self.run_as(admin(), operation), Ok(()));
    }

    fn account(&self, id: u8) -> &DirectoryObject {
        &self.log.directory.objects()[&account_id(id)]
    }

    /// Ana's holds. Also checks that they agree with the flag.
    #[track_caller]
    fn holds(&self) -> BTreeSet<String> {
        let ana = self.account(ANA);
        assert_eq!(ana.is_set(DISABLED), !ana.holds().is_empty());
        ana.holds().iter().map(Hold::to_string).collect()
    }

    /// Lets Ana's warning and its deadline pass.
    fn wait_until_inactive(&mut self) {
        for _ in 0..2 {
            self.day += 15;
            self.operate(Operation::HandleInactivity {
                account: account_id(ANA),
            });
        }
    }
}

fn edit_ana(edit: AttributeEdit) -> Operation {
    change(by_login("ana"), vec![edit])
}

fn disable() -> Operation {
    edit_ana(set("disabled", "true"))
}

fn hold(name: &str) -> Operation {
    edit_ana(Hold::parse(name).add())
}

fn lift(name: &str) -> Operation {
    edit_ana(Hold::parse(name).lift())
}

fn texts(holds: &[&str]) -> BTreeSet<String> {
    holds.iter().map(|hold| (*hold).to_owned()).collect()
}

#[test]
fn writers_in_random_order_change_only_their_own_holds() {
    const WRITERS: [&str; 3] = ["import:hr", "import:ad", "scim:okta"];
    let mut undos = BTreeSet::new();
    for seed in 0..20 {
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let mut site = Site::at(FeatureLevel::SUPPORTED);
        let mut model = BTreeSet::new();
        // The holds before and after each change, by its revision.
        let mut history = BTreeMap::new();
        for step in 0..100 {
            let before = model.clone();
            let writer = WRITERS[random.random_range(0..WRITERS.len())];
            let repeatable = match random.random_range(0..12) {
                0 => {
                    model.insert("manual".to_owned());
                    Some(disable())
                }
                1 => {
                    model.clear();
                    Some(edit_ana(AttributeEdit {
                        attribute: DISABLED,
                        action: EditAction::Clear,
                    }))
                }
                2 | 3 => {
                    model.insert(writer.to_owned());
                    Some(hold(writer))
                }
                4..=7 => {
                    model.remove(writer);
                    Some(lift(writer))
                }
                8 if model.is_empty() => {
                    model.insert("inactivity".to_owned());
                    site.wait_until_inactive();
                    None
                }
                9 if step % 5 == 0 => {
                    site.operate(delete(by_login("ana")));
                    site.operate(restore(by_login("ana")));
                    None
                }
                _ => {
                    let mut recent = history.iter().rev().take(4).cycle();
                    if let Some((&revision, (was, became))) = recent.nth(random.random_range(0..4))
                    {
                        let revision = Revision(revision);
                        let undone = site.run_as(admin(), Operation::Revert { revision });
                        undos.insert(undone.is_ok());
                        if undone.is_ok() {
                            assert_eq!(&model, became, "seed {seed}, step {step}");
                            model.clone_from(was);
                        }
                    }
                    None
                }
            };
            if let Some(operation) = &repeatable {
                site.operate(operation.clone());
            }
            assert_eq!(site.holds(), model, "seed {seed}, step {step}");
            if model != before {
                history.insert(site.log.revision, (before, model.clone()));
            }
            if let Some(operation) = repeatable {
                let version = site.account(ANA).version;
                site.operate(operation);
                assert_eq!(site.account(ANA).version, version, "a second run");
            }
        }
    }
    assert_eq!(undos.len(), 2, "some undos succeed, and some are rejected");
}

#[test]
fn a_scim_client_holds_only_its_own_users_if_they_have_a_role() {
    let mut site = Site::at(FeatureLevel::SUPPORTED);
    site.operate(add("admins", "ana"));
    site.operate(add("admins", "ben"));
    let okta = Hold::parse("scim:okta");
    let with_rename = vec![okta.add(), set("real_name", "Eve")];
    site.operate(hold("import:hr"));
    for (client, operation) in [
        (ENTRA, hold("scim:entra")),
        (ENTRA, hold("scim:okta")),
        (OKTA, change(by_login("ben"), vec![okta.add()])),
        (OKTA, change(by_login("ana"), with_rename)),
        (OKTA, lift("import:hr")),
        (OKTA, edit_ana(set("holds", "scim:okta"))),
        (OKTA, edit_ana(set("disabled", "false"))),
    ] {
        let result = site.run(client, operation.clone());
        assert!(
            matches!(result, Err(Rejection::NotPermitted { .. })),
            "{operation:?}: {result:?}"
        );
    }
    site.operate(lift("import:hr"));

    assert_eq!(site.run(OKTA, hold("scim:okta")), Ok(()));
    assert_eq!(site.holds(), texts(&["scim:okta"]));
    assert_eq!(site.run(OKTA, lift("scim:okta")), Ok(()));
    assert_eq!(site.holds(), texts(&[]));
}

#[test]
fn only_an_admin_certificate_holds_the_last_admin() {
    let mut site = Site::at(FeatureLevel::SUPPORTED);
    site.operate(add("admins", "ana"));
    assert!(matches!(
        site.run(OKTA, hold("scim:okta")),
        Err(Rejection::SchemaViolation {
            violation: SchemaViolation::LastAdmin,
            ..
        })
    ));
    site.operate(hold("import:hr"));
    assert_eq!(site.holds(), texts(&["import:hr"]));
}

#[test]
fn an_older_flag_gets_the_owner_that_the_history_shows() {
    let absent = vec![
        set("managed_by", "import:hr"),
        set("disabled", "true"),
        set("migrated_state", "absent"),
    ];
    let absent = (None, change(by_login("ana"), absent));
    let migrated = |state| {
        let edits = vec![
            set("managed_by", "keycloak:office"),
            set("disabled", "true"),
            set("migrated_state", state),
        ];
        (None, change(by_login("ana"), edits))
    };
    let enable = (None, edit_ana(set("disabled", "false")));
    for (past, owner) in [
        (vec![migrated("- - - -")], "keycloak:office"),
        (vec![(None, disable()), migrated("- - - -")], "manual"),
        (vec![(None, disable())], "manual"),
        (vec![(Some(OKTA), disable())], "scim:okta"),
        (vec![(Some(ENTRA), disable())], "manual"),
        (vec![absent.clone()], "import:hr"),
        (vec![absent, enable, (None, disable())], "manual"),
    ] {
        let mut site = Site::at(FeatureLevel(14));
        for (client, operation) in past {
            match client {
                Some(client) => assert_eq!(site.run(client, operation), Ok(())),
                None => site.operate(operation),
            }
        }
        site.operate(edit_ana(set("title", "Later")));
        let to = FeatureLevel(15);
        site.operate(Operation::RaiseLevel { to });

        site.operate(hold("import:other"));
        assert_eq!(site.holds(), texts(&[owner, "import:other"]));
    }
}

#[test]
fn an_admin_can_add_a_hold_to_an_older_flag() {
    let mut site = Site::at(FeatureLevel(14));
    assert_eq!(site.run(OKTA, disable()), Ok(()));
    let to = FeatureLevel(15);
    site.operate(Operation::RaiseLevel { to });

    site.operate(disable());
    for _ in 0..2 {
        assert_eq!(site.run(OKTA, lift("scim:okta")), Ok(()));
        assert_eq!(site.holds(), texts(&["manual"]));
    }
}

#[test]
fn the_manual_hold_always_fits() {
    let mut site = Site::at(FeatureLevel::SUPPORTED);
    let added = (0..20).filter(|n| site.run_as(admin(), hold(&format!("import:{n}"))).is_ok());
    assert_eq!(added.count(), 15);
    site.operate(disable());
    assert!(site.holds().contains("manual"));
}

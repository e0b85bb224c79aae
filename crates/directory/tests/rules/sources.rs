//! Tests of stored sources, and of the passwords that they check.

use quorid_directory::{
    AttributeEdit, EditAction, FeatureLevel, HashChange, Hold, LdapSource, NewTokenSpec, Operation,
    PASSWORD_SOURCE, Principal, Rejection, Revision, SchemaViolation, SourceRun, SourceSettings,
    SourceStep, StateView as _, SyncRequest, SyncSource, Time, TokenPurpose, TokenScope,
};

use crate::{
    delegation::{Site, add, configure},
    support::{
        account_id, admin, by_login, change, change_verifier, create, create_token, create_with,
        names, new_token, rename, revoke_tokens, set, verifier, with_token,
    },
};

const ANA: u8 = 2;
const MONA: u8 = 4;
const MINUTE_MS: u64 = 60_000;

fn step(step: SourceStep) -> Operation {
    Operation::Source(Box::new(step))
}

fn settings() -> SourceSettings {
    SourceSettings {
        name: "ad".to_owned(),
        ldap: Some(LdapSource::default()),
        ..SourceSettings::default()
    }
}

pub(crate) fn add_source() -> Operation {
    step(SourceStep::Set(settings()))
}

fn record(name: &str, is_file: bool, run: SourceRun) -> Operation {
    let name = name.to_owned();
    step(SourceStep::Record { name, is_file, run })
}

fn stored(site: &Site, name: &str) -> Option<SyncSource> {
    let Ok(source) = site.log.directory.source(name);
    source
}

fn link(key: &str) -> Operation {
    change(by_login("ana"), vec![set("password_source", key)])
}

fn password_version(site: &Site, user: u8) -> Option<Revision> {
    site.log.directory.objects()[&account_id(user)].password_version
}

fn violation(result: Result<(), Rejection>) -> Option<SchemaViolation> {
    let Err(Rejection::SchemaViolation { violation, .. }) = result else {
        return None;
    };
    Some(violation)
}

#[test]
fn ignored_attributes_need_a_higher_level() {
    let mut ignoring = settings();
    ignoring.ldap.get_or_insert_default().ignored = vec!["uidNumber".to_owned()];
    assert_eq!(add_source().required_level(), None);
    assert_eq!(
        step(SourceStep::Set(ignoring)).required_level(),
        Some(FeatureLevel::SAFE_DEFAULTS)
    );
}

#[test]
fn a_creation_never_replaces_a_source() {
    let mut site = Site::new();
    let creation = step(SourceStep::Create(settings()));
    assert_eq!(creation.required_level(), Some(FeatureLevel::SAFE_DEFAULTS));
    site.operate(creation.clone());
    let name = "ad".to_owned();
    assert_eq!(
        site.run_as(admin(), creation),
        Err(Rejection::SourceExists { name })
    );
}

#[test]
fn a_conditional_step_needs_the_version_of_the_settings() {
    let mut site = Site::new();
    site.operate(add_source());
    let name = "ad".to_owned();
    let version = stored(&site, "ad").expect("stored").version();
    let settings = SourceSettings {
        is_paused: true,
        ..settings()
    };
    let pause = step(SourceStep::SetIf { settings, version });
    let remove = |version| {
        step(SourceStep::RemoveIf {
            name: "ad".to_owned(),
            version,
        })
    };
    let changed = Err(Rejection::SourceChanged { name });
    assert_eq!(pause.required_level(), Some(FeatureLevel::SAFE_DEFAULTS));

    // Neither a sync nor the same settings make a new version.
    site.operate(record("ad", false, SourceRun::default()));
    site.operate(add_source());
    site.operate(pause.clone());

    assert_eq!(site.run_as(admin(), pause.clone()), changed);
    assert_eq!(site.run_as(admin(), remove(version)), changed);
    let current = stored(&site, "ad").expect("it stays").version();
    site.operate(remove(current));
    assert_eq!(site.run_as(admin(), pause), changed);
    assert_eq!(stored(&site, "ad"), None);
}

#[test]
fn only_admins_change_sources_and_link_users() {
    let mut site = Site::new();
    for operation in [
        add_source(),
        link("ad:1"),
        record("hr", true, SourceRun::default()),
    ] {
        let result = site.run(MONA, operation);
        assert!(
            matches!(result, Err(Rejection::NotPermitted { .. })),
            "{result:?}"
        );
    }
}

#[test]
fn each_new_link_replaces_the_password() {
    let mut site = Site::new();
    let mut versions = vec![password_version(&site, ANA)];
    for key in ["ad:1", "ad:1", "ad:2"] {
        site.operate(link(key));
        versions.push(password_version(&site, ANA));
        assert_ne!(
            site.log.directory.verifier(&account_id(ANA)),
            Ok(Some(verifier("x")))
        );
    }
    versions.dedup();
    assert_eq!(versions.len(), 3, "{versions:?}");

    let edits = [names("cy", "Cy"), vec![set("password_source", "ad:3")]].concat();
    site.operate(create_with(9, edits, None));
    assert!(password_version(&site, 9).is_some());
    site.log.directory.assert_invariants();
}

fn reset_link() -> NewTokenSpec {
    NewTokenSpec {
        purpose: TokenPurpose::PasswordLink,
        ..new_token(1, TokenScope::Write)
    }
}

#[test]
fn the_link_of_a_sources_user_sets_no_password_and_is_used_once() {
    let mut site = Site::new();
    site.operate(add_source());
    site.operate(link("ad:1"));
    assert_eq!(
        site.run(MONA, create_token(by_login("ana"), reset_link())),
        Ok(())
    );
    let holder = with_token(1, ANA);

    let set_password = change_verifier(by_login("ana"), HashChange::Set(verifier("new")));
    let result = site.run_as(holder.clone(), set_password);
    assert_eq!(violation(result), Some(SchemaViolation::PasswordAtSource));

    site.operate(create_token(
        by_login("ana"),
        new_token(2, TokenScope::Read),
    ));
    for (token, is_revoked) in [
        (None, false),
        (Some(2), false),
        (Some(1), true),
        (Some(1), false),
    ] {
        let result = site.run_as(holder.clone(), revoke_tokens(by_login("ana"), token));
        assert_eq!(result.is_ok(), is_revoked, "{token:?}: {result:?}");
    }
}

#[test]
fn only_admins_give_login_aliases_and_nobody_takes_one_as_a_username() {
    let mut site = Site::new();
    let alias = |user| {
        change(
            by_login(user),
            vec![set("login_alias", "Ben.Okri@corp.example")],
        )
    };
    for client in [ANA, MONA] {
        let result = site.run(client, alias("ana"));
        assert!(
            matches!(result, Err(Rejection::NotPermitted { .. })),
            "{result:?}"
        );
    }
    site.operate(alias("ben"));

    let take = rename(by_login("ana"), "ben.okri@corp.example");
    for result in [
        site.run_as(admin(), alias("ana")),
        site.run(ANA, take.clone()),
        site.run(MONA, create(9, "ben.okri@corp.example")),
    ] {
        assert!(
            matches!(result, Err(Rejection::ValueTaken { .. })),
            "{result:?}"
        );
    }
    let source = Principal::Admin(settings().author());
    assert_eq!(site.run_as(source, take), Ok(()));
}

#[test]
fn nobody_sets_a_password_that_a_source_checks() {
    let set_password = change_verifier(by_login("ana"), HashChange::Set(verifier("new")));
    let unlink = AttributeEdit {
        attribute: PASSWORD_SOURCE,
        action: EditAction::Clear,
    };
    for release in [
        step(SourceStep::Remove("ad".to_owned())),
        change(by_login("ana"), vec![unlink]),
    ] {
        let mut site = Site::new();
        site.operate(add_source());
        site.operate(link("ad:1"));
        for (client, operation) in [
            (ANA, set_password.clone()),
            (MONA, set_password.clone()),
            (MONA, change_verifier(by_login("ana"), HashChange::Remove)),
            (ANA, create_token(by_login("ana"), reset_link())),
        ] {
            let result = site.run(client, operation);
            assert_eq!(violation(result), Some(SchemaViolation::PasswordAtSource));
        }
        let version = password_version(&site, ANA);
        let store = change_verifier(by_login("ana"), HashChange::Rehash(verifier("stored")));
        assert_eq!(site.run(ANA, store), Ok(()));
        assert_eq!(password_version(&site, ANA), version);

        site.operate(release);
        assert_eq!(site.run(MONA, set_password.clone()), Ok(()));
    }
}

#[test]
fn the_leaders_sync_cannot_disable_the_last_admin() {
    let mut site = Site::new();
    site.operate(configure("leads", "role", "operator"));
    let disable = change(by_login("ben"), vec![Hold::parse("ldap:ad").add()]);
    let leader = Principal::Admin(settings().author());
    let result = site.run_as(leader.clone(), disable.clone());
    assert_eq!(violation(result), Some(SchemaViolation::LastAdmin));
    site.operate(add("leads", "ana"));
    assert_eq!(site.run_as(leader, disable), Ok(()));
}

#[test]
fn a_request_stays_until_a_run_answers_it() {
    let mut site = Site::new();
    site.operate(add_source());
    site.operate(step(SourceStep::Request {
        name: "ad".to_owned(),
        request: SyncRequest::default(),
    }));
    let request = Some(Revision(site.log.revision));
    for (answers, is_due) in [(None, true), (request, false)] {
        let run = SourceRun {
            request: answers,
            ..SourceRun::default()
        };
        site.operate(record("ad", false, run));
        let source = stored(&site, "ad").expect("stored");
        assert_eq!(source.is_due(source.active_since), is_due);
    }
}

#[test]
fn only_a_real_success_keeps_a_source_from_being_overdue() {
    let failed = SourceRun {
        error: "no answer".to_owned(),
        ..SourceRun::default()
    };
    let dry = SourceRun {
        is_dry_run: true,
        ..SourceRun::default()
    };
    for (run, is_overdue) in [(failed, true), (dry, true), (SourceRun::default(), false)] {
        let mut site = Site::new();
        site.operate(add_source());
        site.pass_days(1);
        site.operate(record("ad", false, run));
        let mut source = stored(&site, "ad").expect("stored");
        let now = Time(source.active_since.0 + (24 * 60 + 35) * MINUTE_MS);
        assert_eq!(source.is_overdue(now), is_overdue);
        assert!(source.is_overdue(now.after(1)) && source.is_due(now));
        source.settings.is_paused = true;
        assert!(!source.is_overdue(now.after(1)) && !source.is_due(now));
    }
}

#[test]
fn a_run_creates_only_the_source_of_a_file() {
    let mut site = Site::new();
    site.operate(record("removed", false, SourceRun::default()));
    site.operate(record("hr", true, SourceRun::default()));
    site.operate(add_source());
    site.operate(record("ad", true, SourceRun::default()));
    let succeeded = |name| stored(&site, name).map(|source| source.last_success.is_some());
    assert_eq!(
        ["removed", "hr", "ad"].map(succeeded),
        [None, Some(true), Some(false)]
    );
}

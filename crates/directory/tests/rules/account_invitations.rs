//! Invitations by email: who may invite whom, which links work, and what ends an invitation.

use quorid_directory::{
    AccountInvitation, Action, DeliveryOutcome, FeatureLevel, HashChange, HolderName,
    HolderRevocation, InvitationDelivery, InvitationFailure, InvitationLink, InvitationStage,
    InvitationState, InvitationStep, Operation, PasswordAction, Principal, Rejection, Role,
    StateView as _, Time, TokenScope, TokenSecretDigest, authorize,
};

use crate::{
    levels::log_at,
    password_links::give,
    support::{
        CommandExecutingTestDirectory, START, account_id, admin, by_login, change, change_verifier,
        create, create_token, create_with_password, delete, logged_in, members, new_token, restore,
        set, token_id, verifier, with_token,
    },
    tokens::ask_at,
};

/// A directory with `ana`, who has an address and no password, `ben` of the help desk, `mona`, a
/// user manager, and `xena` without a role.
struct Site(CommandExecutingTestDirectory);

const ANA: u8 = 1;

fn ben() -> Principal {
    logged_in(2, 2)
}

fn mona() -> Principal {
    logged_in(3, 3)
}

fn request(resend: bool) -> InvitationStep {
    let accounts = vec![by_login("ana"), by_login("nobody"), by_login("ana")];
    InvitationStep::Request { accounts, resend }
}

fn set_of(name: &str, attribute: &str, text: &str) -> Operation {
    change(by_login(name), vec![set(attribute, text)])
}

impl Site {
    fn new() -> Self {
        Self::on(CommandExecutingTestDirectory::new())
    }

    fn on(mut log: CommandExecutingTestDirectory) -> Self {
        log.run(create(ANA, "ana")).expect("made");
        for (id, name) in [(2, "ben"), (3, "mona"), (4, "xena")] {
            log.run(create_with_password(id, name, "x")).expect("made");
        }
        log.run(set_of("ana", "mail", "ana@example.org"))
            .expect("changed");
        give(&mut log, 5, Role::HelpDesk, "ben");
        give(&mut log, 6, Role::UserManager, "mona");
        Self(log)
    }

    /// A site in which this client has invited `ana`.
    fn invited_by(principal: Principal) -> Self {
        let mut site = Self::new();
        site.step(principal, request(false)).expect("accepted");
        assert_eq!(site.stage(), Some(InvitationStage::Waiting));
        site
    }

    fn ask(&mut self, principal: Principal, operation: Operation) -> Result<(), Rejection> {
        let ms = self.0.revision + 1;
        let outcome = ask_at(&mut self.0, ms, principal, operation);
        self.0.directory.assert_invariants();
        outcome.result.map(drop)
    }

    fn run(&mut self, operation: Operation) {
        self.ask(admin(), operation).expect("accepted");
    }

    fn step(&mut self, principal: Principal, step: InvitationStep) -> Result<(), Rejection> {
        self.ask(principal, Operation::Invitations(step))
    }

    fn issue(&mut self, number: u8) {
        let link = InvitationLink {
            account: account_id(ANA),
            id: token_id(number),
            digest: TokenSecretDigest::from_bytes([number; 32]),
        };
        let step = InvitationStep::Issue(vec![link.clone(), link]);
        self.step(Principal::Unauthenticated, step)
            .expect("accepted");
    }

    fn report(&mut self, number: u8, outcome: DeliveryOutcome) {
        let delivery = InvitationDelivery {
            account: account_id(ANA),
            link: token_id(number),
            outcome,
        };
        let step = InvitationStep::Report(vec![delivery.clone(), delivery]);
        self.step(Principal::Unauthenticated, step)
            .expect("accepted");
    }

    fn send(&mut self, number: u8) {
        self.issue(number);
        self.report(number, DeliveryOutcome::Accepted);
    }

    fn state(&self) -> Option<InvitationState> {
        let Ok(invitation) = self.0.directory.invitation(&account_id(ANA));
        invitation.map(|invitation| invitation.state)
    }

    fn stage(&self) -> Option<InvitationStage> {
        self.state().map(|state| state.stage())
    }

    fn failure(&self) -> Option<InvitationFailure> {
        let InvitationState::Failed { reason, .. } = self.state()? else {
            return None;
        };
        Some(reason)
    }

    /// Numbers of the links that can set the password of `ana` at a time.
    fn links_at(&self, ms: u64) -> Vec<u8> {
        let directory = &self.0.directory;
        let set = Action::Change(
            &directory.objects()[&account_id(ANA)],
            &[],
            PasswordAction::Set,
        );
        let works = |number: &u8| {
            let Ok(right) = authorize(directory, Time(START + ms), &with_token(*number, ANA), set);
            right.is_ok()
        };
        (1..20).filter(works).collect()
    }

    fn links(&self) -> Vec<u8> {
        self.links_at(self.0.revision)
    }
}

#[test]
fn a_link_holds_for_a_week_and_the_first_password_answers_the_invitation() {
    let mut site = Site::invited_by(ben());
    site.send(1);
    let Some(InvitationState::Sent { expires, .. }) = site.state() else {
        panic!("not sent");
    };
    let issued_ms = site.0.revision - 1;
    assert_eq!(
        expires.0,
        START + issued_ms + AccountInvitation::LIFETIME_MS
    );
    assert_eq!(site.links_at(expires.0 - START - 1), [1]);
    assert_eq!(site.links_at(expires.0 - START), [0; 0]);
    let first = change_verifier(by_login("ana"), HashChange::Set(verifier("a")));
    site.ask(with_token(1, ANA), first).expect("set");
    site.step(ben(), request(true)).expect("accepted");
    assert_eq!(site.stage(), Some(InvitationStage::Answered));
    assert_eq!(site.links(), [0; 0]);
}

#[test]
fn strangers_users_without_a_role_and_read_tokens_neither_invite_nor_cancel() {
    let mut site = Site::invited_by(ben());
    site.send(1);
    site.run(create_token(
        by_login("ben"),
        new_token(30, TokenScope::Read),
    ));
    for principal in [
        Principal::Unauthenticated,
        logged_in(4, 4),
        with_token(30, 2),
        with_token(1, ANA),
    ] {
        for step in [request(true), InvitationStep::Cancel(vec![by_login("ana")])] {
            assert!(site.step(principal.clone(), step).is_err(), "{principal:?}");
            assert_eq!(site.stage(), Some(InvitationStage::Sent));
        }
    }
}

#[test]
fn only_admins_invite_an_account_with_a_role_or_cancel_its_invitation() {
    let mut site = Site::new();
    give(&mut site.0, 7, Role::Operator, "ana");
    for principal in [ben(), mona()] {
        site.step(principal, request(false)).expect("accepted");
        assert_eq!(site.state(), None);
    }
    site.step(admin(), request(false)).expect("accepted");
    site.send(1);
    let cancel = InvitationStep::Cancel(vec![by_login("ana")]);
    site.step(mona(), cancel).expect("accepted");
    assert_eq!(site.links(), [1]);
}

#[test]
fn accounts_that_can_log_in_are_disabled_or_have_no_address_are_left_out() {
    let password = change_verifier(by_login("ana"), HashChange::Set(verifier("a")));
    let mut no_address = set("mail", "ana@example.org");
    no_address.action = quorid_directory::EditAction::Clear;
    let no_address = change(by_login("ana"), vec![no_address]);
    for operation in [password, set_of("ana", "disabled", "true"), no_address] {
        let mut site = Site::new();
        site.run(operation.clone());
        site.step(admin(), request(true)).expect("accepted");
        assert_eq!(site.state(), None, "{operation:?}");
    }
}

#[test]
fn permissions_are_checked_again_when_the_link_is_issued() {
    let role = members("help_desk", vec![by_login("ana")], vec![]);
    let revocation = Operation::Revoke(HolderRevocation {
        holder: HolderName::Admin(quorid_directory::CommonName::from_certificate("olga")),
        issued_until: Time(START + 1_000),
    });
    for (inviter, operation) in [
        (mona(), role),
        (
            mona(),
            members("user_manager", vec![], vec![by_login("mona")]),
        ),
        (mona(), set_of("mona", "disabled", "true")),
        (mona(), delete(by_login("mona"))),
        (admin(), revocation),
    ] {
        let mut site = Site::invited_by(inviter);
        site.run(operation.clone());
        site.send(1);
        let expected = Some(InvitationFailure::NotPermitted);
        assert_eq!(site.failure(), expected, "{operation:?}");
        assert!(site.0.directory.tokens().is_empty());
    }
}

#[test]
fn a_managers_link_ends_when_its_account_gets_a_role() {
    let mut site = Site::invited_by(mona());
    site.send(1);
    assert_eq!(site.links(), [1]);
    give(&mut site.0, 7, Role::Operator, "ana");
    assert_eq!(site.links(), [0; 0]);
}

#[test]
fn another_address_or_a_disabled_account_ends_the_invitation_for_good() {
    for (attribute, [text, back], failure) in [
        (
            "mail",
            ["mona@example.org", "ana@example.org"],
            InvitationFailure::AddressLost,
        ),
        ("disabled", ["true", "false"], InvitationFailure::Inactive),
    ] {
        for is_sent in [false, true] {
            let mut site = Site::invited_by(admin());
            if is_sent {
                site.send(1);
            }
            site.ask(mona(), set_of("ana", attribute, text))
                .expect("changed");
            site.send(2);
            site.run(set_of("ana", attribute, back));
            site.send(3);
            assert_eq!(site.failure().as_ref(), Some(&failure));
            assert_eq!(site.links(), [0; 0]);
        }
    }
}

#[test]
fn links_without_a_report_stay_valid_up_to_a_limit() {
    let mut site = Site::invited_by(ben());
    site.issue(1);
    site.send(2);
    assert_eq!(site.links(), [1, 2]);
    for number in 3..=6 {
        site.step(ben(), request(true)).expect("accepted");
        site.send(number);
    }
    assert_eq!(site.links(), [3, 4, 5, 6]);
    assert_eq!(
        site.0.directory.tokens().len(),
        AccountInvitation::LINKS_MAX
    );
}

#[test]
fn retries_displace_no_link_that_may_have_arrived() {
    let mut site = Site::invited_by(ben());
    site.issue(1);
    site.report(1, DeliveryOutcome::Unknown("no answer".to_owned()));
    for number in 2..10 {
        site.issue(number);
        site.report(number, DeliveryOutcome::Deferred("down".to_owned()));
        assert_eq!(site.stage(), Some(InvitationStage::Deferred));
    }
    site.issue(10);
    site.report(10, DeliveryOutcome::Refused("550".to_owned()));
    assert_eq!(
        site.failure(),
        Some(InvitationFailure::Refused("550".to_owned()))
    );
    assert_eq!(site.links(), [1]);
}

#[test]
fn the_third_unknown_outcome_of_a_request_ends_it_and_its_links_stay() {
    let mut site = Site::invited_by(ben());
    for first in [1, 4] {
        for number in first..first + 3 {
            assert_eq!(site.failure(), None);
            site.issue(number);
            site.report(number, DeliveryOutcome::Unknown("no answer".to_owned()));
        }
        let failure = site.failure().expect("a failure").to_string();
        assert!(failure.contains("none of 3 mails"), "{failure}");
        assert!(site.links().ends_with(&[first, first + 1, first + 2]));
        site.step(ben(), request(false)).expect("accepted");
    }
}

#[test]
fn unknown_outcomes_end_no_invitation_while_older_servers_may_apply_them() {
    let mut site = Site::on(log_at(FeatureLevel(13)));
    site.step(ben(), request(false)).expect("accepted");
    for number in 1..6 {
        site.issue(number);
        site.report(number, DeliveryOutcome::Unknown("no answer".to_owned()));
        assert_eq!(site.stage(), Some(InvitationStage::Deferred));
    }
}

#[test]
fn a_sent_invitation_is_repeated_only_on_demand() {
    let mut site = Site::invited_by(ben());
    site.send(1);
    site.step(ben(), request(false)).expect("accepted");
    site.issue(2);
    assert_eq!(
        (site.stage(), site.links()),
        (Some(InvitationStage::Sent), vec![1])
    );
    site.step(ben(), request(true)).expect("accepted");
    assert_eq!(site.stage(), Some(InvitationStage::Waiting));
}

#[test]
fn a_cancellation_ends_the_links_and_a_late_report_revives_nothing() {
    let mut site = Site::invited_by(ben());
    site.issue(1);
    let cancel = InvitationStep::Cancel(vec![by_login("ana"), by_login("ana")]);
    site.step(mona(), cancel).expect("accepted");
    site.report(1, DeliveryOutcome::Accepted);
    assert_eq!((site.state(), site.links()), (None, vec![]));
    site.step(ben(), request(false)).expect("accepted");
    site.report(1, DeliveryOutcome::Accepted);
    assert_eq!(site.stage(), Some(InvitationStage::Waiting));
}

#[test]
fn an_invitation_is_deleted_with_its_account_and_not_restored() {
    let mut site = Site::invited_by(ben());
    site.issue(1);
    site.run(delete(by_login("ana")));
    site.run(restore(by_login("ana")));
    assert_eq!((site.state(), site.links()), (None, vec![]));
}

//! Tests of revoked certificates: the clients that can revoke them, and the effect.

use quorid_directory::{
    Command, CommonName, Effect, HolderName, HolderRevocation, Operation, Principal, Rejection,
    Role, StateView as _, Time,
};

use crate::support::{CommandExecutingTestDirectory, command, request_at};

fn ana() -> HolderName {
    HolderName::Admin(CommonName::from_certificate("ana"))
}

fn revoke(request: u64, until: u64) -> Command {
    let operation = Operation::Revoke(HolderRevocation {
        holder: ana(),
        issued_until: Time(until),
    });
    command(request_at(request, 0), request, operation)
}

fn revoked(log: &CommandExecutingTestDirectory, holder: &HolderName) -> Option<Time> {
    let Ok(until) = log.directory.revoked_until(holder);
    until
}

#[test]
fn a_revocation_is_never_reduced_and_a_later_time_is_recorded() {
    let mut log = CommandExecutingTestDirectory::new();
    let server = HolderName::Server(CommonName::from_certificate("ana"));
    for (request, until, expected, changes) in [(1, 70, 70, 1), (2, 60, 70, 1), (3, 80, 80, 2)] {
        let outcome = log.execute(&revoke(request, until));
        assert_eq!(outcome.result, Ok(Effect::Directory));
        assert_eq!(revoked(&log, &ana()), Some(Time(expected)));
        assert_eq!(revoked(&log, &server), None, "of the same name");
        assert_eq!(log.directory.changes().len(), changes, "until {until}");
    }
}

#[test]
fn only_admins_revoke() {
    let mut log = CommandExecutingTestDirectory::new();
    let asked = Command {
        principal: Principal::Unauthenticated,
        ..revoke(1, 70)
    };
    let refused = Err(Rejection::NotPermitted {
        attribute: None,
        role: Role::Operator,
    });
    assert_eq!(log.execute(&asked).result, refused);
    assert_eq!(revoked(&log, &ana()), None);
}

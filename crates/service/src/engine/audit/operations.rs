//! Audit lines for replicated operations, and for the objects that they name.

use std::collections::BTreeSet;

use quorid_directory::{
    AttributeEdit, DirectoryObject, GROUP_NAME, GroupMemberEdits, HashChange, ImportedAccount,
    ImportedCredentials, LOGIN_NAME, ObjectId, ObjectKind, ObjectSelector, Operation, Schema,
    SourceStep, Time, TokenPurpose, TokenSelector, provisioning::Control,
};
use quorid_runtime::audit::AuditLine;

use super::{delegation, invitations, providers};

/// Maximum number of attributes or members in one audit line, because a line must fit into a syslog
/// message.
const NAMES_MAX: usize = 16;

/// Creates the audit line for a replicated operation. The line has no attribute values, because the
/// change history of the directory has them.
pub(super) fn operation_line(operation: &Operation, now: Time, schema: &Schema) -> AuditLine {
    let attributes = |edits: &[AttributeEdit]| {
        // A request may contain the same attribute several times, so a set removes the duplicates.
        let edited: BTreeSet<_> = edits.iter().map(|edit| edit.attribute).collect();
        truncate_names(edited.iter().map(|attribute| schema.name(*attribute).name))
    };
    let creation = |kind, edits: &[AttributeEdit], has_password: bool| AuditLine {
        attributes: attributes(edits),
        password: if has_password { "set" } else { "" },
        ..created(kind, edits)
    };
    let (action, line) = match operation {
        Operation::Create {
            id: _, // The object id may stay unused, for example if the request is a retry.
            kind,
            edits,
            verifier,
            members,
        } => {
            let line = creation(*kind, edits, verifier.is_some());
            ("create", adding(truncate_names(members.iter()), line))
        }
        Operation::Change {
            target,
            expected_version: _,
            edits,
            verifier,
            members,
        } => {
            let mut line = selector_line(target);
            line.attributes = attributes(edits);
            if let Some(members) = members {
                line = with_members(line, members);
            }
            line.password = match verifier {
                HashChange::Keep => "",
                HashChange::Set(_) => "set",
                HashChange::Rehash(_) => "hashed anew",
                HashChange::Remove => "removed",
            };
            (change_action(operation), line)
        }
        Operation::AddTimedMembers(timed) => {
            let members = truncate_names(timed.members.iter());
            let line = adding(members, selector_line(&timed.group));
            let until_expiry = timed.expires.map(|time| time.0.saturating_sub(now.0));
            let line = with_duration(line, until_expiry.or(timed.duration_ms), &timed.reason);
            ("change_members", line)
        }
        Operation::ChangeSourceMembers(request) => {
            let line = selector_line(&request.group);
            ("change_members", with_members(line, &request.members))
        }
        Operation::Join(joining) => {
            let line = selector_line(&ObjectSelector::GroupId(joining.group));
            match joining.duration_ms {
                0 => ("leave_group", line),
                ms => ("join_group", with_duration(line, Some(ms), &joining.reason)),
            }
        }
        Operation::Delegation(step) => delegation::line(step),
        Operation::NoteSweep(_) => ("note_sweep", AuditLine::default()),
        Operation::RecordRequest(_) => ("record_request", AuditLine::default()),
        Operation::Events(_) => ("record_events", AuditLine::default()),
        Operation::Notify(_) => ("notify", AuditLine::default()),
        Operation::RunDueTask => ("pass_deadline", AuditLine::default()),
        Operation::ControlTarget(request) => {
            let mut line = selector_line(&request.app);
            let attribute = request.protocol.url_attribute();
            line.attributes = vec![schema.name(attribute).name.into_owned()];
            let action = match request.control {
                Control::Pause => "pause_deliveries",
                Control::Resume => "resume_deliveries",
                Control::Compare => "compare_receiver",
                Control::Approve(_) => "approve_deactivations",
                Control::Rewind(_) => "rewind_deliveries",
                Control::SetSecret(_) => "set_receiver_secret",
                Control::SetHeader(_) => "set_webhook_header",
            };
            (action, line)
        }
        Operation::ReportDeliveries(_) => ("deliver", AuditLine::default()),
        Operation::RecheckTargets(question) => ("ask_receivers", account_id_line(question.account)),
        Operation::MarkDone(mark) => {
            let mut line = account_id_line(mark.account);
            let app = vec![ObjectSelector::AccountId(mark.app).to_string()];
            if mark.is_done {
                line.added = app;
            } else {
                line.removed = app;
            }
            ("tick_off", line)
        }
        Operation::StageMembers { step, members } => {
            let line = selector_line(&ObjectSelector::GroupId(step.group));
            ("stage_members", with_members(line, members))
        }
        Operation::CommitStaged(commit) => return operation_line(&commit.operation(), now, schema),
        Operation::FinishStaged { change: _ } => ("finish_staged_members", AuditLine::default()),
        Operation::Lock { account, until: _ } => ("lock", account_id_line(*account)),
        Operation::Delete {
            target,
            expected_version: _,
        } => ("delete", selector_line(target)),
        Operation::Restore { target } => ("restore", selector_line(target)),
        Operation::Purge { target } => ("purge", selector_line(target)),
        Operation::FreeName { name } => ("free_name", named(name.as_str())),
        Operation::Revert { revision } => ("revert", named(&format!("revision {revision}"))),
        Operation::Configure(changes) => {
            let settings = changes.iter().map(|change| change.setting().to_string());
            let line = AuditLine {
                attributes: settings.collect(),
                ..AuditLine::default()
            };
            ("change_settings", line)
        }
        Operation::DefineAttribute { definition } => ("add_attribute", named(definition.name())),
        Operation::Revoke(revocation) => ("revoke", named(&revocation.holder.to_string())),
        Operation::CreateToken { account, token } => {
            let line = adding(vec![format!("token {}", token.id)], selector_line(account));
            (token_creation_action(token.purpose), line)
        }
        Operation::Invitations(step) => invitations::line(step),
        Operation::RevokeTokens { tokens } => {
            let line = match tokens {
                TokenSelector::Id(id) => removing(format!("token {id}"), AuditLine::default()),
                TokenSelector::AllOfAccount(owner) => {
                    removing("all tokens".into(), selector_line(owner))
                }
                TokenSelector::LoginsOfAccount(owner) => {
                    removing("all sessions".into(), selector_line(owner))
                }
            };
            ("revoke_tokens", line)
        }
        Operation::NoteTokenUse { token } => ("use_token", named(&token.to_string())),
        Operation::NoteRejectedUrl(tried) => ("list_address", account_id_line(tried.app)),
        Operation::NoteLogin { account } => ("note_login", account_id_line(*account)),
        Operation::HandleInactivity { account } => ("follow_dormancy", account_id_line(*account)),
        Operation::DeleteUnusedInvitation { account } => ("delete", account_id_line(*account)),
        Operation::ReplaceRefreshToken { grant, .. } => {
            ("refresh_grant", named(&grant.to_string()))
        }
        Operation::RedeemGrant { grant } => ("redeem_grant", named(&grant.to_string())),
        Operation::ReleaseGrant { grant } => (
            "revoke_tokens",
            removing(format!("token {grant}"), AuditLine::default()),
        ),
        Operation::EndStaleLogins { account } => ("end_logins", account_id_line(*account)),
        Operation::UseAssertion(assertion) => ("use_assertion", named(&assertion.id.to_string())),
        Operation::IssueAdminToken(token) => (
            "issue_admin_token",
            AuditLine {
                added: vec![
                    format!("token {}", token.id),
                    format!("scope {}", token.scope),
                    format!("client {}", token.access.client),
                ],
                ..account_id_line(token.account)
            },
        ),
        Operation::ConfigureSso(sso) => ("configure_sso", named(&sso.issuer)),
        Operation::Source(step) => {
            let action = match **step {
                SourceStep::Create(_) | SourceStep::Set(_) | SourceStep::SetIf { .. } => {
                    "set_source"
                }
                SourceStep::Remove(_) | SourceStep::RemoveIf { .. } => "remove_source",
                SourceStep::Request { .. } => "request_sync",
                SourceStep::Record { .. } => "record_sync",
            };
            (action, named(step.name()))
        }
        Operation::ConfigureCertificates(_) => ("configure_certificates", AuditLine::default()),
        Operation::ForgetBackchannelLogouts(_) => ("tell_apps", AuditLine::default()),
        Operation::LogIn(login) => {
            let mut line = account_id_line(login.account);
            let tokens = [&login.session].into_iter().chain(&login.device);
            line.added = tokens.map(|token| format!("token {}", token.id)).collect();
            line.reason = format!("factor {}", login.proof.token);
            ("second_factor_login", line)
        }
        Operation::CountWrongCode { factor } => {
            ("count_wrong_code", named(&format!("factor {factor}")))
        }
        Operation::AddFactors(factors) => {
            let added = factors
                .iter()
                .map(|factor| format!("{} {}", factor.kind.as_str(), factor.id));
            let line = adding(truncate_names(added), AuditLine::default());
            ("add_factors", line)
        }
        Operation::AddFirstPasskey(first) => {
            let line = AuditLine {
                attributes: attributes(&first.edits),
                added: vec![
                    format!("passkey {}", first.passkey.id),
                    format!("token {}", first.session.id),
                ],
                ..AuditLine::default()
            };
            ("add_factors", line)
        }
        Operation::RemoveFactors { account, factor } => {
            let line = selector_line(account);
            match factor {
                None => ("reset_factors", line),
                Some(id) => ("remove_factor", removing(format!("factor {id}"), line)),
            }
        }
        Operation::Import(import) => {
            let ImportedCredentials { factors, links, .. } = &import.credentials;
            let factors = factors
                .iter()
                .map(|factor| format!("{} {}", factor.kind.as_str(), factor.id));
            let added: Vec<_> = factors
                .chain(links.iter().map(|link| format!("link {link}")))
                .collect();
            let added = truncate_names(added.iter());
            match &import.account {
                ImportedAccount::New {
                    edits, verifier, ..
                } => {
                    let line = creation(ObjectKind::User, edits, verifier.is_some());
                    ("create", adding(added, line))
                }
                ImportedAccount::Existing(account) => {
                    ("import_credentials", adding(added, selector_line(account)))
                }
            }
        }
        Operation::Provider(step) => providers::line(step),
        Operation::RaiseLevel { to } => ("raise_level", named(&format!("level {}", to.0))),
    };
    AuditLine { action, ..line }
}

/// The audit action of an [`Operation::Change`].
pub(super) fn change_action(operation: &Operation) -> &'static str {
    match operation.as_members_only() {
        Some(_) => "change_members",
        None => "change",
    }
}

/// Creates a line that has only the name of what the request concerns.
pub(super) fn named(display_name: &str) -> AuditLine {
    AuditLine {
        display_name: display_name.to_owned(),
        ..AuditLine::default()
    }
}

pub(super) fn adding(added: Vec<String>, line: AuditLine) -> AuditLine {
    AuditLine { added, ..line }
}

pub(super) fn removing(name: String, line: AuditLine) -> AuditLine {
    AuditLine {
        removed: vec![name],
        ..line
    }
}

fn with_members(mut line: AuditLine, members: &GroupMemberEdits) -> AuditLine {
    line.added = truncate_names(members.add.iter());
    line.removed = truncate_names(members.remove.iter());
    line
}

/// Adds the length of a membership and its reason to a line.
fn with_duration(mut line: AuditLine, duration_ms: Option<u64>, reason: &str) -> AuditLine {
    let length = duration_ms.map_or("permanent".to_owned(), |ms| format!("for {} s", ms / 1_000));
    line.set_reason(format!("{length}: {reason}").trim_end_matches([':', ' ']));
    line
}

/// The audit action for creating a token with this purpose.
pub(super) fn token_creation_action(purpose: TokenPurpose) -> &'static str {
    match purpose {
        TokenPurpose::Program
        | TokenPurpose::Session
        | TokenPurpose::SecondFactor(_)
        | TokenPurpose::RememberedDevice
        | TokenPurpose::AdminAccess
        | TokenPurpose::ProviderSecret => "create_token",
        TokenPurpose::PasswordLink => "create_password_link",
        TokenPurpose::ClientSecret => "create_client_secret",
        TokenPurpose::Grant => "open_app",
        TokenPurpose::DeviceLogin => "begin_device_login",
    }
}

/// Shortens a list of names for an audit line. If names are omitted, the last element is their
/// number.
pub(super) fn truncate_names(mut all: impl ExactSizeIterator<Item = impl ToString>) -> Vec<String> {
    let first = all.by_ref().take(NAMES_MAX);
    let mut names: Vec<_> = first.map(|name| name.to_string()).collect();
    if all.len() > 0 {
        names.push(format!("and {} more", all.len()));
    }
    names
}

/// Describes a newly created object for the audit log.
pub(super) fn created(kind: ObjectKind, edits: &[AttributeEdit]) -> AuditLine {
    let name = match kind {
        ObjectKind::User | ObjectKind::Service => LOGIN_NAME,
        ObjectKind::Group => GROUP_NAME,
    };
    let mut edits = edits.iter().filter(|edit| edit.attribute == name);
    let value = edits.next().and_then(|edit| edit.action.values().first());
    AuditLine {
        kind: kind.to_string(),
        display_name: value.map_or_else(String::new, ToString::to_string),
        ..AuditLine::default()
    }
}

/// Describes an object for the audit log, by the name or id in the request.
pub(super) fn selector_line(selector: &ObjectSelector) -> AuditLine {
    let mut line = AuditLine::default();
    match selector {
        ObjectSelector::AccountId(id) | ObjectSelector::GroupId(id) => line.id = id.to_string(),
        ObjectSelector::Username(name) => line.display_name = name.to_string(),
        ObjectSelector::GroupName(name) => line.display_name = name.to_string(),
    }
    line.kind = selector.kind().to_string();
    line
}

pub(super) fn account_id_line(id: ObjectId) -> AuditLine {
    selector_line(&ObjectSelector::AccountId(id))
}

pub(super) fn object_line(object: &DirectoryObject) -> AuditLine {
    AuditLine {
        kind: object.kind.to_string(),
        id: object.id.to_string(),
        display_name: object.name().to_owned(),
        ..AuditLine::default()
    }
}

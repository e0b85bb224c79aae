//! Web console pages on which people add and remove their own second factors and remembered devices.

use http::StatusCode;
use quorid_directory::{
    AccountToken, ObjectSelector, SecondFactorKind, TokenId, TokenLabel, has_confirmed_factor,
    has_second_factor,
};
use quorid_factors::QrCodeImage;
use quorid_service::{
    AccountSecondFactors, ReadConsistency, RecoveryCodeTexts, SecondFactorError, ServiceError,
};

use super::{Reply, visit::Visit};
use crate::{
    html::{
        page::{
            ButtonForm, HtmlFormField, HtmlTable, HtmlTableCell, Page, PageAction, PageForm,
            PageSection, PasskeyFormAction, time,
        },
        problem,
    },
    login::{
        self,
        enrolment::{how_to_confirm, path, with_next},
    },
    url::Url,
};

/// Text of the link that cancels the enrolment of a second factor.
const BACK: &str = "Back to the second factors";

/// Page or form of the web console for the visitor's own second factors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SecondFactorRoute {
    Overview,
    AddTotp,
    AddPasskey,
    Remove,
    RenewRecoveryCodes,
    ForgetDevice,
}

/// Returns the URL path at which the visitor continues after adding a required second factor. Empty if there is none.
fn next(visit: &Visit) -> &str {
    let next = visit.form.find("next").or(visit.query.find("next"));
    next.filter(|it| !it.is_empty()).map_or("", login::within)
}

pub(super) async fn answer(visit: &Visit, route: SecondFactorRoute) -> Result<Reply, ServiceError> {
    let (service, caller) = (visit.service(), &visit.caller);
    let changes_factors = !matches!(
        route,
        SecondFactorRoute::Overview | SecondFactorRoute::ForgetDevice
    );
    // The form of an enrolment was made while the login was recent enough, and the rules allow time to fill it in.
    let is_enrolment = matches!(
        route,
        SecondFactorRoute::AddTotp | SecondFactorRoute::AddPasskey
    );
    if changes_factors
        && !(is_enrolment && visit.is_form())
        && !service.factors().may_begin_factor_change(&visit.visitor)
    {
        let back = if route == SecondFactorRoute::AddTotp {
            with_next(Url::AddTotp, next(visit))
        } else if route == SecondFactorRoute::AddPasskey {
            with_next(Url::AddPasskey, next(visit))
        } else {
            Url::Factors.done("confirmed")
        };
        return Ok(Reply::To(login::path(&back, true)));
    }
    let token = visit.form.get("id").parse::<TokenId>();
    let answered = match (route, token) {
        (SecondFactorRoute::AddTotp, _) => add_totp(visit).await,
        (SecondFactorRoute::AddPasskey, _) => add_passkey(visit).await,
        (SecondFactorRoute::RenewRecoveryCodes, _) => {
            let codes = service
                .factors()
                .renew_recovery_codes(caller, &visit.visitor)
                .await;
            codes.map(|codes| {
                added_response(visit, &codes, "Your earlier recovery codes no longer work.")
            })
        }
        (SecondFactorRoute::Remove, Ok(factor)) => {
            service.factors().remove_own(caller, factor).await?;
            Ok(Reply::To(Url::Factors.done("removed")))
        }
        (SecondFactorRoute::ForgetDevice, Ok(device)) => {
            service.end_session(caller, device).await?;
            Ok(Reply::To(Url::Factors.done("forgotten")))
        }
        (SecondFactorRoute::Overview, _) | (_, Err(_)) => Ok(Reply::Page(overview(visit).await?)),
    };
    match answered {
        Ok(response) => Ok(response),
        Err(SecondFactorError::Failed(error)) if problem::is_session_ended(&error) => Err(error),
        Err(error) => {
            let page = overview(visit).await?;
            Ok(Reply::Page(login::with_error(page, &error)))
        }
    }
}

async fn overview(visit: &Visit) -> Result<Page, ServiceError> {
    let own = ObjectSelector::AccountId(visit.visitor.account.id);
    let listed = visit
        .service()
        .factors()
        .list(&visit.caller, &own, ReadConsistency::Stale);
    let listed = listed.await?.value;
    let next = next(visit);
    let has_factor = has_second_factor(&visit.visitor.account);
    let lead = match (has_factor, listed.is_required) {
        (false, true) => {
            "Your account needs a second factor. Add a passkey or an authenticator app to continue. Programs such as \
             mail clients do not accept your password alone: afterwards, create a token for each on My account."
        }
        (false, false) if !next.is_empty() => {
            "The application needs a second factor. Add a passkey or an authenticator app to continue."
        }
        (false, false) => {
            "With a second factor, your password alone no longer logs anybody in to web applications or this console."
        }
        (true, true) => {
            "Your account needs a second factor. Programs that cannot ask for one need a token instead of your password."
        }
        (true, false) => {
            "Every login in a browser asks for one of these, unless the device is remembered."
        }
    };
    let mut page =
        Page::new("Second factors")
            .lead(lead)
            .with_success(match visit.query.get("done") {
                "added" => "The second factor was added.",
                "removed" => {
                    "The second factor was removed, and your other sessions and devices have ended."
                }
                "forgotten" => "The device is no longer remembered.",
                "confirmed" => "You have confirmed that it is you. Now make your change.",
                _ => "",
            });
    if has_factor && !next.is_empty() {
        let ready = PageSection::default().lead("Your account has a second factor now.");
        page = page.section(ready.action(PageAction {
            name: "Continue",
            to: next.to_owned(),
            is_quiet: false,
        }));
    }
    let table = |kind, empty| {
        let rows = of_kind(&listed, kind).map(|factor| row(factor, "Remove", Url::RemoveFactor));
        HtmlTable::new(&["Name", "Added", "Last use", "Action"], empty, rows)
    };
    let passkeys = PageSection::new("Passkeys")
        .lead("Log in with your fingerprint, face, device PIN or a security key. A fake web site cannot use a passkey.")
        .table(table(SecondFactorKind::Passkey, "You have no passkey yet."))
        .action(PageAction {
            name: "Add a passkey",
            to: with_next(Url::AddPasskey, next),
            is_quiet: has_factor,
        });
    let totp = PageSection::new("Authenticator app")
        .lead(
            "An app on your phone shows a code of six digits, which you enter after your password.",
        )
        .table(table(SecondFactorKind::Totp, "You have none yet."))
        .action(PageAction {
            name: match of_kind(&listed, SecondFactorKind::Totp).next() {
                Some(_) => "Replace the authenticator app",
                None => "Add an authenticator app",
            },
            to: with_next(Url::AddTotp, next),
            is_quiet: true,
        });
    page = page.section(passkeys).section(totp);
    if !has_factor {
        return Ok(page);
    }
    if !has_confirmed_factor(&listed.factors) {
        page = page.section(how_to_confirm(
            &visit.web,
            &visit.visitor,
            &Url::Factors.to_string(),
        ));
    }
    let left = of_kind(&listed, SecondFactorKind::RecoveryCode).count();
    let codes = PageSection::new("Recovery codes")
        .lead("Each one replaces your second factor for one login, for example after you have lost your phone.")
        .fact("Unused", left)
        .form(PageForm {
            to: Url::RecoveryCodes.into(),
            submit: "Make new recovery codes",
            is_quiet: left > 0,
            ..PageForm::default()
        });
    let head = &["Browser", "Since", "Last use", "Action"];
    let rows = listed.devices.iter();
    let rows = rows.map(|device| row(device, "Forget", Url::ForgetDevice));
    let devices = PageSection::new("Remembered devices")
        .lead("In these browsers, your password is enough.")
        .table(HtmlTable::new(head, "There are none.", rows));
    Ok(page.section(codes).section(devices))
}

fn of_kind(
    listed: &AccountSecondFactors,
    kind: SecondFactorKind,
) -> impl Iterator<Item = &AccountToken> {
    let factors = listed.factors.iter();
    factors.filter(move |factor| factor.second_factor() == Some(kind))
}

/// Creates the table row of a second factor or a remembered device. Its button sends a form to `to`.
fn row(token: &AccountToken, button: &'static str, to: Url<'_>) -> Vec<HtmlTableCell> {
    let name = match (token.label.as_str(), token.second_factor()) {
        ("", Some(SecondFactorKind::Totp)) => "Authenticator app",
        ("", _) => "Passkey",
        (label, _) => label,
    };
    let created = token.created.time;
    let used = token.used.map(|used| time(used.max(created)));
    vec![
        HtmlTableCell::text(name),
        HtmlTableCell::text(time(created)),
        HtmlTableCell::text(used.unwrap_or_else(|| "never".to_owned())),
        HtmlTableCell::button(Some(ButtonForm {
            name: button,
            about: format!("{name}, since {}", time(created)),
            to: to.into(),
            hidden: vec![("id", token.id.to_string())],
        })),
    ]
}

/// Shows the QR code for an authenticator app, or adds the app once the visitor has entered one of its codes.
async fn add_totp(visit: &Visit) -> Result<Reply, SecondFactorError> {
    let (service, user) = (visit.service(), &visit.visitor);
    let (sealed, mut refused) = (visit.form.find("seed"), None);
    if let Some(sealed) = sealed {
        let code = visit.form.get("code");
        match service
            .factors()
            .add_totp(&visit.caller, user, sealed, code, &visit.receipt)
            .await
        {
            Ok(codes) => {
                return Ok(added_response(
                    visit,
                    &codes,
                    "The authenticator app was added.",
                ));
            }
            Err(error @ SecondFactorError::WrongCode) => refused = Some(error),
            Err(error) => return Err(error),
        }
    }
    let enrolment = service.factors().begin_totp_enrolment(user, sealed)?;
    let mut scan = PageSection::new("1. Scan this QR code")
        .lead(
            "Use any authenticator app, such as Aegis, Google Authenticator or your password manager. If it cannot scan \
             the QR code, enter the key.",
        )
        .setting("Key", enrolment.text.as_str());
    scan.qr_code = QrCodeImage::of(&enrolment.uri);
    let confirm = PageSection::new("2. Enter the code that the app shows").form(PageForm {
        to: Url::AddTotp.into(),
        hidden: vec![("seed", enrolment.sealed), ("next", next(visit).to_owned())],
        fields: vec![HtmlFormField {
            help: Some("Six digits".to_owned()),
            autocomplete: Some("one-time-code"),
            is_required: true,
            has_focus: refused.is_some(),
            // A phone scrolls to the focused field, so an error at the top of the page would be out of sight.
            error: refused
                .as_ref()
                .map(|it| problem::sentence(&it.to_string())),
            ..HtmlFormField::new("code", "Code", "")
        }],
        submit: "Add the app",
        ..PageForm::default()
    });
    let page = Page::new("Add an authenticator app");
    let page = page.link(BACK, path(next(visit)));
    let mut page = page.section(scan).section(confirm);
    if refused.is_some() {
        page.status = StatusCode::FORBIDDEN;
    }
    Ok(Reply::Page(page))
}

/// Shows the form on which the browser makes a passkey, or adds that passkey.
async fn add_passkey(visit: &Visit) -> Result<Reply, SecondFactorError> {
    let (service, user, form) = (visit.service(), &visit.visitor, &visit.form);
    let response = (form.get("challenge"), form.get("passkey"));
    if !response.1.is_empty() {
        // The browser has made the passkey already, so a name that is too long must not lose it.
        let name = form.get("label").trim();
        let name = &name[..name.floor_char_boundary(TokenLabel::BYTES_MAX)];
        let label = TokenLabel::parse(name.trim_end()).unwrap_or_default();
        let codes =
            service
                .factors()
                .add_passkey(&visit.caller, user, label, response, &visit.receipt);
        return Ok(added_response(
            visit,
            &codes.await?,
            "The passkey was added.",
        ));
    }
    let (prompt, issuer) = service.factors().begin_passkey_enrolment(user)?;
    let section = PageSection::default().form(PageForm {
        to: Url::AddPasskey.into(),
        hidden: vec![("next", next(visit).to_owned())],
        fields: vec![HtmlFormField {
            help: Some("Optional. It tells your passkeys apart, for example: Laptop".to_owned()),
            autocomplete: Some("off"),
            has_focus: true,
            ..HtmlFormField::new("label", "Name", form.get("label"))
        }],
        submit: "Add the passkey",
        passkey: Some((PasskeyFormAction::Register, prompt)),
        ..PageForm::default()
    });
    let page = Page::new("Add a passkey")
        .lead(
            "A passkey is stored on your device, in your password manager or on a security key. If it asks for a PIN, \
             fingerprint or face, it also replaces your password.",
        )
        .link(BACK, path(next(visit)))
        .section(section);
    Ok(Reply::Page(match visit.is_form() {
        true => {
            let text = format!(
                "Passkeys need JavaScript, a browser that supports them, and the address {issuer}. Without these, add \
                 an authenticator app instead."
            );
            let page = page.error(StatusCode::UNPROCESSABLE_ENTITY, text);
            let totp = with_next(Url::AddTotp, next(visit));
            page.link("Add an authenticator app", totp)
        }
        false => page,
    }))
}

/// Responds to an added second factor. New recovery codes are shown this one time.
fn added_response(visit: &Visit, codes: &RecoveryCodeTexts, done: &str) -> Reply {
    if codes.is_empty() {
        return Reply::To(match next(visit) {
            "" => Url::Factors.done("added"),
            next => path(next),
        });
    }
    let lines: Vec<_> = codes.iter().map(|code| code.as_str()).collect();
    let section = PageSection::default()
        .lead(
            "Print these codes or save them in a password manager now: they are not shown again. Each one replaces your \
             second factor for one login.",
        )
        .setting("Recovery codes", lines.join("\n"));
    let next = match next(visit) {
        "" => Url::Factors.into(),
        next => next.to_owned(),
    };
    let page = Page::new("Save your recovery codes").with_success(done);
    Reply::Page(page.section(section.action(PageAction {
        name: "I have saved them",
        to: next,
        is_quiet: false,
    })))
}

//! Identifies the client of a request by its connection and its headers.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{Extensions, HeaderMap};
use quorid_api::IF_NOT_LEADER_HEADER;
use quorid_directory::{
    ClearTextPassword, ClientAddress, CommonName, PresentedToken, TokenPurpose,
};
use quorid_net::{ports::Remote, tls::Holder};
use quorid_runtime::access::AccessDenied;
use quorid_service::{Caller, Fault, IfNotLeader, Interface, LoginCredentials, ServiceError};
use zeroize::Zeroizing;

/// Identifies the client of a request by its connection: address and certificate, without a login.
pub fn caller(remote: &Remote, interface: Interface) -> Result<Caller, ServiceError> {
    if remote.is_revoked() {
        return Err(AccessDenied::CertificateRevoked.into());
    }
    // Keep the port: it distinguishes a client on this host from `ClientAddress::server`.
    let address = ClientAddress::parse(&remote.address.to_string())
        .map_err(|error| Fault::new("reading a connection's address", error))?;
    let admin = match &remote.holder {
        Holder::Admin(name) => Some(CommonName::from_certificate(name)),
        Holder::Server(_) | Holder::Other => None,
    };
    let mut caller = Caller::new(address);
    if admin.is_some() {
        caller.certificate.clone_from(&remote.certificate);
    }
    caller.admin = admin;
    caller.interface = interface;
    Ok(caller)
}

/// Identifies the client of a request from a browser or an app. Admins' certificates are ignored,
/// because anybody at an unattended browser could use them.
pub fn caller_without_certificate(remote: &Remote) -> Result<Caller, ServiceError> {
    Ok(caller(remote, Interface::Web)?.without_certificate())
}

/// Returns the client of an HTTP request, with the login of its header `Authorization`.
pub fn caller_of(
    headers: &HeaderMap,
    extensions: &Extensions,
    interface: Interface,
) -> Result<Caller, ServiceError> {
    let remote = extensions
        .get::<Remote>()
        .ok_or_else(|| Fault::new("reading a request", "its connection details are missing"))?;
    let login = match headers.get("authorization") {
        Some(header) => {
            let header = header.to_str().map_err(|_| AccessDenied::MalformedLogin)?;
            Some(login(header)?)
        }
        None => None,
    };
    let if_not_leader = headers.get(IF_NOT_LEADER_HEADER);
    let mut caller = caller(remote, interface)?.with_login(login);
    if if_not_leader.is_some_and(|value| value == "refuse") {
        caller.if_not_leader = IfNotLeader::Refuse;
    }
    Ok(caller)
}

/// Parses an `authorization` header: `Basic` with username and password, or `Bearer` with an API
/// token or an admin access token. `Basic` may also have an API token as the password.
pub fn login(header: &str) -> Result<LoginCredentials, AccessDenied> {
    let (scheme, credentials) = header.split_once(' ').ok_or(AccessDenied::MalformedLogin)?;
    if scheme.eq_ignore_ascii_case("bearer") {
        let text = credentials.trim();
        let Some(token) = PresentedToken::parse(text) else {
            return LoginCredentials::from_access_token(text).ok_or(AccessDenied::WrongToken);
        };
        return Ok(LoginCredentials::Token {
            login_name: None,
            token,
            purpose: TokenPurpose::Program,
        });
    }
    let decode = || {
        if !scheme.eq_ignore_ascii_case("basic") {
            return None;
        }
        let bytes = Zeroizing::new(STANDARD.decode(credentials.trim()).ok()?);
        let text = std::str::from_utf8(&bytes).ok()?;
        let (username, password) = text.split_once(':')?;
        Some((username.to_owned(), Zeroizing::new(password.to_owned())))
    };
    let (username, password) = decode().ok_or(AccessDenied::MalformedLogin)?;
    // An invalid username or password cannot belong to an account, so the client gets the same
    // error as for a wrong password.
    let username = LoginCredentials::parse_name(&username).ok_or(AccessDenied::WrongPassword)?;
    let password =
        ClearTextPassword::parse_login(&password).map_err(|_| AccessDenied::WrongPassword)?;
    Ok(LoginCredentials::new(username, password))
}

#[cfg(test)]
mod tests {
    use quorid_directory::{TokenId, TokenSecret, Username};

    use super::*;

    #[test]
    fn basic_authorization_is_parsed() {
        let header = |text: &str| format!("Basic {}", STANDARD.encode(text));
        let ana = login(&header("ana:a:b")).expect("valid");
        let LoginCredentials::Password {
            login_name: username,
            password,
        } = ana
        else {
            panic!("{ana:?}")
        };
        assert_eq!((username.as_str(), password.expose()), ("ana", "a:b"));
        assert!(login(&header("ana:secret").replace("Basic", "basic")).is_ok());
        let table = [
            ("Bearer abc".to_owned(), AccessDenied::WrongToken),
            ("Digest abc".to_owned(), AccessDenied::MalformedLogin),
            ("Basic ???".to_owned(), AccessDenied::MalformedLogin),
            ("Basic".to_owned(), AccessDenied::MalformedLogin),
            (header("ana"), AccessDenied::MalformedLogin),
            (header(":secret"), AccessDenied::WrongPassword),
            (header("ana:"), AccessDenied::WrongPassword),
        ];
        for (text, expected) in table {
            assert_eq!(login(&text).expect_err("refused"), expected, "{text}");
        }
    }

    #[test]
    fn tokens_are_accepted_as_bearer_and_as_password() {
        let (id, secret) = (TokenId::from_bytes([7; 8]), TokenSecret::new([9; 32]));
        let text = secret.text(id);
        let basic = format!("Basic {}", STANDARD.encode(format!("gitea:{}", *text)));
        let headers = [
            (format!("Bearer {}", *text), None),
            (format!("bearer  {} ", *text), None),
            (basic, Some("gitea")),
        ];
        for (header, expected) in headers {
            let Ok(LoginCredentials::Token {
                login_name: username,
                token,
                ..
            }) = login(&header)
            else {
                panic!("{header}")
            };
            assert_eq!(username.as_ref().map(Username::as_str), expected);
            assert_eq!((token.id, token.digest), (id, secret.digest()));
        }
    }
}

//! Tests of the user codes of a device login (RFC 8628), which a device shows and a user types into
//! a browser.

use quorid_oidc::{
    DeviceLoginUserCode, InvalidDeviceLoginUserCode, SecretFromOauthClient,
    device_authorization_response,
};

use crate::support::issuer;

#[test]
fn a_typed_code_may_have_any_case_and_separators() {
    let code = DeviceLoginUserCode::parse("BCDF-GHJK").expect("valid");
    assert_eq!(
        (code.as_str(), &*code.to_string()),
        ("BCDFGHJK", "BCDF-GHJK")
    );
    for text in [
        "bcdfghjk",
        " bcdf ghjk ",
        "B-C-D-F-G-H-J-K",
        "BCDF–GHJK",
        "bcdf\u{a0}ghjk",
    ] {
        assert_eq!(
            DeviceLoginUserCode::parse(text).as_ref(),
            Ok(&code),
            "{text}"
        );
    }
    for text in [
        "",
        "BCDF-GHJ",
        "BCDF-GHJKL",
        "ACDF-GHJK",
        "BCDF_GHJK",
        "ßßßß",
        &"B".repeat(99_999),
    ] {
        assert_eq!(
            DeviceLoginUserCode::parse(text),
            Err(InvalidDeviceLoginUserCode)
        );
    }
}

#[test]
fn random_bytes_give_valid_codes_that_use_all_letters() {
    let codes = (0..=255_u8).map(|byte| {
        let bytes = std::array::from_fn(|index| byte.wrapping_mul(2 * index as u8 + 1));
        DeviceLoginUserCode::from_random(bytes)
    });
    let mut letters: Vec<_> = codes
        .inspect(|code| {
            assert_eq!(
                DeviceLoginUserCode::parse(&code.to_string()).as_ref(),
                Ok(code)
            )
        })
        .flat_map(|code| code.as_str().chars().collect::<Vec<_>>())
        .collect();
    letters.sort_unstable();
    letters.dedup();
    assert_eq!(
        letters.into_iter().collect::<String>(),
        "BCDFGHJKLMNPQRSTVWXZ"
    );
}

#[test]
fn a_device_learns_where_its_code_is_typed() {
    let code = DeviceLoginUserCode::parse("BCDFGHJK").unwrap();
    let device_code = SecretFromOauthClient::new("d".to_owned());
    let response = device_authorization_response(&issuer(), &device_code, &code, 600, 5);
    assert_eq!(
        response["verification_uri"],
        "https://id.example.org/device"
    );
    let complete = "https://id.example.org/device?user_code=BCDF-GHJK";
    assert_eq!(response["verification_uri_complete"], complete);
    assert_eq!(
        [&response["user_code"], &response["device_code"]],
        ["BCDF-GHJK", "d"]
    );
}

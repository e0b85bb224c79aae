//! TOTP codes, recovery codes and QR codes.

use std::collections::BTreeSet;

use qrcodegen::{QrCode, QrCodeEcc};
use quorid_factors::{QrCodeImage, RecoveryCode, TotpSeed, is_totp_code};

use crate::support::hex;

/// The SHA-1 seed of RFC 6238, appendix B.
fn seed() -> TotpSeed {
    TotpSeed::new(*b"12345678901234567890")
}

/// The recovery code whose characters have the values 0 to 15.
fn recovery_code() -> RecoveryCode {
    RecoveryCode::new(hex("00443214c74254b635cf").try_into().unwrap())
}

#[test]
fn totp_codes_are_the_last_six_digits_of_the_vectors_of_rfc_6238() {
    for (time_s, step, code) in [
        (59, 0x1, "94287082"),
        (1_111_111_109, 0x23523EC, "07081804"),
        (1_111_111_111, 0x23523ED, "14050471"),
        (1_234_567_890, 0x273EF07, "89005924"),
        (2_000_000_000, 0x3F940AA, "69279037"),
        (20_000_000_000, 0x27BC86AA, "65353130"),
    ] {
        assert_eq!(seed().code_at(time_s * 1000), code[2..]);
        assert_eq!(seed().matching_step(&code[2..], time_s * 1000), Some(step));
    }
}

#[test]
fn a_totp_code_matches_one_step_early_and_one_step_late() {
    let code = seed().code_at(300_000);
    for (now_ms, step) in [
        (0, None),
        (269_999, None),
        (270_000, Some(10)),
        (359_999, Some(10)),
        (360_000, None),
        (u64::MAX, None),
    ] {
        assert_eq!(seed().matching_step(&code, now_ms), step, "{now_ms}");
    }
}

#[test]
fn the_later_of_two_steps_with_the_same_code_matches() {
    let later = 153569;
    let code = seed().code_at(later * 30_000);
    assert_eq!(seed().code_at((later - 2) * 30_000), code);
    assert_eq!(
        seed().matching_step(&code, (later - 1) * 30_000),
        Some(later)
    );
}

#[test]
fn a_totp_code_is_six_digits_with_any_spaces() {
    for (text, is_code) in [
        ("287082", true),
        (" 287 082\n", true),
        ("287\u{a0}082", true),
        ("", false),
        ("28708", false),
        ("2870820", false),
        ("287-082", false),
        ("+87082", false),
        ("２８７０８２", true),
        ("٢٨٧ ٠٨٢", true),
        ("\u{200f}۲۸۷۰۸۲\u{200f}", true),
        ("२८७०८२", true),
        ("²87082", false),
        ("28708:", false),
    ] {
        assert_eq!(is_totp_code(text), is_code, "{text}");
        assert_eq!(
            seed().matching_step(text, 59_000).is_some(),
            is_code,
            "{text}"
        );
    }
}

#[test]
fn a_seed_is_shown_as_text_and_as_an_escaped_uri() {
    assert_eq!(*seed().text(), "GEZD GNBV GY3T QOJQ GEZD GNBV GY3T QOJQ");
    let secret = "secret=GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ";
    for (organisation, username, label, issuer) in [
        ("Example", "ana.lima", "Example:ana.lima", "&issuer=Example"),
        (
            "R&D:ü",
            "a+b/?#",
            "R%26D%20%C3%BC:a%2Bb%2F%3F%23",
            "&issuer=R%26D%20%C3%BC",
        ),
        ("", "ana", "ana", ""),
    ] {
        let expected =
            format!("otpauth://totp/{label}?{secret}{issuer}&algorithm=SHA1&digits=6&period=30");
        assert_eq!(*seed().uri(organisation, username), expected);
    }
}

#[test]
fn a_recovery_code_forgives_case_separators_and_look_alikes() {
    assert_eq!(*recovery_code().text(), "0123-4567-89ab-cdef");
    for (typed, text) in [
        ("0123-4567-89ab-cdef", Some("0123-4567-89ab-cdef")),
        (" GHJK mnpq\u{2013}RSTVwxyz\n", Some("ghjk-mnpq-rstv-wxyz")),
        ("oOiI-lLuU-zzzz-0000", Some("0011-11vv-zzzz-0000")),
        ("٠١٢٣-٤٥٦٧-٨٩ab-cdef", Some("0123-4567-89ab-cdef")),
        ("0123-4567-89ab-cde", None),
        ("0123-4567-89ab-cdef0", None),
        ("0123-4567-89ab-cdeü", None),
        ("", None),
    ] {
        let parsed = RecoveryCode::parse(typed).map(|code| code.text().to_string());
        assert_eq!(parsed.as_deref(), text, "{typed}");
    }
}

/// Clusters store these digests, so the expected value must never change.
#[test]
fn the_digest_of_a_recovery_code_is_fixed_and_depends_on_the_account() {
    let expected = hex("be33aece8442cda632693b8afd6a1cc10f31d73b3750b1ef8fa4f5ebdec5d9bf");
    assert_eq!(recovery_code().digest(&[7; 16]).as_slice(), expected);
    assert_ne!(recovery_code().digest(&[8; 16]).as_slice(), expected);
}

#[test]
fn debug_output_has_no_secret() {
    let values = (
        seed(),
        recovery_code(),
        QrCodeImage::encode("secret").unwrap(),
    );
    assert_eq!(
        format!("{values:?}"),
        "(TotpSeed(..), RecoveryCode(..), QrCodeImage { size: 29, .. })"
    );
}

#[test]
fn the_path_of_a_qr_code_covers_exactly_its_dark_modules() {
    let uri = seed().uri("Example", "ana");
    let image = QrCodeImage::encode(&uri).unwrap();
    let mut covered = BTreeSet::new();
    for rectangle in image.path.split_terminator('z') {
        let numbers = rectangle[1..].split([' ', 'h', 'v']);
        let numbers: Vec<i32> = numbers.map(|text| text.parse().unwrap()).collect();
        let [left, top, width, height, back] = numbers.try_into().unwrap();
        assert_eq!((height, back), (1, -width));
        covered.extend((left..left + width).map(|x| (x, top)));
    }

    let code = QrCode::encode_text(&uri, QrCodeEcc::Medium).unwrap();
    let modules = (0..image.size).flat_map(|x| (0..image.size).map(move |y| (x, y)));
    let dark: BTreeSet<_> = modules
        .filter(|(x, y)| code.get_module(x - 4, y - 4))
        .collect();
    assert_eq!((image.size, covered), (code.size() + 8, dark));
    assert!(QrCodeImage::encode(&"x".repeat(3000)).is_none());
}

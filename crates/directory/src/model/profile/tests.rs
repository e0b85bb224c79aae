use super::*;

fn login(text: &str) -> String {
    match username(text) {
        Ok(name) => name,
        Err(error) => panic!("{text:?}: {error}"),
    }
}

fn real(text: &str) -> String {
    match full_name(text) {
        Ok(name) => name,
        Err(error) => panic!("{text:?}: {error}"),
    }
}

#[test]
fn usernames_that_differ_in_case_width_or_unicode_form_are_the_same() {
    for (a, b) in [
        ("ana", "ANA"),
        ("ana", "ａｎａ"),
        ("ana", "ＡＮＡ"),
        ("josé", "JOSE\u{301}"),
        ("ångström", "\u{212B}ngstro\u{308}m"),
        ("kelvin", "\u{212A}elvin"),
        ("ể", "E\u{302}\u{309}"),
        ("ể", "Ê\u{309}"),
        ("мария", "МАРИЯ"),
        ("йод", "и\u{306}од"),
        ("գոհար", "ԳՈՀԱՐ"),
        ("νίκος", "ΝΊΚΟΣ"),
        ("νίκος", "νίκοσ"),
        ("σίσυφος", "ΣΊΣΥΦΟΣ"),
        ("σίσυφος-β", "ΣΊΣΥΦΟΣ-Β"),
        ("נועה", "נועה"),
        (
            "김민준",
            "\u{1100}\u{1175}\u{11B7}\u{1106}\u{1175}\u{11AB}\u{110C}\u{116E}\u{11AB}",
        ),
        ("カナ", "ｶﾅ"),
        ("ガ", "ｶﾞ"),
        ("ガ", "カ\u{3099}"),
        ("l·l", "L·L"),
        ("straße", "STRAẞE"),
        ("ნინო", "ᲜᲘᲜᲝ"),
    ] {
        assert_eq!(login(a), login(b), "{a:?} and {b:?}");
    }
}

#[test]
fn usernames_that_only_look_alike_are_different() {
    for (a, b) in [
        ("ana", "anа"),
        ("ana", "anna"),
        ("ana", "aná"),
        ("o'neil", "oneil"),
        ("a.b", "ab"),
        ("strasse", "straße"),
        ("ирина", "ірина"),
        ("dotless", "dotlėss"),
    ] {
        assert_ne!(login(a), login(b), "{a:?} and {b:?}");
    }
}

#[test]
fn usernames_of_many_scripts_are_kept() {
    for name in [
        "a",
        "7",
        "42",
        "ana.maria_o'neil-b+tag@example.org",
        "~!$^[]{}",
        "é",
        "ñandú",
        "łucja",
        "đặng",
        "ǽ",
        "λ",
        "жук",
        "ԱՆԻ",
        "נועה-לוי",
        "מֹשֶׁה",
        "مُحَمَّد",
        "علی\u{200C}رضا",
        "王小明",
        "ゆき",
        "サクラ",
        "서연",
        "अनुष्का",
        "क्\u{200D}ष",
        "สมชาย",
        "ნინო",
        "አበበ",
        "தமிழ்",
        "ಕನ್ನಡ",
        "ខ្មែរ",
        "བོད",
        "ᏣᎳᎩ",
        "مريم1",
        "مريم٣",
    ] {
        let once = login(name);
        assert_eq!(login(&once), once, "{name:?}");
    }
}

#[test]
fn greek_and_cherokee_have_the_form_that_readers_expect() {
    assert_eq!(login("ΝΊΚΟΣ"), "νίκος");
    assert_eq!(login("Σ"), "σ");
    assert_eq!(login("ΟΔΥΣΣΕΥΣ'Σ"), "οδυσσευσ'ς");
    assert_eq!(login("ᏣᎳᎩ"), "ᏣᎳᎩ");
    assert_eq!(login("ꮳꮃꭹ"), "ᏣᎳᎩ");
}

#[test]
fn invalid_usernames_say_which_character_where() {
    for (text, code_point, position, fault) in [
        ("ana maria", 0x20, 4, CharacterError::Space),
        ("ana\u{A0}maria", 0xA0, 4, CharacterError::Space),
        ("　ana", 0x20, 1, CharacterError::Space),
        ("ana\n", 0x0A, 4, CharacterError::Control),
        ("a\u{0}b", 0x00, 2, CharacterError::Control),
        ("\u{1B}[31m", 0x1B, 1, CharacterError::Control),
        ("a\u{85}", 0x85, 2, CharacterError::Control),
        ("a/b", u32::from('/'), 2, CharacterError::Reserved),
        ("a／b", u32::from('/'), 2, CharacterError::Reserved),
        ("login:a", u32::from(':'), 6, CharacterError::Reserved),
        ("a,b", u32::from(','), 2, CharacterError::Reserved),
        ("é*", u32::from('*'), 2, CharacterError::Reserved),
        ("a\u{202E}b", 0x202E, 2, CharacterError::Class),
        ("a\u{200B}b", 0x200B, 2, CharacterError::Class),
        ("a\u{FE0F}", 0xFE0F, 2, CharacterError::Class),
        ("ana☺", 0x263A, 4, CharacterError::Class),
        ("a\u{2013}b", 0x2013, 2, CharacterError::Class),
        ("Ⅷ", 0x2167, 1, CharacterError::Class),
        ("ﬁn", 0xFB01, 1, CharacterError::Class),
        ("x²", 0xB2, 2, CharacterError::Class),
        // The Thai vowel SARA AM is refused, because it has a compatibility decomposition.
        ("น้ำ", 0xE33, 3, CharacterError::Class),
        ("𐍁", 0x10341, 1, CharacterError::Class),
        ("a\u{200D}b", 0x200D, 2, CharacterError::Context),
        ("\u{200C}a", 0x200C, 1, CharacterError::Context),
        ("a·b", 0xB7, 2, CharacterError::Context),
        ("l·", 0xB7, 2, CharacterError::Context),
        ("a\u{378}", 0x378, 2, CharacterError::Unknown),
    ] {
        let kind = NameKind::Login;
        let expected = InvalidNameReason::Character {
            kind,
            code_point,
            position,
            fault,
        };
        assert_eq!(username(text), Err(expected), "{text:?}");
    }
}

#[test]
fn reserved_characters_are_refused_wherever_they_stand() {
    for reserved in Username::RESERVED.chars() {
        let wide = char::from_u32(u32::from(reserved) + 0xFEE0).expect("a full-width form");
        for text in [
            format!("a{reserved}b"),
            format!("é{reserved}"),
            format!("{wide}a"),
        ] {
            let refused = matches!(
                username(&text),
                Err(InvalidNameReason::Character {
                    fault: CharacterError::Reserved,
                    ..
                })
            );
            assert!(refused, "{text:?}");
        }
    }
}

#[test]
fn usernames_that_mix_directions_are_refused() {
    for text in [
        "אabc",
        "abcא",
        "1א",
        "٣مريم",
        "א1٢",
        "-א",
        "א-",
        "\u{5B0}א",
        "aא1",
    ] {
        let refused = username(text);
        assert_eq!(
            refused,
            Err(InvalidNameReason::Direction {
                kind: NameKind::Login
            }),
            "{text:?}"
        );
    }
}

#[test]
fn uuids_are_no_usernames() {
    for text in [
        "01890a5d-ac96-774b-bcce-b302099a8057",
        "01890A5D-AC96-774B-BCCE-B302099A8057",
        "01890a5dac96774bbcceb302099a8057",
        "{01890a5d-ac96-774b-bcce-b302099a8057}",
        "０1890a5d-ac96-774b-bcce-b302099a8057",
    ] {
        assert_eq!(username(text), Err(InvalidNameReason::ObjectId), "{text:?}");
    }
    login("01890a5d-ac96-774b-bcce-b302099a805");
}

#[test]
fn bounds_of_usernames_are_in_characters_of_the_normal_form() {
    let kind = NameKind::Login;
    for unit in [
        "a",
        "é",
        "王",
        "e\u{301}",
        "\u{1100}\u{1161}\u{11A8}",
        "\u{20000}",
    ] {
        let longest = login(&unit.repeat(64));
        assert_eq!(longest.chars().count(), 64);
        assert!(longest.len() <= kind.bytes_max());
        let refused = username(&unit.repeat(65));
        assert_eq!(
            refused,
            Err(InvalidNameReason::TooLong { kind, chars: 65 }),
            "{unit:?}"
        );
    }
    assert_eq!(username(""), Err(InvalidNameReason::Empty { kind }));
    let bytes = kind.input_bytes_max() + 1;
    let refused = username(&"a".repeat(bytes));
    assert_eq!(refused, Err(InvalidNameReason::Oversized { kind, bytes }));
}

#[test]
fn full_names_keep_case_and_lose_superfluous_spaces() {
    for (text, expected) in [
        ("Ana María", "Ana María"),
        ("  Ana \t".trim_end_matches('\t'), "Ana"),
        ("Ana   María", "Ana María"),
        ("Ana\u{A0}\u{3000}María", "Ana María"),
        ("Jose\u{301}", "José"),
        ("ＡＢＣ", "ＡＢＣ"),
        ("Mª José", "Mª José"),
        ("O'Neil, \"Ana\"", "O'Neil, \"Ana\""),
        ("김\u{1106}\u{1175}\u{11AB}", "김민"),
        ("נועה Levi", "נועה Levi"),
        ("Ⅷ", "Ⅷ"),
        ("O´Neil", "O´Neil"),
        ("王 小明 😀", "王 小明 😀"),
        ("N", "N"),
    ] {
        assert_eq!(real(text), expected, "{text:?}");
    }
}

#[test]
fn invalid_full_names_say_why() {
    let kind = NameKind::Real;
    for empty in ["", " ", "\u{A0}\u{3000}"] {
        assert_eq!(
            full_name(empty),
            Err(InvalidNameReason::Empty { kind }),
            "{empty:?}"
        );
    }
    for (text, code_point, position, fault) in [
        ("Ana\nMaría", 0x0A, 4, CharacterError::Control),
        ("\tAna", 0x09, 1, CharacterError::Control),
        ("Ana\u{7F}", 0x7F, 4, CharacterError::Control),
        ("A\u{9B}31m", 0x9B, 2, CharacterError::Control),
        ("A\u{2028}B", 0x2028, 2, CharacterError::Space),
        ("A\u{202E}B", 0x202E, 2, CharacterError::Class),
        ("A\u{FEFF}", 0xFEFF, 2, CharacterError::Class),
        ("A\u{E000}", 0xE000, 2, CharacterError::Class),
        ("\u{200D}A", 0x200D, 1, CharacterError::Context),
        ("A\u{378}", 0x378, 2, CharacterError::Unknown),
    ] {
        let expected = InvalidNameReason::Character {
            kind,
            code_point,
            position,
            fault,
        };
        assert_eq!(full_name(text), Err(expected), "{text:?}");
    }
    for unit in ["a", "é", "王"] {
        real(&unit.repeat(128));
        let refused = full_name(&unit.repeat(129));
        assert_eq!(
            refused,
            Err(InvalidNameReason::TooLong { kind, chars: 129 })
        );
    }
}

#[test]
fn messages_name_the_bound_the_place_and_a_remedy() {
    for (error, expected) in [
        (
            username("a b"),
            "the username has U+0020 at position 2, which is a space; \
             use letters, digits, and `.`, `_`, `-`, `'` or `@`",
        ),
        (
            full_name("a\u{1B}"),
            "the full name has U+001B at position 2, which is a control character; \
             use letters, digits, spaces and visible marks",
        ),
        (
            username(""),
            "the username is empty; it must be 1 to 64 characters long",
        ),
        (
            username(&"x".repeat(65)),
            "the username has 65 characters; the maximum is 64",
        ),
    ] {
        assert_eq!(error.expect_err("invalid").to_string(), expected);
    }
}

#[test]
fn only_the_mark_of_a_guest_may_have_a_number_sign() {
    for (text, expected) in [
        ("Ana_x.com#EXT#@t.example", Some("ana_x.com#ext#@t.example")),
        ("Zo\u{eb}#ext#@t.example", Some("zo\u{eb}#ext#@t.example")),
        ("ana_ext_@t.example", Some("ana_ext_@t.example")),
        ("#ext#@t.example", None),
        ("a#b#ext#@t.example", None),
        ("ana#ext#", None),
    ] {
        assert_eq!(username(text).ok().as_deref(), expected, "{text}");
    }
}

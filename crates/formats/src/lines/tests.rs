use quorid_directory::Schema;

use super::*;
use crate::columns::mapping;

fn columns(maps: &[&str]) -> ImportColumnRules<'static> {
    let maps = maps.iter().map(|text| mapping(text).unwrap());
    ImportColumnRules::new(
        Schema::builtin(),
        maps.collect(),
        vec!["expected_error".to_owned()],
        false,
    )
    .unwrap()
}

fn open(
    format: AccountFileFormat,
    text: &[u8],
) -> Result<AccountImportFileReader<'static, &[u8]>, String> {
    AccountImportFileReader::open(TextDecodingReader::open(text)?, format, columns(&[]))
}

fn read(format: AccountFileFormat, text: &[u8]) -> Vec<Result<ParsedImportLine, ImportReadError>> {
    open(format, text).unwrap().collect()
}

fn account(username: &str, full_name: &str, password: Option<&str>) -> ParsedAccount {
    ParsedAccount {
        id: None,
        attributes: Vec::new(),
        assign_posix_number: false,
        login_name: username.to_owned(),
        real_name: Some(full_name.to_owned()),
        service: None,
        password: password.map(str::to_owned),
        password_hash: None,
        ..ParsedAccount::default()
    }
}

#[test]
fn columns_have_any_order_and_export_columns_are_ignored() {
    for text in [
        "login_name,real_name,password\nana,Ana,secret\n",
        "password,real_name,login_name\nsecret,Ana,ana\n",
        "login_name,real_name,id,create_time,create_address,update_time,update_address,\
         has_password,etag,password\nana,Ana,1,2,3,4,5,true,7,secret\n",
        "\u{feff}login_name,real_name,password\r\nana,Ana,secret\r\n",
    ] {
        let lines = read(AccountFileFormat::Csv, text.as_bytes());
        assert_eq!(lines.len(), 1, "{text}");
        let line = lines[0].as_ref().unwrap();
        assert_eq!(line.number, 2);
        assert_eq!(
            line.content,
            Ok(account("ana", "Ana", Some("secret"))),
            "{text}"
        );
    }
}

#[test]
fn byte_order_mark_is_skipped_with_any_buffer_size() {
    for (format, text) in [
        (
            AccountFileFormat::Csv,
            "\u{feff}login_name,real_name\nana,Ana\nben,Ben\n",
        ),
        (
            AccountFileFormat::Jsonl,
            "\u{feff}{\"login_name\":\"ana\",\"real_name\":\"Ana\"}\n\
             {\"login_name\":\"ben\",\"real_name\":\"Ben\"}\n",
        ),
    ] {
        for piece in [1, 2, 3, 4, 1000] {
            let input = io::BufReader::with_capacity(piece, text.as_bytes());
            let lines: Vec<_> = AccountImportFileReader::open(
                TextDecodingReader::open(input).unwrap(),
                format,
                columns(&[]),
            )
            .unwrap()
            .map(Result::unwrap)
            .collect();
            let accounts: Vec<_> = lines.iter().map(|line| line.content.as_ref()).collect();
            assert_eq!(
                accounts,
                [
                    Ok(&account("ana", "Ana", None)),
                    Ok(&account("ben", "Ben", None))
                ],
                "pieces of {piece}"
            );
            assert_eq!(lines[1].bytes, (text.len() - "\u{feff}".len()) as u64);
        }
    }
}

#[test]
fn a_json_line_without_end_is_refused() {
    let endless = b"{\"login_name\":\"".chain(io::repeat(b'x'));
    let input = TextDecodingReader::open(io::BufReader::new(endless)).unwrap();
    let mut lines =
        AccountImportFileReader::open(input, AccountFileFormat::Jsonl, columns(&[])).unwrap();
    let error = lines.next().unwrap().unwrap_err().to_string();
    assert!(error.contains("no line break"), "{error}");
}

#[test]
fn ignored_columns_have_no_effect() {
    let lines = read(
        AccountFileFormat::Csv,
        b"login_name,expected_error,real_name\nana,NONE,Ana\n",
    );
    let line = lines[0].as_ref().unwrap();
    assert_eq!(line.content, Ok(account("ana", "Ana", None)));
    let lines = read(
        AccountFileFormat::Jsonl,
        br#"{"login_name":"ana","real_name":"Ana","expected_error":[1]}"#,
    );
    let line = lines[0].as_ref().unwrap();
    assert_eq!(line.content, Ok(account("ana", "Ana", None)));
}

#[test]
fn attributes_with_several_values_are_read_from_csv_and_json() {
    for (format, text) in [
        (
            AccountFileFormat::Csv,
            "title,login_name,mail,real_name,phone\n\
             Head,ana,\"a@example.org\nana@example.org\",Ana,\n",
        ),
        (
            AccountFileFormat::Jsonl,
            "{\"login_name\":\"ana\",\"real_name\":\"Ana\",\"attributes\":{\"phone\":[],\
             \"title\":[\"Head\"],\"mail\":[\"a@example.org\",\"ana@example.org\"]}}\n",
        ),
    ] {
        let lines = read(format, text.as_bytes());
        let mut read = lines[0]
            .as_ref()
            .unwrap()
            .content
            .as_ref()
            .unwrap()
            .attributes
            .clone();
        read.sort_by(|a, b| a.name.cmp(&b.name));
        let read: Vec<_> = read
            .iter()
            .map(|attribute| format!("{}={}", attribute.name, attribute.values.join("+")))
            .collect();
        assert_eq!(read, ["mail=a@example.org+ana@example.org", "title=Head"]);
    }
}

#[test]
fn empty_rows_and_columns_are_skipped() {
    let lines = read(
        AccountFileFormat::Csv,
        b"login_name,,real_name,\nana,,Ana,\n,,,\n\"\",\"\", ,\nben,x,Ben,\n,,",
    );
    let lines: Vec<_> = lines.into_iter().map(Result::unwrap).collect();
    assert_eq!(lines.len(), 2);
    assert_eq!(lines[0].content, Ok(account("ana", "Ana", None)));
    let bad = lines[1].content.as_ref().unwrap_err();
    assert_eq!(lines[1].number, 5);
    assert!(
        bad.message.contains("field 2 has a value"),
        "{}",
        bad.message
    );
}

#[test]
fn empty_password_is_none() {
    let lines = read(
        AccountFileFormat::Csv,
        b"login_name,real_name,password\nana,Ana,\nbo,Bo,\"\"\n",
    );
    for line in lines {
        assert_eq!(line.unwrap().content.unwrap().password, None);
    }
}

#[test]
fn short_row_is_rejected_without_its_values_if_a_column_has_secrets() {
    for (header, map, ignore) in [
        ("login_name,real_name,password", None, None),
        ("login_name,real_name,password_hash", None, None),
        ("login_name,real_name,totp_seed", None, None),
        ("real_name,login_name,password", None, None),
        ("login_name,real_name,PIN", Some("PIN=password"), None),
        ("login_name,real_name,Password", None, Some("Password")),
    ] {
        let maps = map.iter().map(|text| mapping(text).unwrap()).collect();
        let ignored = ignore.into_iter().map(str::to_owned).collect();
        let rules = ImportColumnRules::new(Schema::builtin(), maps, ignored, false).unwrap();
        let text = format!("{header}\nana,hunter2\nben,ben,\n");
        let input = TextDecodingReader::open(text.as_bytes()).unwrap();
        let lines = AccountImportFileReader::open_csv(input, &rules).unwrap();
        let lines: Vec<_> = lines.map(|line| line.unwrap().content).collect();
        let bad = lines[0].as_ref().unwrap_err();
        assert!(bad.message.starts_with("2 fields instead of 3"), "{header}");
        assert!(!format!("{bad:?}").contains("hunter2"), "{header}");
        assert_eq!(lines[1], Ok(account("ben", "ben", None)), "{header}");
    }
}

#[test]
fn short_row_is_read_if_no_column_has_secrets() {
    let lines = read(
        AccountFileFormat::Csv,
        b"login_name,real_name,title\nana,Ana\n",
    );
    let line = lines[0].as_ref().unwrap();
    assert_eq!(line.content, Ok(account("ana", "Ana", None)));
}

#[test]
fn invalid_csv_header_is_refused() {
    for (text, part) in [
        ("", "the file ends"),
        ("ana,Ana\n", "columns not recognized: `ana`, `Ana`;"),
        (
            "login_name,floor,real_name\n",
            "column not recognized: `floor`",
        ),
        ("real_name,password\n", "`username` is missing"),
        ("login_name,real_name,login_name\n", "twice"),
        ("login_name,\"real_name\n", "never closed"),
    ] {
        let error = open(AccountFileFormat::Csv, text.as_bytes()).err().unwrap();
        assert!(error.contains(part), "{text:?}: {error}");
    }
}

#[test]
fn invalid_csv_lines_are_reported_and_skipped() {
    let lines = read(
        AccountFileFormat::Csv,
        b"login_name,real_name\nana,Ana,x\nbo,Bo,,x\n\"cy\"x,Cy\nd\x81,D\neve,Eve",
    );
    let bad: Vec<_> = lines[..4]
        .iter()
        .map(|line| {
            let line = line.as_ref().unwrap();
            let bad = line.content.as_ref().unwrap_err();
            (line.number, bad.login_name.as_str(), bad.message.as_str())
        })
        .collect();
    assert_eq!((bad[0].0, bad[0].1), (2, "ana"));
    assert!(bad[0].2.contains("3 fields instead of 2"));
    assert_eq!((bad[1].0, bad[1].1), (3, "bo"));
    assert!(bad[2].2.contains("closing quote"));
    assert!(bad[3].2.contains("UTF-8"));
    assert_eq!(
        lines[4].as_ref().unwrap().content,
        Ok(account("eve", "Eve", None))
    );
}

#[test]
fn truncated_csv_file_reports_its_last_line() {
    for (text, line) in [
        ("login_name,real_name\nana,Ana\nbo,\"Bo", 3),
        ("login_name,real_name\nana,Ana\nbo", 3),
        ("login_name,real_name\nana,Ana\n\"bo\nx\ny", 3),
    ] {
        let lines = read(AccountFileFormat::Csv, text.as_bytes());
        assert_eq!(lines.len(), 2, "{text}");
        assert_eq!(
            lines[0].as_ref().unwrap().content,
            Ok(account("ana", "Ana", None))
        );
        let error = lines[1].as_ref().unwrap_err();
        assert_eq!((error.line, error.is_truncated), (line, true));
        assert!(error.to_string().contains("line 3"), "{error}");
    }
}

#[test]
fn json_lines_of_an_export_are_read() {
    let lines = read(
        AccountFileFormat::Jsonl,
        br#"{"login_name":"ana","real_name":"Ana","password":"secret"}

{"real_name":"Bo","login_name":"bo","password":null,"id":"1","has_password":true,"etag":"7","create_time":"t","create_address":"a","update_time":"t","update_address":"a"}
{"login_name":"cy","real_name":"Cy"}"#,
    );
    let read: Vec<_> = lines
        .into_iter()
        .map(|line| {
            line.map(|line| (line.number, line.content.unwrap()))
                .unwrap()
        })
        .collect();
    assert_eq!(
        read,
        [
            (1, account("ana", "Ana", Some("secret"))),
            (3, account("bo", "Bo", None)),
            (4, account("cy", "Cy", None)),
        ]
    );
}

#[test]
fn invalid_json_lines_are_reported_and_skipped() {
    let long = format!("{{\"login_name\":\"{}\"}}", "x".repeat(70_000));
    let text = format!(
        "{{\"login_name\":\"ana\",\"real_name\":[\"A\",\"B\"]}}\n{{\"login_name\":\"bo\",\"real_name\":\"Bo\",\"floor\":1}}\n\
         {{\"login_name\":\"cy\"\n[]\nnonsense\n{long}\n{{\"login_name\":\"eve\",\"real_name\":\"Eve\"}}\n"
    );
    let lines = read(AccountFileFormat::Jsonl, text.as_bytes());
    let messages: Vec<_> = lines[..6]
        .iter()
        .map(|line| line.as_ref().unwrap().content.as_ref().unwrap_err())
        .collect();
    assert!(messages[0].message.contains("full_name"));
    assert_eq!(messages[0].login_name, "ana");
    assert!(messages[2].message.contains("EOF"));
    assert!(messages[3].message.contains("expected an object"));
    assert!(messages[1].message.contains("key not recognized: `floor`"));
    assert!(messages[5].message.contains("65,536"));
    let last = lines[6].as_ref().unwrap();
    assert_eq!(last.number, 7);
    assert_eq!(last.content, Ok(account("eve", "Eve", None)));
    assert_eq!(last.bytes, text.len() as u64);
}

#[test]
fn json_array_may_have_objects_on_several_lines() {
    let text = "\n[\n{\"login_name\":\"ana\",\n \"real_name\":\"Ana\"},\n\
                {\"login_name\":\"bo\",\n\"x\":1},{\"login_name\":\"cy\",\"floor\":1,\"room\":2},\n\
                {\"login_name\":\"eve\",\"real_name\":\"Eve\"}";
    let lines = read(AccountFileFormat::Jsonl, format!("{text}]\n").as_bytes());
    let lines: Vec<_> = lines.into_iter().map(Result::unwrap).collect();
    let numbers: Vec<_> = lines.iter().map(|line| line.number).collect();
    assert_eq!(numbers, [3, 5, 6, 7]);
    assert_eq!(lines[0].content, Ok(account("ana", "Ana", None)));
    assert_eq!(lines[3].content, Ok(account("eve", "Eve", None)));
    assert_eq!(lines[3].bytes, text.len() as u64);
    let message = |line: &ParsedImportLine| line.content.as_ref().unwrap_err().message.clone();
    assert!(message(&lines[2]).contains("keys not recognized: `floor`, `room`"));

    let lines = read(AccountFileFormat::Jsonl, text.as_bytes());
    let error = lines[4].as_ref().unwrap_err();
    assert_eq!((error.line, error.is_truncated), (7, true));
}

#[test]
fn json_array_ends_at_the_first_fault_in_its_syntax() {
    const ANA: &str = r#"{"login_name":"ana","title":"],\"}"}"#;
    for (before, after, expected) in [
        ("[", "]", None),
        (r#"{"count":1,"users": ["#, r#"],"next":{"a":[]}}"#, None),
        ("[", ",\n{\"a\":1,\n\"x\" 1}]", Some("at line 3 column 5")),
        ("[", ",\n{\"a\":", Some("line 2: the file ends")),
        (r#"{"users":["#, "],", Some("cut off")),
        ("[", "]\n[]", Some("line 2: another array")),
    ] {
        let text = format!("{before}{ANA}{after}");
        let lines = read(AccountFileFormat::Jsonl, text.as_bytes());
        assert!(lines[0].as_ref().unwrap().content.is_ok(), "{text}");
        let error = lines
            .get(1)
            .map(|line| line.as_ref().unwrap_err().to_string());
        match (error, expected) {
            (Some(error), Some(part)) => assert!(error.contains(part), "{error}"),
            (error, expected) => assert_eq!(error.as_deref(), expected),
        }
    }
}

#[test]
fn size_of_an_array_element_is_limited() {
    let long = format!(
        "[{{\"title\":\"{}\"}},{{\"login_name\":\"ana\"}},{{\"title\":\"",
        "x".repeat(70_000)
    );
    let input =
        TextDecodingReader::open(io::BufReader::new(long.as_bytes().chain(io::repeat(b'x'))));
    let mut lines = AccountImportFileReader::open_json(input.unwrap(), columns(&[])).unwrap();
    let mut next = || lines.next().unwrap();
    assert!(
        next()
            .unwrap()
            .content
            .unwrap_err()
            .message
            .contains("65,536")
    );
    assert_eq!(next().unwrap().content.unwrap().login_name, "ana");
    assert!(next().unwrap_err().message.contains("does not end"));
}

#[test]
fn text_that_does_not_decode_is_rejected_in_every_format() {
    use AccountFileFormat::{Csv, Jsonl, Ldif};
    for (format, file) in [
        (Csv, &b"login_name,real_name\njiri,Ji\xf8\xed\n"[..]),
        (Csv, b"users:\n  jiri:\n    displayname: Ji\xf8\xed\n"),
        (
            Jsonl,
            b"{\"login_name\":\"jiri\",\"real_name\":\"Ji\xf8\xed\"}\n",
        ),
        (
            Jsonl,
            b"[{\"login_name\":\"jiri\",\"real_name\":\"Ji\xf8\xed\"}]",
        ),
        (Ldif, b"dn: uid=jiri\nuid: jiri\ncn: Ji\xf8\xed\n"),
    ] {
        let name = |encoding| {
            let input = TextDecodingReader::open_as(file, encoding)?;
            let mut lines = AccountImportFileReader::open(input, format, columns(&[]))?;
            let account = lines.next().unwrap().unwrap().content;
            account
                .map(|account| account.real_name.unwrap())
                .map_err(|bad| bad.message)
        };
        assert!(name(None).unwrap_err().contains("--encoding"), "{file:?}");
        assert_eq!(name("windows-1250".parse().ok()).as_deref(), Ok("Jiří"));
    }
    for header in [&b"login_name,K\xfcndigung\n"[..], b"i\0d\0\n\0"] {
        assert!(open(Csv, header).err().unwrap().contains("--encoding"));
    }
}

#[test]
fn rows_of_totals_are_skipped_with_a_warning() {
    let text = "login_name,real_name,employee_number\n\
                total,Tom Talbot,1\nSubtotal,,1\nsum.li,,2\n,Grand Total,\"2,003\"\nTOTAL: 2";
    let mut lines = open(AccountFileFormat::Csv, text.as_bytes()).unwrap();
    lines.is_strict = true;
    let names: Vec<_> = lines
        .by_ref()
        .map(|line| line.unwrap().content.unwrap().login_name)
        .collect();
    assert_eq!(names, ["total", "sum.li"]);
    let skipped: Vec<_> = lines.warnings.iter().map(|(line, _)| *line).collect();
    assert_eq!(skipped, [3, 5, 6]);
}

#[test]
fn strict_reader_needs_all_fields_but_no_final_line_break() {
    for (last, is_read) in [
        ("ben,Ben", true),
        ("ben,\"Ben\"", true),
        ("ben", false),
        ("ben\n", false),
    ] {
        let text = format!("login_name,real_name\n{last}");
        let mut lines = open(AccountFileFormat::Csv, text.as_bytes()).unwrap();
        lines.is_strict = true;
        assert_eq!(lines.next().unwrap().is_ok(), is_read, "{last:?}");
    }
}

#[test]
fn json_object_on_several_lines_is_refused_with_advice() {
    let text = b"{\n\"login_name\": \"ana\"\n}\n";
    let error = open(AccountFileFormat::Jsonl, text).err().unwrap();
    assert!(error.contains("`jq -c .`"), "{error}");
}

#[test]
fn truncated_json_line_is_reported_with_its_number() {
    let lines = read(
        AccountFileFormat::Jsonl,
        b"{\"login_name\":\"ana\",\"real_name\":\"Ana\"}\n{\"login_name\":\"bo\",\"real",
    );
    assert!(lines[0].as_ref().unwrap().content.is_ok());
    let error = lines[1].as_ref().unwrap_err();
    assert_eq!((error.line, error.is_truncated), (2, true));
    assert_eq!(lines.len(), 2);
}

#[test]
fn incomplete_character_at_the_end_of_json_is_an_error() {
    let lines = read(AccountFileFormat::Jsonl, b"{\"login_name\":\"\xc3");
    assert!(lines[0].is_err());
}

#[test]
fn mapped_columns_and_keys_provide_their_fields() {
    let columns = columns(&[
        "Login=login_name",
        "First=given_name",
        "Last=family_name",
        "E-mail=mail",
        "Other mail=mail",
        "No=employee_number",
    ]);
    for (format, text) in [
        (
            AccountFileFormat::Csv,
            "version:v1.0,,,,,\n\
             login, First ,last,e-mail,OTHER MAIL,no\n\
             ana,Ana,Lima,ana@example.org,\"a@example.org\nl@example.org\",17\n",
        ),
        (
            AccountFileFormat::Csv,
            "version:v1.0\n\
             login,first,last,e-mail,other mail,no\n\
             ana,Ana,Lima,ana@example.org,\"a@example.org\nl@example.org\",17\n",
        ),
        (
            AccountFileFormat::Jsonl,
            "{\"login\":\"ana\",\"First\":\"Ana\",\"LAST\":\"Lima\",\"no\":17,\
             \"attributes\":{\"e-mail\":[\"ana@example.org\"]},\
             \"other mail\":[\"a@example.org\",\"l@example.org\"]}\n",
        ),
    ] {
        let mut lines = AccountImportFileReader::open(
            TextDecodingReader::open(text.as_bytes()).unwrap(),
            format,
            columns.clone(),
        )
        .unwrap();
        let mut line = lines.next().unwrap().unwrap().content.unwrap();
        assert_eq!(line.login_name, "ana");
        assert_eq!(line.new_full_name(), "Ana Lima");
        line.attributes.sort_by(|a, b| a.name.cmp(&b.name));
        let attributes: Vec<_> = line
            .attributes
            .iter()
            .map(|attribute| format!("{}={}", attribute.name, attribute.values.join("+")))
            .collect();
        assert_eq!(
            attributes,
            [
                "employee_number=17",
                "family_name=Lima",
                "given_name=Ana",
                "mail=ana@example.org+a@example.org+l@example.org",
            ]
        );
    }
}

#[test]
fn duplicate_values_and_wrong_types_in_json_are_refused() {
    for (text, part) in [
        (
            r#"{"login_name":"a","real_name":"A","nick":"B"}"#,
            "full_name is given twice",
        ),
        (
            r#"{"login_name":"a","login_name":"b"}"#,
            "`login_name` appears twice",
        ),
        (
            r#"{"login_name":["a","b"],"real_name":"A"}"#,
            "2 values instead of one",
        ),
        (
            r#"{"login_name":{"a":1},"real_name":"A"}"#,
            "`login_name` must be a string",
        ),
        (
            r#"{"login_name":"a","real_name":"A","attributes":{"mail":[1.5]}}"#,
            "`mail` must be",
        ),
        (
            r#"{"login_name":"a","real_name":"A","attributes":["mail"]}"#,
            "`attributes`",
        ),
    ] {
        let columns = columns(&["nick=real_name"]);
        let mut lines = AccountImportFileReader::open(
            TextDecodingReader::open(text.as_bytes()).unwrap(),
            AccountFileFormat::Jsonl,
            columns,
        )
        .unwrap();
        let bad = lines.next().unwrap().unwrap().content.unwrap_err();
        assert!(bad.message.contains(part), "{text}: {}", bad.message);
    }
}

#[test]
fn ids_are_read_for_updates_only() {
    let text = "login_name,real_name,id\nana,Ana,0198f3a2-7c41-7d60-8a55-0d2f6b1c9e77\nbo,Bo,17\n";
    for update in [false, true] {
        let columns =
            ImportColumnRules::new(Schema::builtin(), Vec::new(), Vec::new(), update).unwrap();
        let lines = AccountImportFileReader::open(
            TextDecodingReader::open(text.as_bytes()).unwrap(),
            AccountFileFormat::Csv,
            columns,
        )
        .unwrap();
        let lines: Vec<_> = lines.map(|line| line.unwrap().content).collect();
        assert_eq!(lines[0].as_ref().unwrap().id.is_some(), update);
        if update {
            assert!(lines[1].as_ref().unwrap_err().message.starts_with("id: "))
        } else {
            assert_eq!(lines[1], Ok(account("bo", "Bo", None)))
        }
    }
}

#[test]
fn known_columns_say_who_is_disabled_in_every_format() {
    for (column, inside, outside) in [
        ("enabledUser", "true", "false"),
        ("BlockCredential", "False", "True"),
        ("archived", "false", "true"),
        ("user.status", "PASSWORD_EXPIRED", "LOCKED_OUT"),
        ("ds-pwp-account-disabled", "false", "true"),
        ("Gesperrt", "nein", "ja"),
    ] {
        for (value, disabled) in [(inside, "false"), (outside, "true")] {
            for (format, text) in [
                (
                    AccountFileFormat::Csv,
                    format!("login_name,real_name,{column}\na,A,{value}\n"),
                ),
                (
                    AccountFileFormat::Jsonl,
                    format!(r#"{{"login_name":"a","real_name":"A","{column}":"{value}"}}"#),
                ),
                (
                    AccountFileFormat::Ldif,
                    format!("dn: uid=a\ncn: A\n{column}: {value}\n"),
                ),
            ] {
                let line = read(format, text.as_bytes()).remove(0).unwrap();
                let found = line.content.unwrap().attributes.remove(0);
                assert_eq!(
                    (&*found.name, &*found.values[0]),
                    ("disabled", disabled),
                    "{text}"
                );
            }
        }
    }
}

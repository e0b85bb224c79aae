//! Tests that read the exports of HR systems.

use quorid_directory::Schema;

use super::*;
use crate::{DateFormat, Preset, ReadOptions, detect_format};

fn open<'t>(
    text: &'t str,
    options: &ReadOptions,
) -> Result<AccountImportFileReader<'static, &'t [u8]>, String> {
    let columns = ImportColumnRules::with_options(Schema::builtin(), options, true)?;
    let mut input = TextDecodingReader::open(text.as_bytes())?;
    let format = detect_format(&mut input).unwrap().unwrap();
    AccountImportFileReader::open(input, format, columns)
}

/// The rows of a file, or the first error.
fn read(text: &str, options: &ReadOptions) -> Result<Vec<ParsedAccount>, String> {
    let rows = open(text, options)?.map(|line| line.unwrap().content);
    rows.map(|row| row.map_err(|bad| bad.message)).collect()
}

fn first(text: &str, options: &ReadOptions) -> ParsedAccount {
    read(text, options).expect(text).remove(0)
}

fn preset(preset: Preset) -> ReadOptions {
    ReadOptions {
        preset: Some(preset),
        ..ReadOptions::default()
    }
}

fn ignoring_others() -> ReadOptions {
    ReadOptions {
        ignore_others: true,
        ..ReadOptions::default()
    }
}

fn texts(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

fn sample(name: &str) -> String {
    let path = format!("{}/../../samples/hr/{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).unwrap()
}

fn assert_is_ben(ben: &ParsedAccount, file: &str) {
    assert_eq!(ben.login_name, "ben.okri@example.org", "{file}");
    assert_eq!((ben.id, &ben.password), (None, &None), "{file}");
    assert_eq!(ben.new_full_name(), "Ben Okri", "{file}");
    for (name, expected) in [
        ("mail", "ben.okri@example.org"),
        ("employee_number", "102"),
        ("title", "Engineer"),
        ("department", "Product"),
        ("disabled", "false"),
    ] {
        assert_eq!(ben.value(name), Some(expected), "{file}");
    }
}

fn assert_has_bens_contract(ben: &ParsedAccount, file: &str) {
    assert!(ben.has_derived_name, "{file}");
    for (name, expected) in [
        ("valid_from", "2020-03-02T07:00:00Z"),
        ("expires", "2036-12-19T07:00:00Z"),
        ("manager", "employee number 101"),
    ] {
        assert_eq!(ben.value(name), Some(expected), "{file}");
    }
}

fn in_denver(system: Preset, date_format: Option<DateFormat>) -> ReadOptions {
    ReadOptions {
        date_format,
        time_zone: Some("America/Denver".to_owned()),
        ..preset(system)
    }
}

#[test]
fn presets_read_their_samples() {
    for (file, system, date_format) in [
        ("bamboohr.csv", Preset::Bamboohr, Some(DateFormat::Mdy)),
        ("bamboohr.json", Preset::Bamboohr, None),
        ("personio.csv", Preset::Personio, None),
        ("hibob.csv", Preset::Hibob, Some(DateFormat::Dmy)),
        ("workday.csv", Preset::Workday, None),
        ("entra.csv", Preset::Entra, None),
        ("google.csv", Preset::Google, None),
    ] {
        let rows = read(&sample(file), &in_denver(system, date_format)).expect(file);
        let [ben, zoe, cy] = rows.as_slice() else {
            panic!("{file}: {rows:?}");
        };
        assert_is_ben(ben, file);
        if ![Preset::Entra, Preset::Google].contains(&system) {
            assert_has_bens_contract(ben, file);
        }
        assert_eq!(zoe.value("disabled"), Some("false"), "{file}");
        assert_eq!(zoe.value("expires"), None, "{file}");
        assert_eq!(cy.value("disabled"), Some("true"), "{file}");
        for row in &rows {
            assert!(
                row.left_out.is_empty() && row.invalid_date.is_none(),
                "{row:?}"
            );
        }
    }
}

#[test]
fn presets_read_the_json_of_apis() {
    let hibob = r#"{"employees":[{"id":"31","/root/id":{"value":"31"},"firstName":"Ben",
        "surname":"Okri","displayName":"Ben Okri","fullName":"Ben A. Okri",
        "email":"ben.okri@example.org","home":{"familyStatus":null},
        "work":{"employeeIdInCompany":102,"reportsToIdInCompany":101,"title":"Engineer",
            "reportsTo":{"email":"zoe.lima@example.org","firstName":"Zoe"},"tenureYears":1.5,
            "department":"Product","startDate":"2020-03-02","activeEffectiveDate":"2020-03-02"},
        "internal":{"status":"Active","lifecycleStatus":"employed","probationEndDate":null,
            "terminationDate":"2036-12-18","terminationReason":null}}]}"#;
    let personio = r#"{"success":true,"data":[{"type":"Employee","attributes":{
        "id":{"label":"ID","value":102},"status":{"label":"Status","value":"active"},
        "first_name":{"label":"","value":"Ben"},"last_name":{"label":"","value":"Okri"},
        "email":{"label":"","value":"ben.okri@example.org"},
        "position":{"label":"","value":"Engineer"},
        "department":{"label":"","value":{"type":"Department","attributes":{"name":"Product"}}},
        "supervisor":{"label":"","value":{"type":"Employee","attributes":{
            "id":{"label":"ID","value":101},"first_name":{"label":"","value":"Zoe"}}}},
        "hire_date":{"label":"","value":"2020-03-02T00:00:00-07:00"},
        "termination_date":{"label":"","value":null},
        "last_working_day":{"label":"","value":"2036-12-18T00:00:00-07:00"}}}]}"#;
    let workday = r#"{"Report_Entry":[{"Employee_ID":"102","First_Name":"Ben","Last_Name":"Okri",
        "Email_-_Work":"ben.okri@example.org","businessTitle":"Engineer","Department":"Product",
        "Active_Status":"1","Hire_Date":"2020-03-02-08:00","Termination_Date":"2036-12-18-08:00",
        "Manager":"Zoe Lima","Manager_ID":"101"}]}"#;
    for (system, text) in [
        (Preset::Hibob, hibob),
        (Preset::Personio, personio),
        (Preset::Workday, workday),
    ] {
        let ben = first(text, &in_denver(system, None));
        assert_is_ben(&ben, text);
        assert_has_bens_contract(&ben, text);
        assert_eq!(ben.nulls, [""; 0]);
    }
    let unknown = hibob.replace("probationEndDate", "contractEndDate");
    let why = read(&unknown, &preset(Preset::Hibob)).unwrap_err();
    assert!(
        why.contains("--map 'internal.contractEndDate=last_day'"),
        "{why}"
    );
}

#[test]
fn end_date_is_read_or_stops_the_import() {
    let file = |column: &str| format!("username,Office,{column}\nana,Lisbon,2020-12-18\n");
    for column in [
        "Last day of work",
        "Exit date",
        "Austrittsdatum",
        "last_day",
    ] {
        let ana = first(&file(column), &ignoring_others());
        assert_eq!(
            ana.value("expires"),
            Some("2020-12-19T00:00:00Z"),
            "{column}"
        );
    }
    for column in [
        "Contract ends",
        "End Date",
        "ENDDATE",
        "employmentEnd",
        "Valid until",
    ] {
        for options in [ignoring_others(), preset(Preset::Bamboohr)] {
            let why = read(&file(column), &options).unwrap_err();
            assert!(why.contains(&format!("--map '{column}=last_day'")), "{why}");
        }
    }
    // These end no employment, so existing scripts keep skipping them.
    for column in [
        "Gender",
        "Probation end",
        "Exit reason",
        "Hire Date",
        "Manager Number",
    ] {
        assert_eq!(first(&file(column), &ignoring_others()).attributes, []);
    }
}

#[test]
fn empty_end_date_differs_from_a_missing_column() {
    let text = "Email,Hire date,Last day of work,Supervisor ID\n";
    let fields = open(text, &preset(Preset::Personio))
        .unwrap()
        .header_fields();
    let names: Vec<_> = fields.iter().map(|field| field.name()).collect();
    assert_eq!(names, ["mail", "valid_from", "expires", "manager"]);
    for empty in ["null", "\"\"", "\"0000-00-00\""] {
        let text = format!(r#"{{"login_name":"ana","terminationDate":{empty}}}"#);
        assert_eq!(first(&text, &ReadOptions::default()).nulls, ["expires"]);
    }
}

#[test]
fn ambiguous_date_rejects_the_row_but_not_a_termination() {
    let text = "username,Status,Exit date\nana,Active,01/02/2026\nben,Terminated,01/02/2026\n";
    let rows = read(text, &ReadOptions::default()).unwrap();
    assert!(
        rows[0]
            .invalid_date
            .as_ref()
            .unwrap()
            .contains("--date-format")
    );
    assert_eq!(rows[1].invalid_date, None);
    assert_eq!(rows[1].value("disabled"), Some("true"));
    assert!(rows[1].left_out[0].contains("--date-format"));
}

#[test]
fn status_words_decide_who_is_disabled() {
    let options = ReadOptions {
        active_statuses: texts(&["Seconded"]),
        inactive_statuses: texts(&["on leave"]),
        ..ReadOptions::default()
    };
    let file = |row: &str| format!("username,Status,valid_from\nana,{row}\n");
    for (row, disabled) in [
        ("Employed,", "false"),
        ("SECONDED,", "false"),
        ("On-Leave,", "true"),
        ("Garden leave,", "true"),
        ("onboarding,2036-01-01", "false"),
        ("onboarding,", "true"),
        ("Hired,0000-00-00", "true"),
    ] {
        assert_eq!(
            first(&file(row), &options).value("disabled"),
            Some(disabled),
            "{row}"
        );
    }
    let why = read(&file("Furloughed,"), &options).unwrap_err();
    assert!(why.contains("--inactive-status 'Furloughed'"), "{why}");
}

#[test]
fn only_missing_usernames_are_derived() {
    let text = "username,First Name,Last Name,Email,Employee ID\n\
                ,Zoë,O'Neill,Z.ON@example.org,7\nben,Ben,Okri,,8\n,,,,9\n";
    for (template, expected) in [
        (None, ""),
        (Some("{given_name:1}{family_name}"), "zoneill"),
        (Some("{email_local}-e{employee_number}"), "z.on-e7"),
    ] {
        let options = ReadOptions {
            username: template.map(str::to_owned),
            ..ReadOptions::default()
        };
        let rows = read(text, &options).unwrap();
        let names = rows
            .iter()
            .map(|row| (&*row.login_name, row.has_derived_name));
        let expected = [(expected, template.is_some()), ("ben", false), ("", false)];
        assert_eq!(names.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn email_is_the_username_unless_a_skipped_column_may_hold_it() {
    for text in [
        "First Name,Email\nBen,ben@example.org\n",
        r#"{"firstName":"Ben","email":"ben@example.org"}"#,
    ] {
        let ben = first(text, &ReadOptions::default());
        assert_eq!(ben.login_name, "ben@example.org");
        assert_eq!(ben.value("mail"), Some("ben@example.org"));
    }
    let why = read("Konto,First Name,Email\n", &ignoring_others()).unwrap_err();
    assert!(why.contains("--username"), "{why}");
    let why = read("Employee #,First Name\n", &preset(Preset::Bamboohr)).unwrap_err();
    assert!(why.contains("--map COLUMN=email"), "{why}");
}

#[test]
fn map_and_ignore_take_precedence_over_a_preset() {
    let options = ReadOptions {
        map: texts(&["Badge=employee_number"]),
        ignore: texts(&["Contract ends"]),
        ..preset(Preset::Personio)
    };
    let ana = first(
        "ID,Badge,Email,Contract ends\n1,B7,ana@example.org,2020-01-01\n",
        &options,
    );
    assert_eq!(ana.value("employee_number"), Some("B7"));
    assert_eq!(ana.value("expires"), None);
}

#[test]
fn invalid_options_are_named() {
    for (json, part) in [
        (r#"{"time_zone":"Mars/Olympus"}"#, "--time-zone"),
        (r#"{"username":"{first}"}"#, "--username"),
        (
            r#"{"active_statuses":["LOA"],"inactive_statuses":["loa"]}"#,
            "both name `LOA`",
        ),
    ] {
        let why = read("username\n", &serde_json::from_str(json).unwrap()).unwrap_err();
        assert!(why.contains(part), "{why}");
    }
}

#[test]
fn row_without_an_email_address_names_the_column_or_is_skipped() {
    let text = "Employee ID,First Name,Email - Work\n1,Ben,ben@example.org\n2,Cy,\n,Di,\n";
    let mut options = preset(Preset::Workday);
    let mut lines = open(text, &options).unwrap();
    let rows: Vec<_> = lines.by_ref().map(|line| line.unwrap().content).collect();
    // The employee number can still find an existing user.
    assert_eq!(
        rows[1].as_ref().unwrap().value("employee_number"),
        Some("2")
    );
    for message in [&lines.warnings[0].1, &rows[2].as_ref().unwrap_err().message] {
        assert!(message.contains("`Email - Work` is empty"), "{message}");
        assert!(message.contains("--skip-without-username"), "{message}");
    }

    options.skip_without_username = true;
    let mut lines = open(text, &options).unwrap();
    assert_eq!(lines.by_ref().count(), 1);
    assert_eq!(lines.warnings.len(), 2);
}

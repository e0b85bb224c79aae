//! Flags that are derived from the fields of an API message, and the options `ui` of `json.proto`.

use std::{
    ffi::{OsStr, OsString},
    fmt, fs,
    marker::PhantomData,
    path::Path,
};

use clap::{
    Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, ValueHint,
    builder::{PossibleValue, PossibleValuesParser, Resettable, Str},
    parser::ValueSource,
    value_parser,
};
use data_encoding::BASE64;
use prost_types::FieldMask;
use quorid_admin::Files as _;
use quorid_admin::json::{
    self, ApiMessage,
    shape::{Count, Field, Object, Shape},
};
use quorid_api::proto::{UiRule, ui_rule::Source};
use serde_json::{Map, Value};

use super::{
    errors::{CommandFailure, CommandResult, IntoCommandFailure as _},
    files::LocalFiles,
    password,
};

/// Placeholder of a flag that can be turned off. Only error messages show it.
const TOGGLE_VALUE: &str = "true|false";

/// A flag for each field of `M` that has the option `ui`.
///
/// A flag replaces the field's value, and `''` clears it. A list takes one flag for each entry, and
/// a stored boolean is turned off with `--flag=false`.
pub(crate) struct Flags<M> {
    matches: ArgMatches,
    message: PhantomData<fn() -> M>,
}

impl<M: ApiMessage> Flags<M> {
    /// Returns a message with the given values, and the names of their fields. Reads the files that
    /// the flags name.
    pub(crate) fn read(&self) -> CommandResult<(M, FieldMask)> {
        let object = Object::for_message::<M>();
        let mut members = Map::new();
        for field in with_flags(&object) {
            if self.matches.value_source(&field.flag()) == Some(ValueSource::CommandLine) {
                members.insert(field.key.clone(), value(field, &self.matches)?);
            }
        }
        json::read(members).map_err(|error| {
            let field = with_flags(&object).find(|field| error.path.first() == Some(&field.key));
            let flag = field.map_or_else(String::new, Field::flag);
            CommandFailure::usage(format!("--{flag}: {}", error.why))
        })
    }

    /// Returns the field names of the lists that were given `''`. A command that otherwise adds to
    /// such a list replaces it.
    pub(crate) fn replaced(&self) -> Vec<String> {
        let object = Object::for_message::<M>();
        let mut names = Vec::new();
        for field in with_flags(&object) {
            let mut given = self.matches.get_raw(&field.flag()).into_iter().flatten();
            if matches!(field.count, Count::List | Count::Map) && given.any(OsStr::is_empty) {
                names.push(field.proto_name.clone());
            }
        }
        names
    }
}

/// Requests with secrets have no `Debug`, which deriving would require.
impl<M> fmt::Debug for Flags<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Flags").finish_non_exhaustive()
    }
}

impl<M: ApiMessage> Args for Flags<M> {
    fn augment_args(command: Command) -> Command {
        let object = Object::for_message::<M>();
        let args = with_flags(&object).map(|field| argument(field, &object));
        explain_syntax(command.args(args))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<M> FromArgMatches for Flags<M> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self {
            matches: matches.clone(),
            message: PhantomData,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.matches = matches.clone();
        Ok(())
    }
}

/// Whether the flag is a boolean that `=false` turns off.
pub(crate) fn is_toggle(arg: &Arg) -> bool {
    let names = arg.get_value_names().unwrap_or_default();
    names.iter().any(|name| name.as_str() == TOGGLE_VALUE)
}

/// Ends the help with a paragraph on how to turn off a flag and how to clear a setting.
fn explain_syntax(command: Command) -> Command {
    let mut sentences = Vec::new();
    if let Some(toggle) = command.get_arguments().find(|arg| is_toggle(arg)) {
        let flag = toggle.get_id();
        sentences.push(format!(
            "To turn off a flag, add =false, as in --{flag}=false."
        ));
    }
    if ["modify", "set"].contains(&command.get_name()) {
        sentences.push("To clear a setting, pass '' as its value.".to_owned());
    }
    if sentences.is_empty() {
        return command;
    }
    let examples = command.get_after_help().cloned().unwrap_or_default();
    command.after_help(format!("{examples}\n\n{}", sentences.join(" ")))
}

fn with_flags(object: &Object) -> impl Iterator<Item = &Field> {
    let fields = object.ui_fields().into_iter();
    fields.filter(|field| field.ui.as_ref().is_some_and(|ui| !ui.no_flag))
}

/// Rewrites the field's comment in the style of the other options.
fn help(field: &Field, ui: &UiRule, object: &Object) -> String {
    let mut paragraphs: Vec<_> = field.description.split("\n\n").collect();
    paragraphs.retain(|paragraph| !paragraph.starts_with("In the API"));
    let mut text = paragraphs.join(" ").replace('\n', " ");
    for other in with_flags(object) {
        text = text.replace(&format!("`{}`", other.key), &format!("--{}", other.flag()));
    }
    if ui.source() != Source::Unspecified || ui.value == "FILE" {
        // An acronym keeps its case.
        if text.chars().nth(1).is_some_and(char::is_lowercase) {
            text[..1].make_ascii_lowercase();
        }
        text.insert_str(0, "File with the ");
    }
    let text = text.trim_end_matches('.');
    let repeat = if matches!(field.count, Count::List | Count::Map) {
        "; may be repeated"
    } else {
        ""
    };
    match text.split_once(". The default is ") {
        Some((meaning, default)) if !default.contains(". ") => {
            format!("{meaning}{repeat} [default: {}]", default.replace('`', ""))
        }
        Some(_) | None => format!("{text}{repeat}"),
    }
}

fn argument(field: &Field, object: &Object) -> Arg {
    let ui = field.ui.clone().unwrap_or_default();
    let is_list = matches!(field.count, Count::List | Count::Map);
    let heading = if ui.section.is_empty() {
        Resettable::Reset
    } else {
        Resettable::Value(Str::from(&ui.section))
    };
    // The key is no good ID, because a connection option such as `--user` may have it.
    let arg = Arg::new(field.flag())
        .long(field.flag())
        .help(help(field, &ui, object))
        .help_heading(heading)
        .action(if is_list {
            ArgAction::Append
        } else {
            ArgAction::Set
        });
    if ui.source() != Source::Unspecified {
        // Unlike a path, an `OsString` can be empty.
        return arg
            .value_name("FILE")
            .value_hint(ValueHint::FilePath)
            .value_parser(value_parser!(OsString));
    }
    if matches!(field.shape, Shape::Bool) {
        if field.rule.input {
            return arg.action(ArgAction::SetTrue);
        }
        return arg
            .value_name(TOGGLE_VALUE)
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .hide_possible_values(true)
            .value_parser(["true", "false"]);
    }
    // Otherwise, clap would quote a key that is pasted in place of its file as an unknown option.
    let arg = arg
        .allow_hyphen_values(ui.value == "FILE")
        .value_name(ui.value);
    if ui.choice.is_empty() {
        return arg;
    }
    let choices = ui.choice.into_iter().map(PossibleValue::new);
    let clear = PossibleValue::new("").hide(true);
    arg.value_parser(PossibleValuesParser::new(choices.chain([clear])))
}

/// Returns the JSON value of a flag that was given.
fn value(field: &Field, matches: &ArgMatches) -> CommandResult<Value> {
    let mut texts = Vec::new();
    for given in matches.get_raw(&field.flag()).into_iter().flatten() {
        if !given.is_empty() {
            texts.push(text(field, given)?);
        } else if field.rule.input && field.count == Count::List {
            // A shorthand such as `--domain` has no stored value that could be cleared.
            return Err(CommandFailure::usage(format!(
                "--{} cannot be empty",
                field.flag()
            )));
        }
    }
    Ok(match field.count {
        Count::One | Count::Optional => texts.pop().map_or(Value::Null, |text| field.parse(&text)),
        Count::List => texts.iter().map(|text| field.parse(text)).collect(),
        Count::Map => map(field, &texts)?.into(),
    })
}

fn text(field: &Field, given: &OsStr) -> CommandResult<String> {
    let path = Path::new(given);
    match field.ui.as_ref().map(UiRule::source).unwrap_or_default() {
        Source::Unspecified => Ok(given.to_string_lossy().into_owned()),
        Source::SecretFile => Ok(password::from_file(path)?.reveal().trim().to_owned()),
        Source::File if matches!(field.shape, Shape::Bytes) => {
            let bytes = fs::read(path).or_cannot_read(format!("`{}`", path.display()))?;
            Ok(BASE64.encode(&bytes))
        }
        Source::File => {
            let action = format!("cannot read `{}`", path.display());
            let text = LocalFiles
                .read(path)
                .or_failure(CommandFailure::input, &action)?;
            // An empty text would clear the field, which a truncated file must not do.
            if text.trim().is_empty() {
                return Err(CommandFailure::input(format!(
                    "{action}: the file is empty"
                )));
            }
            Ok(text)
        }
    }
}

/// Collects `KEY=VALUE` pairs. If the map's values are lists, a key may be repeated. The value is
/// optional if the flag's placeholder has it in brackets.
fn map(field: &Field, pairs: &[String]) -> CommandResult<Map<String, Value>> {
    let mut members = Map::new();
    let form = field.ui.as_ref().map_or("", |ui| ui.value.as_str());
    for pair in pairs {
        let without_value = form.ends_with(']').then_some((pair.as_str(), ""));
        let Some((key, text)) = pair.split_once('=').or(without_value) else {
            let why = format!(
                "--{}: `{pair}` has no `=`; write it as {form}",
                field.flag()
            );
            return Err(CommandFailure::usage(why));
        };
        if matches!(field.shape, Shape::AnyList) {
            let list = members.entry(key).or_insert(Value::Array(Vec::new()));
            let list = list.as_array_mut().expect("only lists are inserted");
            list.extend((!text.is_empty()).then(|| text.into()));
        } else if members.insert(key.to_owned(), field.parse(text)).is_some() {
            let why = format!("--{}: `{key}` is given twice", field.flag());
            return Err(CommandFailure::usage(why));
        }
    }
    Ok(members)
}

//! Opens the input of an import: a file or standard input.

use std::{
    fs::File,
    io::{self, BufRead, BufReader},
    path::PathBuf,
};

use clap::Args;
use quorid_formats::{detect_format, encoding::Encoding, text::TextDecodingReader};

use super::{AccountFileFormat, SourceInfo, report::LINES};
use crate::shared::errors::{CommandFailure, CommandResult, IntoCommandFailure as _};

/// The file of an import.
#[derive(Args, Debug)]
pub(super) struct SourceArgs {
    /// File to import; `-` for standard input
    pub(super) file: PathBuf,
    /// File format [default: detected from the extension, or else from the content]
    #[arg(long, value_enum)]
    format: Option<AccountFileFormat>,
    /// Encoding of a file without a byte order mark, such as windows-1252 or macintosh
    /// [default: UTF-8]
    #[arg(long, value_name = "NAME")]
    encoding: Option<Encoding>,
}

/// Open input of an import: a file or standard input.
pub(crate) struct ImportInputStream {
    pub(crate) input: TextDecodingReader<Box<dyn BufRead + Send>>,
    pub(crate) format: AccountFileFormat,
}

/// Opens an import file. The format is the given one, or else the one of the file's extension, or
/// else the one of its content. An empty file has the format `default_format`.
pub(super) fn open(
    args: &SourceArgs,
    default_format: AccountFileFormat,
) -> CommandResult<(ImportInputStream, SourceInfo)> {
    let path = &args.file;
    let mut origin = SourceInfo {
        name: "standard input".to_owned(),
        bytes: None,
        unit: LINES,
    };
    let input: Box<dyn BufRead + Send> = if path.as_os_str() == "-" {
        Box::new(BufReader::new(io::stdin()))
    } else {
        let name = format!("`{}`", path.display());
        let file = File::open(path).or_cannot_read(&name)?;
        let metadata = file.metadata().or_cannot_read(&name)?;
        if metadata.is_dir() {
            return Err(CommandFailure::usage(format!("{name} is a directory")));
        }
        origin.name = name;
        origin.bytes = metadata.is_file().then_some(metadata.len());
        Box::new(BufReader::with_capacity(64 * 1024, file))
    };
    let mut input = TextDecodingReader::open_as(input, args.encoding)
        .or_failure(CommandFailure::input, &origin.name)?;
    let format = match args.format.or_else(|| AccountFileFormat::from_path(path)) {
        Some(format) => format,
        None => detect_format(&mut input)
            .or_cannot_read(&origin.name)?
            .unwrap_or(default_format),
    };
    Ok((ImportInputStream { input, format }, origin))
}

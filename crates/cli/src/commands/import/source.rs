//! Opens the input of an import: a file or standard input.

use std::{
    fs::File,
    io::{self, BufRead, BufReader},
    path::{Path, PathBuf},
};

use clap::Args;
use quorid_formats::{encoding::Encoding, format_of, text::TextDecodingReader};

use super::AccountFileFormat;
use crate::shared::{
    errors::{CommandFailure, IntoCommandFailure as _},
    terminal::CliOutputWriter,
};

/// Maximum number of a reader's warnings that are printed.
const WARNINGS_MAX: usize = 20;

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
    /// Size of the input in bytes. None if it is unknown, as for standard input.
    pub(crate) bytes: Option<u64>,
    /// Path of the import file, or `standard input`, for messages.
    pub(crate) name: String,
}

/// Opens an import file. The format is the given one, or else the one of the file's extension, or
/// else the one of its content. An empty file has the format `default_format`.
pub(super) fn open(
    args: &SourceArgs,
    default_format: AccountFileFormat,
) -> Result<ImportInputStream, CommandFailure> {
    let path = &args.file;
    let (input, bytes, name) = if path.as_os_str() == "-" {
        let input: Box<dyn BufRead + Send> = Box::new(BufReader::new(io::stdin()));
        (input, None, "standard input".to_owned())
    } else {
        open_file(path)?
    };
    let mut input = TextDecodingReader::open_as(input, args.encoding)
        .or_failure(CommandFailure::input, &name)?;
    let format = match args.format.or_else(|| AccountFileFormat::from_path(path)) {
        Some(format) => format,
        None => format_of(&mut input)
            .or_failure(CommandFailure::input, format_args!("cannot read {name}"))?
            .unwrap_or(default_format),
    };
    Ok(ImportInputStream {
        input,
        format,
        bytes,
        name,
    })
}

/// Prints the reader's warnings about lines that it accepted.
pub(super) fn show_warnings(warnings: &[(u64, String)], out: CliOutputWriter) {
    for (line, text) in warnings.iter().take(WARNINGS_MAX) {
        out.warn(&format!("line {line}: {text}"));
    }
    if warnings.len() > WARNINGS_MAX {
        out.warn(&format!(
            "and {} more such lines",
            warnings.len() - WARNINGS_MAX
        ));
    }
}

type OpenedImportFile = (Box<dyn BufRead + Send>, Option<u64>, String);

fn open_file(path: &Path) -> Result<OpenedImportFile, CommandFailure> {
    let name = format!("`{}`", path.display());
    let error_prefix = format!("cannot read {name}");
    let file = File::open(path).or_failure(CommandFailure::input, &error_prefix)?;
    let metadata = file
        .metadata()
        .or_failure(CommandFailure::input, &error_prefix)?;
    if metadata.is_dir() {
        return Err(CommandFailure::usage(format!("{name} is a directory")));
    }
    let bytes = metadata.is_file().then_some(metadata.len());
    let input = BufReader::with_capacity(64 * 1024, file);
    Ok((Box::new(input), bytes, name))
}

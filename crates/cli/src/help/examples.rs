//! Wraps the examples and paragraphs at the end of a help text. clap would break a command without
//! a backslash.

const WIDTH: usize = 80;
/// Indentation of the lines that continue an example.
const CONTINUATION: &str = "      ";

/// Wraps a text such that a shell accepts each example as printed. Tables stay as they are.
pub(super) fn wrap(text: &str) -> String {
    let parts: Vec<_> = text.split("\n\n").map(wrap_part).collect();
    parts.join("\n\n")
}

fn wrap_part(part: &str) -> String {
    let has_commands = part.starts_with("Examples:") || part.contains("\n  quorid ");
    let pieces: Vec<_> = part.split("\\\n").map(str::trim_start).collect();
    let joined = if has_commands {
        pieces.concat()
    } else {
        part.to_owned()
    };
    let lines = joined.lines().map(|line| {
        if !line.starts_with(' ') {
            fill(line.split(' '), WIDTH).join("\n")
        } else if has_commands {
            wrap_example(line.trim())
        } else {
            line.to_owned()
        }
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Wraps a command, and turns its remark, which follows two spaces, into a comment.
fn wrap_example(example: &str) -> String {
    let (command, gap_and_remark) = example.split_at(example.find("  ").unwrap_or(example.len()));
    let remark = gap_and_remark.trim_start();
    let one_line = if remark.is_empty() {
        format!("  {command}")
    } else {
        format!("  {}# {remark}", &example[..example.len() - remark.len()])
    };
    if one_line.len() <= WIDTH {
        return one_line;
    }
    // The backslash and the comment sign each take two columns.
    let width = WIDTH - CONTINUATION.len() - 2;
    let lines = fill(arguments(command), width);
    let mut text = format!("  {}", lines.join(&format!(" \\\n{CONTINUATION}")));
    for line in fill(remark.split_whitespace(), width) {
        text.extend(["\n", CONTINUATION, "# ", line.as_str()]);
    }
    text
}

/// Splits a command where a line may end: not within quotes, and not between an option and its
/// value.
fn arguments(command: &str) -> Vec<&str> {
    let mut arguments = Vec::new();
    let mut start = 0;
    let mut quote = None;
    for (at, letter) in command.char_indices() {
        if quote == Some(letter) {
            quote = None;
        } else if quote.is_none() && ['\'', '"'].contains(&letter) {
            quote = Some(letter);
        } else if quote.is_none() && letter == ' ' {
            let argument = &command[start..at];
            let is_option = argument.starts_with("--") && !argument.contains(' ');
            if !is_option || command[at..].starts_with(" --") {
                arguments.push(argument);
                start = at + 1;
            }
        }
    }
    arguments.push(&command[start..]);
    arguments
}

/// Puts as many words on each line as fit.
fn fill<'a>(words: impl IntoIterator<Item = &'a str>, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < width => line.extend([" ", word]),
            Some(_) | None => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_break_between_options_and_remarks_become_comments() {
        let text = r"Examples:
  quorid user list    all users
  quorid get all --consistency stale --output json --where 'title=Head of Sales' \
    --timeout 10s  a remark";
        let expected = r"Examples:
  quorid user list    # all users
  quorid get all --consistency stale --output json \
      --where 'title=Head of Sales' --timeout 10s
      # a remark";
        assert_eq!(wrap(text), expected);
    }
}

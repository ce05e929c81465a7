//! Splits a command string into words, with the quoting rules of a POSIX shell.
//!
//! Those rules remove the backslashes from an unquoted Windows path. On Windows, all backslashes are therefore literal in
//! a string that contains such a path. Any other string has the same meaning on all systems.

/// Returns the words of `text`, or `None` if it has an unterminated quote.
pub(crate) fn split(text: &str) -> Option<Vec<String>> {
    if cfg!(windows) { split_with_windows_paths(text) } else { shlex::split(text) }
}

fn split_with_windows_paths(text: &str) -> Option<Vec<String>> {
    if has_unquoted_path(text) { shlex::split(&escape_backslashes(text)) } else { shlex::split(text) }
}

/// Returns `true` if an unquoted backslash precedes a character that never needs an escape.
fn has_unquoted_path(text: &str) -> bool {
    let mut open_quote = None;
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        open_quote = open_quote_after(character, open_quote);
        if character == '\\' && open_quote != Some('\'') {
            let starts_name =
                characters.next().is_some_and(|next| next.is_alphanumeric() || "._".contains(next));
            if starts_name && open_quote.is_none() {
                return true;
            }
        }
    }
    false
}

fn escape_backslashes(text: &str) -> String {
    let mut escaped = String::new();
    let mut open_quote = None;
    for character in text.chars() {
        open_quote = open_quote_after(character, open_quote);
        if character == '\\' && open_quote != Some('\'') {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

fn open_quote_after(character: char, open_quote: Option<char>) -> Option<char> {
    match open_quote {
        None if matches!(character, '\'' | '"') => Some(character),
        Some(quote) if quote == character => None,
        unchanged => unchanged,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: &[&str]) {
        assert_eq!(split_with_windows_paths(text).expect("the quotes are closed"), expected);
    }

    #[test]
    fn windows_paths_keep_their_backslashes() {
        check(r"C:\windows\cmd.exe /c type {}", &[r"C:\windows\cmd.exe", "/c", "type", "{}"]);
        check(r"\\server\share\check C:\ conf\*", &[r"\\server\share\check", r"C:\", r"conf\*"]);
        check(r#"..\_check "C:\it's here\" 'a\b'"#, &[r"..\_check", r"C:\it's here\", r"a\b"]);
        assert_eq!(split_with_windows_paths(r#".\check "open"#), None);
    }

    #[test]
    fn posix_quoting_keeps_its_meaning_on_windows() {
        check(r"C:\\tools\\check a\ b \$x", &[r"C:\tools\check", "a b", "$x"]);
        check(r"'C:\tools\check' it\'s", &[r"C:\tools\check", "it's"]);
        check(r#""C:\My Tools\check" "a \"\b""#, &[r"C:\My Tools\check", r#"a "\b"#]);
    }
}

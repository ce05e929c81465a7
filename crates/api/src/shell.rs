//! Quotes the arguments of the commands that messages suggest. This module is internal, and can change in any version.

use std::fmt::Display;

/// Quotes an argument for a POSIX shell. Control characters are removed, because a terminal would act on them.
pub fn shell_word(text: &str) -> String {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:/".contains(&byte)) {
        return text.to_owned();
    }
    format!("'{}'", text.replace(char::is_control, "").replace('\'', "'\\''"))
}

/// Quotes the first positional argument, so that the command cannot take it for an option. All options must precede it.
pub fn operand(text: &impl Display) -> String {
    let text = text.to_string();
    let separator = if text.starts_with('-') { "-- " } else { "" };
    format!("{separator}{}", shell_word(&text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operand_stays_one_argument() {
        assert_eq!(operand(&"shop/conf"), "shop/conf");
        assert_eq!(operand(&"-a'b $(c)"), r"-- '-a'\''b $(c)'");
    }
}

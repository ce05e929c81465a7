//! Splits a filter into tokens.

use super::error::FilterError;

const SYMBOLS: [&str; 6] = ["==", "!=", "(", ")", "[", "]"];

#[derive(Debug)]
pub(super) enum Token<'a> {
    Symbol(&'a str),
    /// A keyword, an unquoted value, or a selector with its dots.
    Word(&'a str),
    /// A string, without its quotes and escapes.
    Quoted(String),
}

impl Token<'_> {
    pub(super) fn text(&self) -> &str {
        match self {
            Self::Symbol(text) | Self::Word(text) => text,
            Self::Quoted(text) => text,
        }
    }
}

pub(super) fn tokenize(text: &str) -> Result<Vec<Token<'_>>, FilterError> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (token, after) = split_token(rest)?;
        tokens.push(token);
        rest = after.trim_start();
    }
    Ok(tokens)
}

/// Returns the first token and the text after it.
fn split_token(text: &str) -> Result<(Token<'_>, &str), FilterError> {
    for symbol in SYMBOLS {
        if let Some(rest) = text.strip_prefix(symbol) {
            return Ok((Token::Symbol(symbol), rest));
        }
    }
    if let Some(rest) = text.strip_prefix('`') {
        let (content, rest) = rest.split_once('`').ok_or(FilterError::UnclosedBacktick)?;
        return Ok((Token::Quoted(content.to_owned()), rest));
    }
    if text.starts_with('"') {
        let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
        let Some(Ok(content)) = strings.next() else {
            return Err(FilterError::InvalidString);
        };
        return Ok((Token::Quoted(content), &text[strings.byte_offset()..]));
    }
    let length =
        text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(byte)).count();
    if length == 0 {
        return Err(FilterError::UnexpectedCharacter { rest: text.to_owned() });
    }
    let (word, rest) = text.split_at(length);
    Ok((Token::Word(word), rest))
}

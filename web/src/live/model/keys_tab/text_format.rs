//! The Text/JSON switch of the editor: how the text in the field maps to a value.

use crate::live::model::values::{as_text, document, value_from};
use rumormill_api::exact::Json;
use serde_json::{Value, value::RawValue};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    /// Valid JSON is JSON, and anything else is a string.
    #[default]
    Detect,
    /// The text is a string, even if it is valid JSON.
    Text,
    /// Like `Text`, with CRLF line endings. A text field converts them to line feeds.
    CrlfText,
    Json,
}

impl Format {
    /// Returns the format and the text with which a value is edited. Parsing them returns the same value.
    pub fn of(value: &Json) -> (Self, String) {
        let Some(text) = as_text(value) else { return (Self::Detect, document(value)) };
        let lines = text.replace('\r', "");
        if lines == text {
            (Self::Text, text)
        } else if lines.replace('\n', "\r\n") == text {
            (Self::CrlfText, lines)
        } else {
            (Self::Json, value.0.get().to_owned())
        }
    }

    pub fn parse(self, text: &str) -> Json {
        match self {
            Self::Text => Value::from(text).into(),
            Self::CrlfText => Value::from(text.replace('\n', "\r\n")).into(),
            Self::Detect | Self::Json => value_from(text),
        }
    }

    /// Returns `true` if `text` is read as JSON.
    pub fn is_json(self, text: &str) -> bool {
        self == Self::Json || (self == Self::Detect && serde_json::from_str::<&RawValue>(text).is_ok())
    }
}

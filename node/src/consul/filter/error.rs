//! The reasons that a filter is invalid.

#[derive(Debug, thiserror::Error)]
pub(super) enum FilterError {
    #[error("it is longer than {bytes_max} bytes; shorten it")]
    TooLong { bytes_max: usize },
    #[error("it has more than {depth_max} levels of nesting; simplify it")]
    TooDeep { depth_max: usize },
    #[error("it has more than {conditions_max} conditions; simplify it")]
    TooManyConditions { conditions_max: usize },
    #[error("a string has no closing backtick")]
    UnclosedBacktick,
    #[error("a string has no closing quote, or has an escape that is not valid in JSON")]
    InvalidString,
    #[error("unexpected character at '{rest:.16}'; check the operator, and put values in double quotes")]
    UnexpectedCharacter { rest: String },
    #[error("expected {wanted}, but found '{found}'")]
    UnexpectedToken { wanted: String, found: String },
    #[error("expected {wanted} at the end")]
    UnexpectedEnd { wanted: String },
    #[error("Rumormill has no regular expressions; use 'contains' instead of 'matches'")]
    RegularExpression,
    #[error("the selector '{selector}' {cause}")]
    Selector { selector: String, cause: SelectorError },
}

/// The reason that a selector does not fit the elements or the operator.
#[derive(Debug, thiserror::Error)]
pub(super) enum SelectorError {
    #[error("contains an empty name")]
    EmptyName,
    #[error("is unknown; replace '{name}' with one of {}", .fields.join(", "))]
    UnknownField { name: String, fields: Vec<&'static str> },
    #[error("is unknown; the value before '{name}' has no fields")]
    NoFields { name: String },
    #[error("is incomplete; append one of {}", .fields.join(", "))]
    Incomplete { fields: Vec<&'static str> },
    #[error("is a string; use '==', '!=', 'in' or 'contains'")]
    TextMismatch,
    #[error("is a number; use '==' or '!=' with an integer")]
    IntegerMismatch,
    #[error("is a boolean; use '==' or '!=' with true or false")]
    BooleanMismatch,
    #[error("is a collection; use 'in', 'contains' or 'is empty'")]
    CollectionMismatch,
}

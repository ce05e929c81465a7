//! A parsed filter, and its evaluation.

use serde_json::Value;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Expression {
    Or(Box<Self>, Box<Self>),
    And(Box<Self>, Box<Self>),
    Not(Box<Self>),
    Condition(FilterCondition),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct FilterCondition {
    pub(super) path: Vec<PathStep>,
    pub(super) test: ValueTest,
    /// Inverts the test for each value. `Checks.Status != passing` is thus true if any check is not passing, whereas
    /// `not Checks.Status == passing` is true if no check is passing.
    pub(super) is_negated: bool,
}

/// A step from a value to one of its parts.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum PathStep {
    /// A field of a record. An omitted field is empty, zero or false.
    Field(&'static str),
    /// An entry of a map. A missing entry fails every test.
    Key(String),
    AnyElement,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum ValueTest {
    EqualsText(String),
    EqualsInteger(i64),
    EqualsBoolean(bool),
    HasSubstring(String),
    HasElement(String),
    HasKey(String),
    IsEmpty,
}

impl Expression {
    pub(super) fn matches(&self, element: &Value) -> bool {
        match self {
            Self::Or(left, right) => left.matches(element) || right.matches(element),
            Self::And(left, right) => left.matches(element) && right.matches(element),
            Self::Not(inner) => !inner.matches(element),
            Self::Condition(condition) => condition.matches(element, &condition.path),
        }
    }
}

impl FilterCondition {
    fn matches(&self, value: &Value, path: &[PathStep]) -> bool {
        let Some((step, rest)) = path.split_first() else {
            return self.test.passes(value) != self.is_negated;
        };
        match step {
            PathStep::Field(name) => self.matches(&value[name], rest),
            PathStep::Key(key) => match value.get(key) {
                Some(entry) => self.matches(entry, rest),
                None => self.is_negated,
            },
            PathStep::AnyElement => elements(value).iter().any(|element| self.matches(element, rest)),
        }
    }
}

impl ValueTest {
    fn passes(&self, value: &Value) -> bool {
        match self {
            Self::EqualsText(text) => value.as_str().unwrap_or_default() == text,
            Self::EqualsInteger(number) => value.as_i64().unwrap_or_default() == *number,
            Self::EqualsBoolean(boolean) => value.as_bool().unwrap_or_default() == *boolean,
            Self::HasSubstring(text) => value.as_str().unwrap_or_default().contains(text),
            Self::HasElement(text) => elements(value).iter().any(|element| element == text),
            Self::HasKey(key) => value.get(key).is_some(),
            Self::IsEmpty => match value {
                Value::Object(map) => map.is_empty(),
                _ => elements(value).is_empty(),
            },
        }
    }
}

fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

//! The selectors of each kind of element, and the operators that apply to them.

use super::error::{FilterError, SelectorError};
use super::expression::{FilterCondition, PathStep, ValueTest};
use crate::consul::params::parse_boolean;

#[derive(Debug, Clone, Copy)]
pub(super) enum SelectorType {
    Text,
    Integer,
    Boolean,
    List(&'static Self),
    Map(&'static Self),
    Record(&'static [(&'static str, Self)]),
}

/// An operator with its operand, before the type of the selector is known.
pub(super) enum Operator {
    Equals(String),
    Contains(String),
    IsEmpty,
}

const TEXT_LIST: SelectorType = SelectorType::List(&SelectorType::Text);
const TEXT_MAP: SelectorType = SelectorType::Map(&SelectorType::Text);
const ADDRESSES: SelectorType = SelectorType::Map(&SelectorType::Record(&[
    ("Address", SelectorType::Text),
    ("Port", SelectorType::Integer),
]));
const WEIGHTS: SelectorType =
    SelectorType::Record(&[("Passing", SelectorType::Integer), ("Warning", SelectorType::Integer)]);
const CONNECT: SelectorType = SelectorType::Record(&[("Native", SelectorType::Boolean)]);

pub(super) const NODE: SelectorType = SelectorType::Record(&[
    ("ID", SelectorType::Text),
    ("Node", SelectorType::Text),
    ("Address", SelectorType::Text),
    ("Datacenter", SelectorType::Text),
    ("TaggedAddresses", TEXT_MAP),
    ("Meta", TEXT_MAP),
]);

pub(super) const MEMBER: SelectorType = SelectorType::Record(&[
    ("Name", SelectorType::Text),
    ("Addr", SelectorType::Text),
    ("Port", SelectorType::Integer),
    ("Tags", TEXT_MAP),
    ("Status", SelectorType::Integer),
]);

pub(super) const SERVICE: SelectorType = SelectorType::Record(&[
    ("ID", SelectorType::Text),
    ("Service", SelectorType::Text),
    ("Kind", SelectorType::Text),
    ("Tags", TEXT_LIST),
    ("Address", SelectorType::Text),
    ("TaggedAddresses", ADDRESSES),
    ("Port", SelectorType::Integer),
    ("Meta", TEXT_MAP),
    ("Weights", WEIGHTS),
    ("EnableTagOverride", SelectorType::Boolean),
    ("Connect", CONNECT),
]);

pub(super) const CHECK: SelectorType = SelectorType::Record(&[
    ("Node", SelectorType::Text),
    ("CheckID", SelectorType::Text),
    ("Name", SelectorType::Text),
    ("Status", SelectorType::Text),
    ("Notes", SelectorType::Text),
    ("Output", SelectorType::Text),
    ("ServiceID", SelectorType::Text),
    ("ServiceName", SelectorType::Text),
    ("ServiceTags", TEXT_LIST),
    ("Type", SelectorType::Text),
]);

pub(super) const HEALTH_ENTRY: SelectorType =
    SelectorType::Record(&[("Node", NODE), ("Service", SERVICE), ("Checks", SelectorType::List(&CHECK))]);

pub(super) const CATALOG_ENTRY: SelectorType = SelectorType::Record(&[
    ("ID", SelectorType::Text),
    ("Node", SelectorType::Text),
    ("Address", SelectorType::Text),
    ("Datacenter", SelectorType::Text),
    ("TaggedAddresses", TEXT_MAP),
    ("NodeMeta", TEXT_MAP),
    ("ServiceID", SelectorType::Text),
    ("ServiceName", SelectorType::Text),
    ("ServiceKind", SelectorType::Text),
    ("ServiceTags", TEXT_LIST),
    ("ServiceAddress", SelectorType::Text),
    ("ServiceTaggedAddresses", ADDRESSES),
    ("ServicePort", SelectorType::Integer),
    ("ServiceMeta", TEXT_MAP),
    ("ServiceWeights", WEIGHTS),
    ("ServiceEnableTagOverride", SelectorType::Boolean),
    ("ServiceConnect", CONNECT),
]);

impl SelectorType {
    /// Returns the condition that applies `operator` to a selector of this type.
    pub(super) fn build_condition(
        self,
        selector: &[String],
        operator: Operator,
        is_negated: bool,
    ) -> Result<FilterCondition, FilterError> {
        let explain = |cause| FilterError::Selector { selector: selector.join("."), cause };
        let mut path = Vec::new();
        let mut selected = self;
        for name in selector {
            selected = selected.descend_into_field(name, &mut path).map_err(explain)?;
        }
        let test = selected.test_for_operator(operator).map_err(explain)?;
        Ok(FilterCondition { path, test, is_negated })
    }

    /// Returns the type of a field or entry, and appends the steps that lead to it.
    fn descend_into_field(self, name: &str, path: &mut Vec<PathStep>) -> Result<Self, SelectorError> {
        match self {
            Self::Record(fields) => {
                let Some((field, inner)) = fields.iter().find(|(field, _)| *field == name) else {
                    return Err(SelectorError::UnknownField {
                        name: name.to_owned(),
                        fields: field_names(fields),
                    });
                };
                path.push(PathStep::Field(field));
                Ok(*inner)
            }
            Self::Map(inner) => {
                path.push(PathStep::Key(name.to_owned()));
                Ok(*inner)
            }
            Self::List(inner) => {
                path.push(PathStep::AnyElement);
                inner.descend_into_field(name, path)
            }
            Self::Text | Self::Integer | Self::Boolean => {
                Err(SelectorError::NoFields { name: name.to_owned() })
            }
        }
    }

    fn test_for_operator(self, operator: Operator) -> Result<ValueTest, SelectorError> {
        let test = match (self, operator) {
            (Self::Text, Operator::Equals(text)) => Some(ValueTest::EqualsText(text)),
            (Self::Text, Operator::Contains(text)) => Some(ValueTest::HasSubstring(text)),
            (Self::Integer, Operator::Equals(text)) => text.parse().ok().map(ValueTest::EqualsInteger),
            (Self::Boolean, Operator::Equals(text)) => parse_boolean(&text).map(ValueTest::EqualsBoolean),
            (Self::List(Self::Text), Operator::Contains(text)) => Some(ValueTest::HasElement(text)),
            (Self::Map(_), Operator::Contains(text)) => Some(ValueTest::HasKey(text)),
            (Self::List(_) | Self::Map(_), Operator::IsEmpty) => Some(ValueTest::IsEmpty),
            _ => None,
        };
        test.ok_or_else(|| self.operator_error())
    }

    fn operator_error(self) -> SelectorError {
        match self {
            Self::Text => SelectorError::TextMismatch,
            Self::Integer => SelectorError::IntegerMismatch,
            Self::Boolean => SelectorError::BooleanMismatch,
            Self::Record(fields) | Self::List(&Self::Record(fields)) => {
                SelectorError::Incomplete { fields: field_names(fields) }
            }
            Self::List(_) | Self::Map(_) => SelectorError::CollectionMismatch,
        }
    }
}

fn field_names(fields: &[(&'static str, SelectorType)]) -> Vec<&'static str> {
    fields.iter().map(|(name, _)| *name).collect()
}

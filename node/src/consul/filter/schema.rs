//! The selectors of each kind of element, and the operators that apply to them.

use super::expression::{Condition, Step, Test};
use crate::consul::params::parse_boolean;

#[derive(Debug, Clone, Copy)]
pub(super) enum Type {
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

const TEXT_LIST: Type = Type::List(&Type::Text);
const TEXT_MAP: Type = Type::Map(&Type::Text);
const ADDRESSES: Type = Type::Map(&Type::Record(&[("Address", Type::Text), ("Port", Type::Integer)]));
const WEIGHTS: Type = Type::Record(&[("Passing", Type::Integer), ("Warning", Type::Integer)]);
const CONNECT: Type = Type::Record(&[("Native", Type::Boolean)]);

pub(super) const NODE: Type = Type::Record(&[
    ("ID", Type::Text),
    ("Node", Type::Text),
    ("Address", Type::Text),
    ("Datacenter", Type::Text),
    ("TaggedAddresses", TEXT_MAP),
    ("Meta", TEXT_MAP),
]);

pub(super) const MEMBER: Type = Type::Record(&[
    ("Name", Type::Text),
    ("Addr", Type::Text),
    ("Port", Type::Integer),
    ("Tags", TEXT_MAP),
    ("Status", Type::Integer),
]);

pub(super) const SERVICE: Type = Type::Record(&[
    ("ID", Type::Text),
    ("Service", Type::Text),
    ("Kind", Type::Text),
    ("Tags", TEXT_LIST),
    ("Address", Type::Text),
    ("TaggedAddresses", ADDRESSES),
    ("Port", Type::Integer),
    ("Meta", TEXT_MAP),
    ("Weights", WEIGHTS),
    ("EnableTagOverride", Type::Boolean),
    ("Connect", CONNECT),
]);

pub(super) const CHECK: Type = Type::Record(&[
    ("Node", Type::Text),
    ("CheckID", Type::Text),
    ("Name", Type::Text),
    ("Status", Type::Text),
    ("Notes", Type::Text),
    ("Output", Type::Text),
    ("ServiceID", Type::Text),
    ("ServiceName", Type::Text),
    ("ServiceTags", TEXT_LIST),
    ("Type", Type::Text),
]);

pub(super) const HEALTH_ENTRY: Type =
    Type::Record(&[("Node", NODE), ("Service", SERVICE), ("Checks", Type::List(&CHECK))]);

pub(super) const CATALOG_ENTRY: Type = Type::Record(&[
    ("ID", Type::Text),
    ("Node", Type::Text),
    ("Address", Type::Text),
    ("Datacenter", Type::Text),
    ("TaggedAddresses", TEXT_MAP),
    ("NodeMeta", TEXT_MAP),
    ("ServiceID", Type::Text),
    ("ServiceName", Type::Text),
    ("ServiceKind", Type::Text),
    ("ServiceTags", TEXT_LIST),
    ("ServiceAddress", Type::Text),
    ("ServiceTaggedAddresses", ADDRESSES),
    ("ServicePort", Type::Integer),
    ("ServiceMeta", TEXT_MAP),
    ("ServiceWeights", WEIGHTS),
    ("ServiceEnableTagOverride", Type::Boolean),
    ("ServiceConnect", CONNECT),
]);

impl Type {
    /// Returns the condition that applies `operator` to a selector of this type.
    pub(super) fn condition(
        self,
        selector: &[String],
        operator: Operator,
        is_negated: bool,
    ) -> Result<Condition, String> {
        let explain = |cause: String| format!("the selector '{}' {cause}", selector.join("."));
        let mut path = Vec::new();
        let mut selected = self;
        for name in selector {
            selected = selected.descend(name, &mut path).map_err(explain)?;
        }
        let test = selected.test(operator).map_err(explain)?;
        Ok(Condition { path, test, is_negated })
    }

    /// Returns the type of a field or entry, and appends the steps that lead to it.
    fn descend(self, name: &str, path: &mut Vec<Step>) -> Result<Self, String> {
        match self {
            Self::Record(fields) => {
                let Some((field, inner)) = fields.iter().find(|(field, _)| *field == name) else {
                    return Err(format!("is unknown; replace '{name}' with one of {}", field_names(fields)));
                };
                path.push(Step::Field(field));
                Ok(*inner)
            }
            Self::Map(inner) => {
                path.push(Step::Key(name.to_owned()));
                Ok(*inner)
            }
            Self::List(inner) => {
                path.push(Step::AnyElement);
                inner.descend(name, path)
            }
            Self::Text | Self::Integer | Self::Boolean => {
                Err(format!("is unknown; the value before '{name}' has no fields"))
            }
        }
    }

    fn test(self, operator: Operator) -> Result<Test, String> {
        let test = match (self, operator) {
            (Self::Text, Operator::Equals(text)) => Some(Test::EqualsText(text)),
            (Self::Text, Operator::Contains(text)) => Some(Test::HasSubstring(text)),
            (Self::Integer, Operator::Equals(text)) => text.parse().ok().map(Test::EqualsInteger),
            (Self::Boolean, Operator::Equals(text)) => parse_boolean(&text).map(Test::EqualsBoolean),
            (Self::List(Self::Text), Operator::Contains(text)) => Some(Test::HasElement(text)),
            (Self::Map(_), Operator::Contains(text)) => Some(Test::HasKey(text)),
            (Self::List(_) | Self::Map(_), Operator::IsEmpty) => Some(Test::IsEmpty),
            _ => None,
        };
        test.ok_or_else(|| self.usage())
    }

    fn usage(self) -> String {
        match self {
            Self::Text => "is a string; use '==', '!=', 'in' or 'contains'".to_owned(),
            Self::Integer => "is a number; use '==' or '!=' with an integer".to_owned(),
            Self::Boolean => "is a boolean; use '==' or '!=' with true or false".to_owned(),
            Self::Record(fields) | Self::List(&Self::Record(fields)) => {
                format!("is incomplete; append one of {}", field_names(fields))
            }
            Self::List(_) | Self::Map(_) => "is a collection; use 'in', 'contains' or 'is empty'".to_owned(),
        }
    }
}

fn field_names(fields: &[(&str, Type)]) -> String {
    let names: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
    names.join(", ")
}

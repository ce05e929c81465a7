//! Detects uses of a missing key that the template engine does not report.
//!
//! A missing key is an undefined value. The engine turns a slice of it into an empty list, and its `~` operator
//! writes `undefined` for one inside a list or a map. Operators cannot be replaced, so the template is rendered
//! again with a [`MissingKey`] object in place of each undefined value, and that object exposes both uses.

use minijinja::value::{Object, ObjectRepr, Rest};
use minijinja::{Environment, Error, State, Value, filters};
use std::fmt;
use std::sync::{Arc, OnceLock};

#[derive(Debug)]
pub(super) struct MissingKey {
    pub(super) key: String,
    /// Receives the first key that is converted to text.
    pub(super) first_printed_key: Arc<OnceLock<String>>,
}

impl Object for MissingKey {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn is_true(self: &Arc<Self>) -> bool {
        false
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.first_printed_key.get_or_init(|| self.key.clone());
        f.write_str("undefined")
    }
}

/// Makes `default` and the tests for undefined values recognise [`MissingKey`].
pub(super) fn override_undefined_tests(environment: &mut Environment<'_>) {
    for name in ["default", "d"] {
        environment.add_filter(name, |state: &State, value: &Value, others: Rest<Value>| {
            filters::default(state, if is_missing(value) { &Value::UNDEFINED } else { value }, others)
        });
    }
    environment.add_test("defined", |value: &Value| !is_missing(value));
    environment.add_test("undefined", is_missing);
}

fn is_missing(value: &Value) -> bool {
    value.is_undefined() || value.downcast_object_ref::<MissingKey>().is_some()
}

/// Returns `true` if `error` comes from slicing a [`MissingKey`] object.
pub(super) fn is_missing_key_slice_error(error: &Error) -> bool {
    error.detail().is_some_and(|detail| detail.contains("cannot be sliced"))
}

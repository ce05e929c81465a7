//! The template language: Jinja, extended with functions that read cluster state. Templates cannot read files
//! or run programs.
//!
//! The engine cannot represent long numbers, and its operators overlook some uses of a missing key. A template that
//! reads either is rendered more than once, so template functions must give the same result in each pass.

use super::missing::{self, MissingKey};
use super::number::{self, LongNumber};
use super::sources::SharedTemplateData;
use super::{filters, hints};
use crate::support::exit::ExitError;
use crate::support::input;
use anyhow::Context;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Rest, Serde, from_args};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, State, UndefinedBehavior, Value};
use rumormill_api::exact::EntryView;
use rumormill_api::{Catalog, InstanceView, MemberView};
use rumormill_core::Address;
use rumormill_core::store::Key;
use rumormill_node::cluster::select;
use rumormill_node::owners::owners;
use rumormill_node::prefix::Prefix;
use serde_json::json;
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock, PoisonError};
use tracing::warn;

/// Maximum number of different warnings for one template function. A template can compute its arguments from
/// stored values, so their number has no other limit.
const WARNINGS_MAX: usize = 64;

/// Maximum number of instructions in one pass over a template from a bundle.
const BUNDLED_FUEL: u64 = 10_000_000;

/// Maximum output of the templates of a bundle.
pub(crate) const BUNDLED_OUTPUT_BYTES_MAX: usize = 8 << 20;

pub(crate) struct Template {
    output_bytes_max: usize,
    environment: Environment<'static>,
    name: String,
    pass: SharedRenderPass,
    rounding_warning: Once,
    text_warning: Once,
    data: SharedTemplateData,
}

/// How one rendering pass represents the values for which the engine has no suitable type. A template that reads no
/// such value needs only the first pass.
#[derive(Default)]
enum ValueRepresentation {
    /// A missing key is undefined, and a long number is rounded to a float.
    #[default]
    Native,
    /// A missing key is a [`MissingKey`] object.
    Missing(Arc<OnceLock<String>>),
    /// A long number is a [`LongNumber`] object that prints like a float. If the output is the same as in the first pass,
    /// then the template does not calculate with it or compare it, which objects do not support.
    Rounded,
    /// A long number is a [`LongNumber`] object that prints every digit.
    Exact,
    /// Text that contains JSON is parsed. If the output differs from the first pass, the template lacks `fromjson`.
    /// Text that is a literal in this source is not parsed, because the template may compare the two.
    Parsed(String),
}

#[derive(Default)]
struct RenderPass {
    representation: ValueRepresentation,
    has_missing_key: bool,
    has_long_number: bool,
    has_json_text: bool,
}

#[derive(Clone, Default)]
struct SharedRenderPass(Arc<Mutex<RenderPass>>);

/// The warnings that a template function has logged. They are not repeated when the template is rendered again.
#[derive(Default)]
struct Warnings(Mutex<BTreeSet<String>>);

impl Template {
    pub(super) fn read(path: &Path, data: &SharedTemplateData) -> anyhow::Result<Self> {
        let name = path.display().to_string();
        let source = input::read_verbatim(path).map_err(|why| ExitError::usage(format!("{name}: {why}")))?;
        Self::compile(name, source, None, data)
    }

    /// Compiles a template from a bundle. It has limits, and can read only the named environment variables.
    pub(crate) fn from_bundle(
        name: &str,
        source: &[u8],
        variables: &[String],
        data: &SharedTemplateData,
    ) -> anyhow::Result<Self> {
        let source = str::from_utf8(source).with_context(|| format!("the template {name} is not UTF-8"))?;
        let mut template = Self::compile(name.to_owned(), source.to_owned(), Some(variables.to_vec()), data)?;
        template.environment.set_fuel(Some(BUNDLED_FUEL));
        template.output_bytes_max = BUNDLED_OUTPUT_BYTES_MAX;
        Ok(template)
    }

    fn compile(
        name: String,
        source: String,
        variables: Option<Vec<String>>,
        data: &SharedTemplateData,
    ) -> anyhow::Result<Self> {
        let mut environment = Environment::new();
        environment.set_syntax(SyntaxConfig::builder().keep_trailing_newline(true).build()?);
        // Printing a missing key must fail, instead of leaving a gap in a configuration file.
        environment.set_undefined_behavior(UndefinedBehavior::SemiStrict);
        environment.set_auto_escape_callback(|_| AutoEscape::None);
        environment.set_debug(true);
        filters::add_to_environment(&mut environment);
        missing::override_undefined_tests(&mut environment);
        let pass = SharedRenderPass::default();
        add_functions(&mut environment, data, &pass, &source);
        add_env_function(&mut environment, variables, pass.clone());
        let is_go_template = hints::is_go_template(&source);
        match environment.add_template_owned(name.clone(), source).map_err(template_error) {
            Err(error) if is_go_template => {
                return Err(ExitError::usage(format!("{error}; {}", hints::GO_TEMPLATE)));
            }
            result => result?,
        }
        Ok(Self {
            output_bytes_max: usize::MAX,
            environment,
            name,
            pass,
            rounding_warning: Once::new(),
            text_warning: Once::new(),
            data: data.clone(),
        })
    }

    pub(crate) fn render(&self) -> anyhow::Result<String> {
        let text = self.render_as(ValueRepresentation::Native).map_err(template_error)?;
        let RenderPass { has_missing_key, has_long_number, has_json_text, .. } = *self.pass.lock();
        if has_json_text && !self.text_warning.is_completed() {
            self.warn_if_text_is_used_as_data(&text);
        }
        if has_missing_key {
            self.check_missing_keys(&text)?;
        }
        if !has_long_number {
            return Ok(text);
        }
        if self.render_as(ValueRepresentation::Rounded).is_ok_and(|rounded| rounded == text) {
            return self.render_as(ValueRepresentation::Exact).map_err(template_error);
        }
        self.rounding_warning.call_once(|| {
            warn!(
                target: "rumormill::render",
                template = self.name,
                "the template calculates with a number that has more digits than a 64-bit float keeps, so all such \
                 numbers are rounded; add `| float` where it calculates or compares"
            );
        });
        Ok(text)
    }

    fn warn_if_text_is_used_as_data(&self, text: &str) {
        let Ok(template) = self.environment.get_template(&self.name) else { return };
        let source = template.source().to_owned();
        let parsed = self.data.without_recording(|| self.render_as(ValueRepresentation::Parsed(source)));
        if parsed.is_ok_and(|parsed| hints::differ_in_content(text, &parsed)) {
            self.text_warning.call_once(
                || warn!(target: "rumormill::render", template = self.name, "{}", hints::TEXT_AS_DATA),
            );
        }
    }

    fn render_as(&self, mode: ValueRepresentation) -> Result<String, Error> {
        *self.pass.lock() = RenderPass { representation: mode, ..RenderPass::default() };
        let mut output = LimitedOutput { bytes: Vec::new(), bytes_max: self.output_bytes_max };
        self.environment.get_template(&self.name)?.render_captured_to((), &mut output).map_err(|error| {
            match error.kind() {
                ErrorKind::WriteFailure => {
                    Error::new(error.kind(), format!("{} exceeds {} bytes", self.name, self.output_bytes_max))
                }
                _ => error,
            }
        })?;
        Ok(String::from_utf8(output.bytes).expect("the engine writes strings"))
    }

    /// Fails if a missing key has contributed to `text`, the output of the first pass.
    fn check_missing_keys(&self, text: &str) -> anyhow::Result<()> {
        let printed = Arc::new(OnceLock::new());
        match (self.render_as(ValueRepresentation::Missing(printed.clone())), printed.get()) {
            (Err(error), _) if missing::is_missing_key_slice_error(&error) => {
                let line = error.line().unwrap_or_default();
                Err(error_with_source_line(
                    &format!("undefined value: cannot slice a missing key (in {}:{line})", self.name),
                    &error,
                ))
            }
            (Ok(again), Some(key)) if again == text => Err(ExitError::usage(format!(
                "undefined value: the missing key '{key}' would become text (in {})",
                self.name
            ))),
            // The passes also differ in harmless ways. For example, an object does not select a macro's default.
            _ => Ok(()),
        }
    }
}

/// Fails if a template from a bundle does not compile.
pub(crate) fn check_syntax(name: &str, source: &[u8]) -> anyhow::Result<()> {
    Template::from_bundle(name, source, &[], &SharedTemplateData::default()).map(drop)
}

struct LimitedOutput {
    bytes: Vec<u8>,
    bytes_max: usize,
}

impl io::Write for LimitedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() > self.bytes_max - self.bytes.len() {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SharedRenderPass {
    fn lock(&self) -> MutexGuard<'_, RenderPass> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Warnings {
    fn log_once(&self, message: &str) {
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.len() < WARNINGS_MAX && logged.insert(message.to_owned()) {
            warn!(target: "rumormill::render", "{message}");
        }
    }
}

impl RenderPass {
    fn entry_to_value(&mut self, entry: &EntryView) -> Value {
        let value = self.json_to_value(&entry.value.0);
        let Some(json) = value.as_str().and_then(hints::json_in_text) else { return value };
        self.has_json_text = true;
        match &self.representation {
            ValueRepresentation::Parsed(source) if !hints::has_literal(source, json.get()) => {
                self.json_to_value(json)
            }
            _ => value,
        }
    }

    fn json_to_value(&mut self, json: &RawValue) -> Value {
        number::json_to_template_value(json, &mut |long| {
            self.has_long_number = true;
            match self.representation {
                ValueRepresentation::Native
                | ValueRepresentation::Missing(_)
                | ValueRepresentation::Parsed(_) => long.nearest_float.into(),
                ValueRepresentation::Rounded => Value::from_object(LongNumber { exact_text: None, ..long }),
                ValueRepresentation::Exact => Value::from_object(long),
            }
        })
    }

    fn missing_key_value(&mut self, key: &str) -> Value {
        self.has_missing_key = true;
        match &self.representation {
            ValueRepresentation::Missing(printed) => {
                Value::from_object(MissingKey { key: key.to_owned(), first_printed_key: printed.clone() })
            }
            _ => Value::UNDEFINED,
        }
    }
}

fn add_functions(
    environment: &mut Environment<'_>,
    shared: &SharedTemplateData,
    shared_pass: &SharedRenderPass,
    source: &str,
) {
    let data = shared.clone();
    let pass = shared_pass.clone();
    let warnings = Warnings::default();
    environment.add_function("key", move |key: &str| {
        if let Err(error) = Key::new(key) {
            warnings.log_once(&format!("the key '{}' cannot exist: {error}", key.escape_debug()));
        }
        match data.lock().entry(key) {
            Some(entry) => pass.lock().entry_to_value(entry),
            None => pass.lock().missing_key_value(key),
        }
    });
    let data = shared.clone();
    let pass = shared_pass.clone();
    let warnings = Warnings::default();
    let filters_entries = source.contains("items if ");
    environment.add_function("keys", move |prefix: &str| {
        if let Err(error) = Prefix::new(prefix) {
            warnings.log_once(&error.to_string());
        }
        let mut data = data.lock();
        let mut pass = pass.lock();
        let entries = data.entries(prefix).into_iter();
        let has_empty_name = entries.as_slice().first().is_some_and(|entry| entry.key == prefix);
        if has_empty_name && !filters_entries {
            warnings.log_once(&format!("keys({prefix:?}) {}", hints::EMPTY_NAME));
        }
        Value::from_pairs(entries.map(|entry| (&entry.key[prefix.len()..], pass.entry_to_value(entry))))
    });
    let data = shared.clone();
    let warnings = Warnings::default();
    environment.add_function("service", move |name: &str| {
        read_catalog(&data, |catalog| {
            let instances = select(name, catalog);
            if instances.is_empty() && name.contains(['.', '@', '|']) {
                warnings.log_once(&format!("no service is named {name:?}; {}", hints::SERVICE_QUERY));
            }
            instances.iter().map(instance_to_json).collect()
        })
    });
    let pass = shared_pass.clone();
    environment.add_filter("fromjson", move |value: Value| {
        // A value that was stored as JSON is parsed already, and a missing key stays missing.
        let Some(text) = value.as_str() else { return Ok(value) };
        match serde_json::from_str(text) {
            Ok(json) => Ok(pass.lock().json_to_value(json)),
            Err(error) => Err(Error::new(
                ErrorKind::InvalidOperation,
                format!("fromjson: the text is not JSON ({error})"),
            )),
        }
    });
    let data = shared.clone();
    environment.add_function("services", move || {
        read_catalog(&data, |catalog| catalog.instances.iter().map(instance_to_json).collect())
    });
    let data = shared.clone();
    environment.add_function("members", move || {
        read_catalog(&data, |catalog| catalog.members.iter().map(member_to_json).collect())
    });
    let data = shared.clone();
    environment.add_function("node", move || {
        read_catalog(&data, |catalog| {
            catalog.members.iter().find(|member| member.is_self).map(member_to_json).into()
        })
    });
    environment.add_function("range", |state: &mut State, arguments: Rest<Value>| {
        arguments.iter().try_for_each(|argument| filters::require_defined(state, argument))?;
        Value::from_function(minijinja::functions::range).call(state, &arguments)
    });
    let data = shared.clone();
    environment.add_function("owners", move |state: &State, arguments: Rest<Value>| {
        arguments.iter().try_for_each(|argument| filters::require_defined(state, argument))?;
        let (key, count): (&str, Option<usize>) = from_args(&arguments)?;
        Ok::<_, Error>(read_catalog(&data, |catalog| {
            json!(owners(key, count.unwrap_or(1), &catalog.members))
        }))
    });
}

/// Adds `env()`. With a list of `variables`, reading any other is an error, so that a default cannot hide the omission.
fn add_env_function(
    environment: &mut Environment<'_>,
    variables: Option<Vec<String>>,
    pass: SharedRenderPass,
) {
    environment.add_function("env", move |name: &str| {
        if variables.as_ref().is_some_and(|variables| variables.iter().all(|allowed| allowed != name)) {
            return Err(Error::new(ErrorKind::InvalidOperation, format!("`sync` needs --env {name}")));
        }
        match std::env::var(name) {
            Ok(value) => Ok(value.into()),
            Err(_) => Ok(pass.lock().missing_key_value(&format!("${name}"))),
        }
    });
}

fn read_catalog(data: &SharedTemplateData, read: impl FnOnce(&Catalog) -> serde_json::Value) -> Value {
    data.lock().cluster().map_or(Value::UNDEFINED, |cluster| Serde(read(cluster)).into())
}

/// Returns the instance fields that templates can read. Each is always present, so that none is undefined.
fn instance_to_json(instance: &InstanceView) -> serde_json::Value {
    json!({
        "node": instance.node,
        "id": instance.id,
        "name": instance.name,
        "health": instance.health,
        "reason": instance.reason,
        "address": instance.address,
        "port": instance.port,
        "tags": instance.tags,
        "ttl_ms": instance.ttl_ms,
        "labels": instance.labels.as_deref().unwrap_or_default(),
    })
}

/// Returns the member fields that templates can read. These are limited to fields whose changes trigger a
/// watch event.
fn member_to_json(member: &MemberView) -> serde_json::Value {
    let address = member.address.as_deref().and_then(|url| Address::new(url).ok());
    json!({ "id": member.id, "status": member.status, "host": address.as_ref().map(Address::host), "tags": member.tags })
}

fn template_error(error: Error) -> anyhow::Error {
    error_with_source_line(&error, &error)
}

/// Returns a usage error with `message` that quotes the source line of `error`. Variable values are omitted because
/// they may be secret.
fn error_with_source_line(message: &impl std::fmt::Display, error: &Error) -> anyhow::Error {
    let place = error.template_source().zip(error.line());
    match place.and_then(|(source, line)| source.lines().nth(line.saturating_sub(1))) {
        Some(line) => ExitError::usage(format!("{message}: {}", line.trim())),
        None => ExitError::usage(message),
    }
}

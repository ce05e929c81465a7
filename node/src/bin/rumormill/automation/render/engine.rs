//! The template language: Jinja, extended with functions that read cluster state. Templates cannot read files
//! or run programs.
//!
//! The engine cannot represent long numbers, and its operators overlook some uses of a missing key. A template that
//! reads either is rendered more than once, so template functions must give the same result in each pass.

use super::missing::{self, MissingKey};
use super::number::{self, LongNumber};
use super::queries::{Query, Read, Reader, Response};
use super::{filters, hints, lint, methods};
use crate::support::output::replace_control_characters;
use anyhow::anyhow;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Rest, Serde, from_args};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, State, UndefinedBehavior, Value};
use rumormill_api::prefix::{Prefix, wildcard_hint};
use rumormill_core::store::Key;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// The result of `checksum()`, which `sync` replaces in the output. It is a random number.
pub(crate) const CHECKSUM_PLACEHOLDER: &str = "c7e41b9a5d20f836ae13d4c09b7f625e";

/// Maximum number of instructions in one pass over a template from a bundle.
const BUNDLED_FUEL: u64 = 10_000_000;

/// Maximum output of the templates of a bundle.
pub(crate) const BUNDLED_OUTPUT_BYTES_MAX: usize = 8 << 20;

/// A template, and the work to do with it.
#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) name: String,
    pub(super) source: String,
    /// Present for a template from a bundle, which has lower limits.
    pub(super) bundle: Option<BundleContext>,
    pub(super) task: Task,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct BundleContext {
    pub(super) revision: String,
    /// The environment variables that the template may read.
    pub(super) variables: Vec<String>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum Task {
    /// Finds syntax errors.
    Compile,
    /// Finds the errors that do not depend on a machine or its data.
    Check,
    Render {
        /// Whether to spend a pass on the warning [`hints::TEXT_AS_DATA`].
        checks_text: bool,
    },
}

#[derive(Serialize, Deserialize)]
pub(super) struct Outcome {
    /// The output, or the message of an error in the template.
    pub(super) output: Result<String, String>,
    pub(super) warnings: Vec<String>,
}

struct Engine<'a> {
    job: &'a Job,
    environment: Environment<'a>,
    pass: SharedRenderPass,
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
    /// Whether the template has read anything that can differ between machines or deployments.
    has_read_input: bool,
}

#[derive(Clone, Default)]
struct SharedRenderPass(Arc<Mutex<RenderPass>>);

impl Job {
    pub(super) fn run(&self, reader: &Reader) -> Outcome {
        let mut warnings = Vec::new();
        let output = Engine::compile(self, reader).and_then(|engine| match self.task {
            Task::Compile => Ok(String::new()),
            Task::Check => engine.check(&mut warnings).map(|()| String::new()),
            Task::Render { checks_text } => engine.render(checks_text, &mut warnings),
        });
        // An error can quote the source, or a name that the template has computed.
        let output = output.map_err(|error| replace_control_characters(&error.to_string()));
        Outcome { output, warnings }
    }
}

impl<'a> Engine<'a> {
    fn compile(job: &'a Job, reader: &Reader) -> anyhow::Result<Self> {
        let mut environment = Environment::new();
        environment.set_syntax(SyntaxConfig::builder().keep_trailing_newline(true).build()?);
        // Printing a missing key must fail, instead of leaving a gap in a configuration file.
        environment.set_undefined_behavior(UndefinedBehavior::SemiStrict);
        environment.set_auto_escape_callback(|_| AutoEscape::None);
        environment.set_debug(true);
        environment.set_unknown_method_callback(methods::call);
        filters::add_to_environment(&mut environment);
        missing::override_undefined_tests(&mut environment);
        let pass = SharedRenderPass::default();
        add_functions(&mut environment, reader, &pass);
        let variables = job.bundle.as_ref().map(|bundle| bundle.variables.clone());
        add_env_function(&mut environment, variables, pass.clone());
        match environment.add_template(&job.name, &job.source).map_err(template_error) {
            Err(error) if hints::is_go_template(&job.source) => {
                return Err(anyhow!("{error}; {}", hints::GO_TEMPLATE));
            }
            result => result?,
        }
        if let Some(bundle) = &job.bundle {
            environment.set_fuel(Some(BUNDLED_FUEL));
            // Other templates may rely on the name being undefined, as in `revision | default("none")`.
            for (name, value) in [("revision", bundle.revision.as_str()), ("checksum", CHECKSUM_PLACEHOLDER)]
            {
                if lint::calls_function(&environment.get_template(&job.name)?, name) {
                    add_constant_function(&mut environment, name, value.to_owned(), pass.clone());
                }
            }
        }
        Ok(Self { job, environment, pass })
    }

    fn check(&self, warnings: &mut Vec<String>) -> anyhow::Result<()> {
        let template = self.environment.get_template(&self.job.name)?;
        let findings = lint::find_unknown_names(&template, &self.environment);
        if let Some(fatal) = findings.iter().find(|finding| finding.is_fatal) {
            return Err(anyhow!("{fatal}"));
        }
        // Up to its first input, a template runs in the same way everywhere.
        if let Err(error) = self.render_as(ValueRepresentation::Native)
            && !self.pass.lock().has_read_input
        {
            return Err(template_error(error));
        }
        warnings.extend(findings.iter().map(ToString::to_string));
        Ok(())
    }

    fn render(&self, checks_text: bool, warnings: &mut Vec<String>) -> anyhow::Result<String> {
        let text = self.render_as(ValueRepresentation::Native).map_err(template_error)?;
        let RenderPass { has_missing_key, has_long_number, has_json_text, .. } = *self.pass.lock();
        if has_json_text && checks_text && self.uses_text_as_data(&text) {
            warnings.push(hints::TEXT_AS_DATA.to_owned());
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
        Err(anyhow!("{} (in {})", hints::ROUNDED_NUMBERS, self.job.name))
    }

    fn uses_text_as_data(&self, text: &str) -> bool {
        let parsed = self.render_as(ValueRepresentation::Parsed(self.job.source.clone()));
        parsed.is_ok_and(|parsed| hints::differ_in_content(text, &parsed))
    }

    fn render_as(&self, mode: ValueRepresentation) -> Result<String, Error> {
        *self.pass.lock() = RenderPass { representation: mode, ..RenderPass::default() };
        let bytes_max = if self.job.bundle.is_some() { BUNDLED_OUTPUT_BYTES_MAX } else { usize::MAX };
        let mut output = LimitedOutput { bytes: Vec::new(), bytes_max };
        self.environment.get_template(&self.job.name)?.render_captured_to((), &mut output).map_err(
            |error| match error.kind() {
                ErrorKind::WriteFailure => {
                    Error::new(error.kind(), format!("{} exceeds {bytes_max} bytes", self.job.name))
                }
                _ => error,
            },
        )?;
        Ok(String::from_utf8(output.bytes).expect("the engine writes strings"))
    }

    /// Fails if a missing key has contributed to `text`, the output of the first pass.
    fn check_missing_keys(&self, text: &str) -> anyhow::Result<()> {
        let printed = Arc::new(OnceLock::new());
        match (self.render_as(ValueRepresentation::Missing(printed.clone())), printed.get()) {
            (Err(error), _) if missing::is_missing_key_slice_error(&error) => {
                let line = error.line().unwrap_or_default();
                Err(error_with_source_line(
                    &format!("undefined value: cannot slice a missing key (in {}:{line})", self.job.name),
                    &error,
                ))
            }
            (Ok(again), Some(key)) if again == text => Err(anyhow!(
                "undefined value: the missing key '{key}' would become text (in {})",
                self.job.name
            )),
            // The passes also differ in harmless ways. For example, an object does not select a macro's default.
            _ => Ok(()),
        }
    }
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

    fn read(&self, query: Query, reader: &Reader) -> Arc<Response> {
        let mut pass = self.lock();
        pass.has_read_input = true;
        // The pass with parsed text can take branches that the template never takes.
        let is_recorded = !matches!(pass.representation, ValueRepresentation::Parsed(_));
        reader(Read { query, is_recorded })
    }
}

impl RenderPass {
    fn entry_to_value(&mut self, json: &RawValue) -> Value {
        let value = self.json_to_value(json);
        self.parse_text_if_requested(value)
    }

    fn parse_text_if_requested(&mut self, value: Value) -> Value {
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

fn add_functions(environment: &mut Environment<'_>, shared_reader: &Reader, shared_pass: &SharedRenderPass) {
    let reader = shared_reader.clone();
    let pass = shared_pass.clone();
    environment.add_function("key", move |key: &str| {
        if let Err(error) = Key::new(key) {
            let message = format!("the key '{}' cannot exist: {error}", key.escape_debug());
            return Err(Error::new(ErrorKind::InvalidOperation, message));
        }
        match pass.read(Query::Key(key.to_owned()), &reader).entries().first() {
            Some(entry) => Ok(pass.lock().entry_to_value(&entry.value)),
            None => Ok(pass.lock().missing_key_value(key)),
        }
    });
    let reader = shared_reader.clone();
    let pass = shared_pass.clone();
    environment.add_function("keys", move |prefix: &str| {
        Prefix::new(prefix).map_err(|error| Error::new(ErrorKind::InvalidOperation, error.to_string()))?;
        let response = pass.read(Query::Keys(prefix.to_owned()), &reader);
        if let Some(hint) = wildcard_hint(prefix).filter(|_| response.entries().is_empty()) {
            return Err(Error::new(ErrorKind::InvalidOperation, hint));
        }
        let mut pass = pass.lock();
        let entries = response.entries().iter();
        let pairs = entries.map(|entry| (&entry.key[prefix.len()..], pass.entry_to_value(&entry.value)));
        Ok(Value::from_pairs(pairs))
    });
    let reader = shared_reader.clone();
    let pass = shared_pass.clone();
    let read_cluster = move |query| match &*pass.read(query, &reader) {
        Response::Cluster(json) => Value::from(Serde(json)),
        Response::Entries(_) | Response::NotLoaded => Value::UNDEFINED,
    };
    let read = read_cluster.clone();
    environment.add_function("service", move |name: &str| read(Query::Service(name.to_owned())));
    for (name, query) in [("services", Query::Services), ("members", Query::Members), ("node", Query::Node)] {
        let read = read_cluster.clone();
        environment.add_function(name, move || read(query.clone()));
    }
    environment.add_filter("bool", |state: &State, value: &Value| {
        let Some(text) = value.as_str() else { return minijinja::filters::bool(state, value) };
        filters::parse_boolean(text)
            .ok_or_else(|| Error::new(ErrorKind::InvalidOperation, hints::UNCLEAR_BOOLEAN))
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
    environment.add_function("range", |state: &mut State, arguments: Rest<Value>| {
        arguments.iter().try_for_each(|argument| filters::require_defined(state, argument))?;
        Value::from_function(minijinja::functions::range).call(state, &arguments)
    });
    environment.add_function("owners", move |state: &State, arguments: Rest<Value>| {
        arguments.iter().try_for_each(|argument| filters::require_defined(state, argument))?;
        let (key, count): (&str, Option<usize>) = from_args(&arguments)?;
        Ok::<_, Error>(read_cluster(Query::Owners { key: key.to_owned(), count: count.unwrap_or(1) }))
    });
}

fn add_constant_function(
    environment: &mut Environment<'_>,
    name: &'static str,
    value: String,
    pass: SharedRenderPass,
) {
    environment.add_function(name, move || {
        pass.lock().has_read_input = true;
        value.clone()
    });
}

/// Adds `env()`. With a list of `variables`, reading any other is an error, so that a default cannot hide the omission.
fn add_env_function(
    environment: &mut Environment<'_>,
    variables: Option<Vec<String>>,
    pass: SharedRenderPass,
) {
    environment.add_function("env", move |name: &str| {
        pass.lock().has_read_input = true;
        if variables.as_ref().is_some_and(|variables| variables.iter().all(|allowed| allowed != name)) {
            return Err(Error::new(ErrorKind::InvalidOperation, format!("`sync` needs --env {name}")));
        }
        match std::env::var(name) {
            Ok(value) => Ok(pass.lock().parse_text_if_requested(value.into())),
            Err(_) => Ok(pass.lock().missing_key_value(&format!("${name}"))),
        }
    });
}

fn template_error(error: Error) -> anyhow::Error {
    error_with_source_line(&error, &error)
}

/// Returns an error with `message` that quotes the source line of `error`. Variable values are omitted because
/// they may be secret.
fn error_with_source_line(message: &impl std::fmt::Display, error: &Error) -> anyhow::Error {
    let place = error.template_source().zip(error.line());
    match place.and_then(|(source, line)| source.lines().nth(line.saturating_sub(1))) {
        Some(line) => anyhow!("{message}: {}", line.trim()),
        None => anyhow!("{message}"),
    }
}

//! A template, and the data that it reads. `engine` implements the language, and `process` limits its memory.

pub(crate) use super::engine::{BUNDLED_OUTPUT_BYTES_MAX, CHECKSUM_PLACEHOLDER};
use super::engine::{BundleContext, Job, Outcome, Task};
use super::hints;
use super::process::TemplateProcess;
use super::queries::{Query, Read, Reader, Response};
use super::sources::SharedTemplateData;
use crate::support::exit::ExitError;
use crate::support::input;
use anyhow::{Context, ensure};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tracing::warn;

/// Maximum number of different warnings of one kind. A template can compute the arguments of its functions from
/// stored values, so their number has no other limit.
const WARNINGS_MAX: usize = 64;

/// Maximum number of warnings that [`check_syntax`] prints for one template.
const PRINTED_WARNINGS_MAX: usize = 10;

pub(crate) struct Template {
    name: String,
    source: String,
    bundle: Option<BundleContext>,
    data: SharedTemplateData,
    reader: Reader,
    warnings: Warnings,
}

/// The warnings that have been logged. They are not repeated when the template is rendered again.
#[derive(Default)]
struct Warnings(Mutex<BTreeSet<String>>);

impl Template {
    /// Reads a template file, and fails if it does not compile.
    pub(super) fn read(path: &Path, data: &SharedTemplateData) -> anyhow::Result<Self> {
        let name = path.display().to_string();
        let source = input::read_verbatim(path).map_err(|why| ExitError::usage(format!("{name}: {why}")))?;
        let template = Self::new(name, source, None, data);
        template.compile_in(&mut TemplateProcess::default())?;
        Ok(template)
    }

    /// Creates a template from a bundle. It has lower limits, and can read only the named environment variables.
    pub(crate) fn from_bundle(
        name: &str,
        source: &[u8],
        revision: &str,
        variables: &[String],
        data: &SharedTemplateData,
    ) -> anyhow::Result<Self> {
        let source = str::from_utf8(source)
            .with_context(|| format!("the template {name} is not UTF-8; save it as UTF-8"))?;
        let bundle = BundleContext { revision: revision.to_owned(), variables: variables.to_vec() };
        Ok(Self::new(name.to_owned(), source.to_owned(), Some(bundle), data))
    }

    fn new(name: String, source: String, bundle: Option<BundleContext>, data: &SharedTemplateData) -> Self {
        let reader = reader(&source, data.clone());
        Self { name, source, bundle, data: data.clone(), reader, warnings: Warnings::default() }
    }

    /// Fails if the template has a syntax error.
    pub(crate) fn compile_in(&self, process: &mut TemplateProcess) -> anyhow::Result<()> {
        self.run(Task::Compile, process)?.output.map(drop).map_err(ExitError::usage)
    }

    pub(super) fn render(&self) -> anyhow::Result<String> {
        self.render_in(&mut TemplateProcess::default())
    }

    pub(crate) fn render_in(&self, process: &mut TemplateProcess) -> anyhow::Result<String> {
        let checks_text = !self.warnings.lock().contains(hints::TEXT_AS_DATA);
        let outcome = self.run(Task::Render { checks_text }, process)?;
        // A warning about a pass with unloaded data could stem from a guessed value.
        let is_complete = !self.data.lock().has_read_unloaded_data();
        for message in outcome.warnings {
            if is_complete && self.warnings.insert(&message) {
                warn!(template = self.name, "{message}");
            }
        }
        outcome.output.map_err(ExitError::usage)
    }

    fn run(&self, task: Task, process: &mut TemplateProcess) -> anyhow::Result<Outcome> {
        let job =
            Job { name: self.name.clone(), source: self.source.clone(), bundle: self.bundle.clone(), task };
        process.run(&job, &self.reader).map_err(ExitError::usage)
    }
}

/// Fails if a template from a bundle would fail on every machine. Prints a warning for each other likely mistake.
pub(crate) fn check_syntax(name: &str, source: &[u8]) -> anyhow::Result<()> {
    // UTF-16 without a byte order mark is valid UTF-8, but its tags would not be rendered.
    ensure!(!source.contains(&0), "the template {name} contains NUL, as UTF-16 does; save it as UTF-8");
    let template = Template::from_bundle(name, source, "", &[], &SharedTemplateData::default())?;
    let mut process = TemplateProcess::default();
    template.compile_in(&mut process)?;
    let outcome = match template.run(Task::Check, &mut process) {
        Ok(outcome) => outcome,
        // The limits of this process can be lower than those of a machine.
        Err(error) => Outcome { output: Ok(String::new()), warnings: vec![error.to_string()] },
    };
    outcome.output.map_err(ExitError::usage)?;
    for message in outcome.warnings.iter().take(PRINTED_WARNINGS_MAX) {
        eprintln!("warning: {message}");
    }
    if outcome.warnings.len() > PRINTED_WARNINGS_MAX {
        eprintln!("warning: {name} has {} unknown names in total", outcome.warnings.len());
    }
    Ok(())
}

/// Returns a reader of `data` that logs the likely mistakes in the queries of the template `source`.
fn reader(source: &str, data: SharedTemplateData) -> Reader {
    let filters_entries = source.contains("items if ") || source.contains("items() if ");
    let allows_partial_data = hints::allows_partial_data(source);
    let warnings = Warnings::default();
    Arc::new(move |Read { query, is_recorded }| {
        let run = || query.run(&mut data.lock());
        if !is_recorded {
            return Arc::new(data.without_recording(run));
        }
        let response = run();
        if !allows_partial_data {
            query.require_complete_response(&mut data.lock());
        }
        if let Some(message) = find_mistake(&query, &response, filters_entries)
            && warnings.insert(&message)
        {
            warn!("{message}");
        }
        Arc::new(query.guess(&mut data.lock()).unwrap_or(response))
    })
}

fn find_mistake(query: &Query, response: &Response, filters_entries: bool) -> Option<String> {
    match (query, response) {
        (Query::Keys(prefix), _) => {
            let has_empty_name = response.entries().first().is_some_and(|entry| entry.key == *prefix);
            (has_empty_name && !filters_entries).then(|| format!("keys({prefix:?}) {}", hints::EMPTY_NAME))
        }
        (Query::Service(name), Response::Cluster(instances)) => {
            let is_query = instances.get(0).is_none() && name.contains(['.', '@', '|']);
            is_query.then(|| format!("no service is named {name:?}; {}", hints::SERVICE_QUERY))
        }
        _ => None,
    }
}

impl Warnings {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns `true` if `message` should be logged.
    fn insert(&self, message: &str) -> bool {
        let mut logged = self.lock();
        logged.len() < WARNINGS_MAX && logged.insert(message.to_owned())
    }
}

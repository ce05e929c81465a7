//! Renders the templates of one bundle, all from the same data.

use super::releases::RenderedBundle;
use crate::args::SyncArgs;
use crate::automation::render::pins::Pins;
use crate::automation::render::process::TemplateProcess;
use crate::automation::render::sources::{Rendered, TemplateSources};
use crate::automation::render::template::{BUNDLED_OUTPUT_BYTES_MAX, CHECKSUM_PLACEHOLDER, Template};
use anyhow::{Context, anyhow, bail, ensure};
use futures_util::FutureExt;
use rumormill_agent::fleet::Bundle;
use rumormill_node::archive::Contents;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};
use tokio::sync::{Mutex, oneshot};
use tokio::time::timeout;

/// Time limit of one render. Fuel and CPU time limit the templates themselves, so this one allows for an overloaded machine.
const RENDER_TIME_MAX: Duration = Duration::from_secs(60);

/// Time limit of one wait for the data that the templates read.
const LOAD_TIME_MAX: Duration = Duration::from_secs(10);

/// The usual stack of a main thread, so that a template can recurse as deeply as in `render`.
const STACK_BYTES: usize = 8 << 20;

pub(super) struct BundleRenderer {
    /// Locked by the thread of a render, even after that has been abandoned.
    compiled: Arc<Mutex<CompiledBundle>>,
    sources: TemplateSources,
    /// Whether the node has refused a watch, so that the data is no longer updated.
    pub(super) has_failed_watch: bool,
    tries_keys: bool,
}

/// The files that the templates would give now.
pub(super) struct Preview {
    /// `None` if a template fails.
    pub(super) contents: Option<Contents>,
    pub(super) pins: Pins,
}

struct Output {
    contents: Contents,
    checksum: String,
}

struct CompiledBundle {
    contents: Contents,
    templates: BTreeMap<String, Template>,
}

impl BundleRenderer {
    pub(super) fn new(bundle: &Bundle, contents: Contents, args: &SyncArgs) -> anyhow::Result<Self> {
        let sources = TemplateSources::new(&args.target);
        let mut templates = BTreeMap::new();
        let mut process = TemplateProcess::default();
        for (path, source) in contents.templates() {
            let template = Template::from_bundle(
                path,
                source,
                &bundle.fields.revision,
                &args.variables,
                sources.data(),
            )?;
            template.compile_in(&mut process)?;
            templates.insert(path.to_owned(), template);
        }
        Ok(Self {
            compiled: Arc::new(Mutex::new(CompiledBundle { contents, templates })),
            sources,
            has_failed_watch: false,
            tries_keys: bundle.options.try_keys,
        })
    }

    /// Returns the files to install, once their data has been loaded. `pins` replaces the latest register values.
    pub(super) async fn render(&mut self, pins: Pins) -> anyhow::Result<RenderedBundle> {
        self.sources.set_pins(pins);
        let rendered = self.load_and_render().await?;
        self.sources.stop_unused_watches(&rendered);
        let pins = self.pin(&rendered);
        let Output { contents, checksum } = rendered.output?;
        let source = self.compiled.lock().await.contents.clone();
        Ok(RenderedBundle { source, contents, checksum, pins })
    }

    /// Like [`render`](Self::render), but returns `None` instead of waiting for data.
    pub(super) async fn preview(&mut self, pins: Pins) -> Option<Preview> {
        if self.has_failed_watch {
            return Some(Preview { contents: None, pins });
        }
        self.sources.set_pins(pins);
        let rendered = self.render_if_loaded().await?;
        Some(Preview {
            pins: self.pin(&rendered),
            contents: rendered.output.ok().map(|output| output.contents),
        })
    }

    async fn load_and_render(&mut self) -> anyhow::Result<Rendered<Output>> {
        // Data that changes constantly keeps each wait short, so the attempts as a whole have a limit too.
        let deadline = Instant::now() + RENDER_TIME_MAX;
        while Instant::now() < deadline {
            if let Some(rendered) = self.render_if_loaded().await {
                return Ok(rendered);
            }
            let Ok(changed) = timeout(LOAD_TIME_MAX, self.sources.changed()).await else { break };
            self.has_failed_watch |= changed.is_err();
            changed?;
        }
        bail!("the node did not send the data that the templates read")
    }

    async fn render_if_loaded(&mut self) -> Option<Rendered<Output>> {
        let output = match timeout(RENDER_TIME_MAX, self.render_on_thread()).await {
            Ok(output) => output,
            Err(_) => Err(anyhow!("the templates did not finish within {RENDER_TIME_MAX:?}")),
        };
        self.sources.finish_render(output)
    }

    /// Renders on another thread, so that the poller continues. The engine cannot be interrupted: if this future is dropped,
    /// the thread runs until it reaches a limit.
    async fn render_on_thread(&self) -> anyhow::Result<Output> {
        // No watch may change the data between two templates.
        let _paused = self.sources.pause_watches();
        let compiled = Arc::clone(&self.compiled).lock_owned().await;
        if compiled.templates.is_empty() {
            return compiled.assemble(BTreeMap::new());
        }
        self.sources.discard_reads();
        let (sender, receiver) = oneshot::channel();
        thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
            // This fails if the render has been abandoned.
            let _ = sender.send(compiled.render());
        })?;
        receiver.await.context("the template engine has panicked")?
    }

    fn pin(&self, rendered: &Rendered<Output>) -> Pins {
        if self.tries_keys { self.sources.pin(rendered) } else { Pins::default() }
    }

    /// Returns `true` if the data has changed since the previous call.
    pub(super) fn take_change(&mut self) -> bool {
        let Some(changed) = self.sources.changed().now_or_never() else { return false };
        self.has_failed_watch |= changed.is_err();
        true
    }
}

impl CompiledBundle {
    fn render(&self) -> anyhow::Result<Output> {
        let mut outputs = BTreeMap::new();
        let mut size = 0;
        let mut process = TemplateProcess::default();
        for (path, template) in &self.templates {
            let text = template.render_in(&mut process)?;
            size += text.len();
            ensure!(size <= BUNDLED_OUTPUT_BYTES_MAX, "the output exceeds {BUNDLED_OUTPUT_BYTES_MAX} bytes");
            outputs.insert(path.clone(), text);
        }
        self.assemble(outputs)
    }

    /// Combines the outputs with the other files. The checksum covers the outputs, and so can enter them only now.
    fn assemble(&self, outputs: BTreeMap<String, String>) -> anyhow::Result<Output> {
        let with_checksum = |checksum: &str| {
            let replace = |text: &String| text.replace(CHECKSUM_PLACEHOLDER, checksum).into_bytes();
            self.contents
                .with_outputs(outputs.iter().map(|(path, text)| (path.clone(), replace(text))).collect())
        };
        let mut contents = with_checksum(CHECKSUM_PLACEHOLDER)?;
        let mut checksum = contents.digest();
        checksum.truncate(CHECKSUM_PLACEHOLDER.len());
        if outputs.values().any(|text| text.contains(CHECKSUM_PLACEHOLDER)) {
            contents = with_checksum(&checksum)?;
        }
        Ok(Output { contents, checksum })
    }
}

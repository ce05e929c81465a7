//! Renders the templates of one bundle, all from the same data.

use super::releases::RenderedBundle;
use crate::args::SyncArgs;
use crate::automation::render::pins::Pins;
use crate::automation::render::process::TemplateProcess;
use crate::automation::render::sources::{Rendered, TemplateSources};
use crate::automation::render::template::{BUNDLED_OUTPUT_BYTES_MAX, CHECKSUM_PLACEHOLDER, Template};
use anyhow::{anyhow, ensure};
use futures_util::FutureExt;
use rumormill_agent::deploy::Bundle;
use rumormill_node::archive::Contents;
use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit of one render. The poller waits meanwhile, so it is well below the time after which a rollout fails.
const RENDER_TIME_MAX: Duration = Duration::from_secs(2);

/// Time limit for loading the data that the templates read.
const LOAD_TIME_MAX: Duration = Duration::from_secs(10);

/// The usual stack of a main thread, so that a template can recurse as deeply as in `render`.
const STACK_BYTES: usize = 8 << 20;

pub(super) struct BundleRenderer {
    compiled: Arc<CompiledBundle>,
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
            compiled: Arc::new(CompiledBundle { contents, templates }),
            sources,
            has_failed_watch: false,
            tries_keys: bundle.options.try_keys,
        })
    }

    /// Returns the files to install, once their data has been loaded. `pins` replaces the latest register values.
    pub(super) async fn render(&mut self, pins: Pins) -> anyhow::Result<RenderedBundle> {
        self.sources.set_pins(pins);
        let loaded =
            timeout(LOAD_TIME_MAX, self.sources.load_and_render(|| self.compiled.render_in_time())).await;
        let rendered =
            loaded.map_err(|_| anyhow!("the node did not send the data that the templates read"))?;
        self.has_failed_watch |= rendered.is_err();
        let rendered = rendered?;
        let pins = self.pin(&rendered);
        let Output { contents, checksum } = rendered.output?;
        Ok(RenderedBundle { source: self.compiled.contents.clone(), contents, checksum, pins })
    }

    /// Like [`render`](Self::render), but returns `None` instead of waiting.
    pub(super) fn preview(&mut self, pins: Pins) -> Option<Preview> {
        if self.has_failed_watch {
            return Some(Preview { contents: None, pins });
        }
        self.sources.set_pins(pins);
        let rendered = self.sources.render_if_loaded(|| self.compiled.render_in_time())?;
        Some(Preview {
            pins: self.pin(&rendered),
            contents: rendered.output.ok().map(|output| output.contents),
        })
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
    /// Renders on another thread, because the engine cannot be interrupted. An abandoned thread ends when its fuel does.
    ///
    /// This thread blocks, so that no watch changes the data between two templates.
    fn render_in_time(self: &Arc<Self>) -> anyhow::Result<Output> {
        if self.templates.is_empty() {
            return self.assemble(BTreeMap::new());
        }
        let too_slow = || anyhow!("the templates did not finish within {RENDER_TIME_MAX:?}");
        // An abandoned thread still has its reference.
        if Arc::strong_count(self) > 1 {
            return Err(too_slow());
        }
        let (sender, receiver) = mpsc::sync_channel(1);
        let compiled = Arc::clone(self);
        thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
            let result = compiled.render();
            drop(compiled);
            let _ = sender.send(result);
        })?;
        receiver.recv_timeout(RENDER_TIME_MAX).map_err(|_| too_slow())?
    }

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
        let mut checksum = with_checksum(CHECKSUM_PLACEHOLDER)?.digest();
        checksum.truncate(CHECKSUM_PLACEHOLDER.len());
        Ok(Output { contents: with_checksum(&checksum)?, checksum })
    }
}

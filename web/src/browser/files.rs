//! File download, file upload and clipboard access.

use super::page::{self, window};
use super::{listener::Listener, time};
use js_sys::{Array, Promise, Uint8Array};
use std::{
    cell::{Cell, RefCell},
    rc::Rc,
};
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::{
    Blob, BlobPropertyBag, DataTransfer, DragEvent, Event, File, FileReader, HtmlAnchorElement,
    HtmlCanvasElement, HtmlInputElement, Url,
};
use yew::NodeRef;

/// How long the temporary `blob:` URL of a downloaded file stays valid, in milliseconds.
const KEPT_MS: u32 = 60_000;

/// Downloads `text` as a file. Returns `false` if the browser rejects the download.
pub fn save(name: &str, kind: &str, text: &str) -> bool {
    // Build the blob from bytes. Building it from a string would make the browser keep two copies of the
    // text.
    let parts = Array::of1(&Uint8Array::from(text.as_bytes()));
    let options = BlobPropertyBag::new();
    options.set_type(kind);
    let Ok(blob) = Blob::new_with_u8_array_sequence_and_options(&parts, &options) else { return false };
    let Ok(url) = Url::create_object_url_with_blob(&blob) else { return false };
    let saved = download(name, &url);
    // Keep the object URL valid for a while. Some browsers first prompt for a download location, and read the
    // data only afterwards.
    time::call_after(KEPT_MS, move || drop(Url::revoke_object_url(&url)));
    saved
}

/// Creates an in-memory file, or returns `None` if the browser cannot.
pub fn from_text(name: &str, text: &str) -> Option<File> {
    File::new_with_u8_array_sequence(&Array::of1(&Uint8Array::from(text.as_bytes())), name).ok()
}

/// Downloads the canvases as one PNG image. They are drawn over each other in the given order, on the
/// background colour `ground`.
pub fn save_picture(name: &str, canvases: &[&NodeRef], ground: &str) -> bool {
    picture(canvases, ground).is_some_and(|url| download(name, &url))
}

fn picture(canvases: &[&NodeRef], ground: &str) -> Option<String> {
    let layers: Vec<HtmlCanvasElement> = canvases.iter().filter_map(|node| node.cast()).collect();
    let sheet: HtmlCanvasElement = window().document()?.create_element("canvas").ok()?.dyn_into().ok()?;
    sheet.set_width(layers.first()?.width());
    sheet.set_height(layers.first()?.height());
    let context: web_sys::CanvasRenderingContext2d = sheet.get_context("2d").ok()??.dyn_into().ok()?;
    context.set_fill_style_str(ground);
    context.fill_rect(0.0, 0.0, f64::from(sheet.width()), f64::from(sheet.height()));
    for layer in &layers {
        context.draw_image_with_html_canvas_element(layer, 0.0, 0.0).ok()?;
    }
    sheet.to_data_url().ok()
}

/// Downloads `url` as a file called `name`, by clicking a temporary `<a>` element.
fn download(name: &str, url: &str) -> bool {
    let anchor = window().document().and_then(|document| document.create_element("a").ok());
    let Some(anchor) = anchor.and_then(|anchor| anchor.dyn_into::<HtmlAnchorElement>().ok()) else {
        return false;
    };
    anchor.set_href(url);
    anchor.set_download(name);
    anchor.click();
    true
}

/// Copies text to the clipboard and passes the result to `done`. Insecure origins and user settings can deny
/// access.
pub fn copy(text: &str, done: impl FnOnce(bool) + 'static) {
    let navigator = window().navigator();
    // On insecure origins `navigator.clipboard` is undefined, although the Rust binding does not return an
    // `Option`.
    let is_there = js_sys::Reflect::get(&navigator, &"clipboard".into())
        .is_ok_and(|clipboard| !clipboard.is_undefined());
    if !is_there {
        return done(false);
    }
    let copied = navigator.clipboard().write_text(text);
    spawn_local(async move { done(JsFuture::from(copied).await.is_ok()) });
}

/// Selects all text in the `<input>` element with this `id`, so that the user can copy it with the keyboard.
pub fn select_text(id: &str) {
    if let Some(input) = page::element::<HtmlInputElement>(id) {
        let _ = input.focus();
        input.select();
    }
}

/// A counter that gives each asynchronous file read a sequence number. It is used to discard the result of a
/// slow read if a later read has started.
#[derive(Debug, Default)]
struct Reads(Cell<u32>);

impl Reads {
    /// Registers the start of a file read and returns its sequence number.
    fn start_read(&self) -> u32 {
        self.0.set(self.0.get().wrapping_add(1));
        self.0.get()
    }

    /// Returns `true` if no other file read has started since the one numbered `read`.
    fn is_latest(&self, read: u32) -> bool {
        self.0.get() == read
    }
}

thread_local! {
    static READS: Reads = Reads::default();
}

/// A file supplied by the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadedFile {
    /// The file name.
    pub name: String,
    /// The file's contents, or an error message if the file could not be read.
    pub bytes: Result<Vec<u8>, String>,
}

/// Reads the first file selected in the input that fired `event`. The same file can be selected again later.
pub fn chosen(event: &Event, bytes_max: u64, given: impl FnOnce(LoadedFile) + 'static) {
    let input = event.target().and_then(|target| target.dyn_into::<HtmlInputElement>().ok());
    let Some(input) = input else { return };
    if let Some(file) = input.files().and_then(|files| files.get(0)) {
        read(file, bytes_max, given);
    }
    input.set_value("");
}

/// Opens the file picker of the input with this `id`.
pub fn choose(id: &str) {
    if let Some(input) = page::element::<HtmlInputElement>(id) {
        input.click();
    }
}

/// Reads a file asynchronously. The result is discarded if another read starts first.
pub fn read(file: File, bytes_max: u64, given: impl FnOnce(LoadedFile) + 'static) {
    let name = file.name();
    let number = READS.with(Reads::start_read);
    if file.size() > bytes_max as f64 {
        let bytes = Err(format!(
            "The file is {:.0} MB and the limit is {} MB. Remove the lines that you do not need; each \
             line is a separate record.",
            file.size() / 1e6,
            bytes_max / 1_000_000
        ));
        return given(LoadedFile { name, bytes });
    }
    spawn_local(async move {
        let bytes = match read_text(&file).await {
            Some(text) if text.contains('\0') => {
                Err("The file contains NUL characters. Save it as UTF-8, or decompress it.".to_owned())
            }
            Some(text) => Ok(text.replace("\r\n", "\n").replace('\r', "\n").into_bytes()),
            None => Err("Failed to read the file. It may have been moved, or be a directory.".to_owned()),
        };
        if READS.with(|reads| reads.is_latest(number)) {
            given(LoadedFile { name, bytes });
        }
    });
}

/// Decodes UTF-8, or the encoding that a byte order mark names.
async fn read_text(file: &File) -> Option<String> {
    let reader = FileReader::new().ok()?;
    let ended = Promise::new(&mut |resolve, _| reader.set_onloadend(Some(&resolve)));
    reader.read_as_text(file).ok()?;
    JsFuture::from(ended).await.ok()?;
    reader.result().ok()?.as_string()
}

/// The state of a file drag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dragged {
    /// The user is dragging a file over the page.
    Over,
    /// The user dragged the file out of the page.
    Away,
    /// The user dropped this file on the page.
    Dropped(File),
}

/// Reports file drags and drops until the returned listeners are dropped.
pub fn on_drop(on_drag: impl FnMut(Dragged) + 'static) -> [Listener; 3] {
    let on_drag = Rc::new(RefCell::new(on_drag));
    let over = Rc::clone(&on_drag);
    let away = Rc::clone(&on_drag);
    [
        Listener::new(&window(), "dragover", move |event| {
            if files_of(&event).is_some() {
                // Without this call, the browser would navigate to the file when it is dropped.
                event.prevent_default();
                (over.borrow_mut())(Dragged::Over);
            }
        }),
        Listener::new(&window(), "dragleave", move |event| {
            // `dragleave` also fires when the pointer moves between elements of the page. Ignore those
            // events.
            if event.dyn_ref::<DragEvent>().is_some_and(|drag| drag.related_target().is_none()) {
                (away.borrow_mut())(Dragged::Away);
            }
        }),
        Listener::new(&window(), "drop", move |event| {
            let Some(transfer) = files_of(&event) else { return };
            event.prevent_default();
            let file = transfer.files().and_then(|files| files.get(0));
            (on_drag.borrow_mut())(file.map_or(Dragged::Away, Dragged::Dropped));
        }),
    ]
}

/// Returns the data that is being dragged in `event`, if it contains files.
fn files_of(event: &Event) -> Option<DataTransfer> {
    let transfer = event.dyn_ref::<DragEvent>()?.data_transfer()?;
    transfer.types().includes(&"Files".into(), 0).then_some(transfer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_latest_read_is_current() {
        let reads = Reads::default();
        let first = reads.start_read();
        let second = reads.start_read();
        assert!(!reads.is_latest(first));
        assert!(reads.is_latest(second));
    }
}

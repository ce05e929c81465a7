//! A 2D canvas wrapper for paths, fills, strokes and text. Coordinates are in CSS pixels.

use super::{
    listener::Listener,
    page::{self, window},
};
use js_sys::Array;
use std::{cell::RefCell, rc::Rc};
use wasm_bindgen::{JsCast, JsValue, closure::Closure};
use web_sys::{CanvasRenderingContext2d, Element, HtmlCanvasElement, MouseEvent, ResizeObserver};
use yew::NodeRef;

/// A size in CSS pixels.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Size {
    pub width: f32,
    pub height: f32,
}

impl Size {
    pub const fn new(width: f32, height: f32) -> Self {
        Self { width, height }
    }
}

/// A canvas element with its drawing context.
#[derive(Debug)]
pub struct Canvas {
    element: HtmlCanvasElement,
    context: CanvasRenderingContext2d,
    size: Size,
    dashed: bool,
}

impl Canvas {
    /// Attaches to the referenced canvas, or returns `None` if it is not mounted.
    pub fn attach(node: &NodeRef) -> Option<Self> {
        let element = node.cast::<HtmlCanvasElement>()?;
        let context = element.get_context("2d").ok()??.dyn_into().ok()?;
        let mut canvas = Self { element, context, size: Size::new(1.0, 1.0), dashed: false };
        canvas.fit();
        Some(canvas)
    }

    /// Resizes the canvas's pixel buffer to match its displayed size and the device pixel ratio. This also
    /// clears the canvas.
    pub fn fit(&mut self) {
        let scale = window().device_pixel_ratio().clamp(1.0, 3.0);
        self.size =
            Size::new(self.element.client_width().max(1) as f32, self.element.client_height().max(1) as f32);
        let Size { width, height } = self.size();
        self.element.set_width((f64::from(width) * scale).round() as u32);
        self.element.set_height((f64::from(height) * scale).round() as u32);
        // Resizing a canvas resets all settings of its drawing context, including the font, transform and
        // dash pattern.
        let _ = self.context.set_transform(scale, 0.0, 0.0, scale, 0.0, 0.0);
        self.dashed = false;
    }

    pub fn is_on_page(&self) -> bool {
        self.element.is_connected()
    }

    /// Returns the canvas size as measured by the last call to `fit`. The size is cached, because querying
    /// the element would force the browser to recompute the page layout.
    pub fn size(&self) -> Size {
        self.size
    }

    /// Clears the canvas.
    pub fn clear(&self) {
        let Size { width, height } = self.size();
        self.context.clear_rect(0.0, 0.0, f64::from(width), f64::from(height));
    }

    /// Starts a new path.
    pub fn begin_path(&self) {
        self.context.begin_path();
    }

    pub fn circle(&self, x: f32, y: f32, radius: f32) {
        self.move_to(x + radius, y);
        // `arc` fails only for a negative radius.
        let _ = self.context.arc(x.into(), y.into(), radius.max(0.0).into(), 0.0, std::f64::consts::TAU);
    }

    pub fn rect(&self, x: f32, y: f32, width: f32, height: f32) {
        self.context.rect(f64::from(x), f64::from(y), f64::from(width), f64::from(height));
    }

    pub fn move_to(&self, x: f32, y: f32) {
        self.context.move_to(f64::from(x), f64::from(y));
    }

    pub fn line_to(&self, x: f32, y: f32) {
        self.context.line_to(f64::from(x), f64::from(y));
    }

    pub fn fill(&self, color: &str, alpha: f32) {
        self.context.set_global_alpha(f64::from(alpha));
        self.context.set_fill_style_str(color);
        self.context.fill();
    }

    /// Draws the outline of the current path. The line is dashed if `dash` is positive.
    pub fn stroke(&mut self, color: &str, alpha: f32, width: f32, dash: f32) {
        if self.dashed != (dash > 0.0) {
            self.dashed = dash > 0.0;
            let dashes = if self.dashed { Array::of2(&dash.into(), &dash.into()) } else { Array::new() };
            // `set_line_dash` fails only if its argument is not a list of numbers.
            let _ = self.context.set_line_dash(&dashes);
        }
        self.context.set_global_alpha(f64::from(alpha));
        self.context.set_stroke_style_str(color);
        self.context.set_line_width(f64::from(width));
        self.context.stroke();
    }

    /// Draws vertically centred text. `font` is a CSS `font` value without the family, and `align` is a CSS `text-align` value.
    pub fn words<'a>(
        &self,
        words: impl Iterator<Item = (f32, f32, &'a str)>,
        font: &str,
        align: &str,
        color: &str,
    ) {
        self.context.set_global_alpha(1.0);
        self.context.set_fill_style_str(color);
        self.context.set_font(&[font, " Inter, system-ui, sans-serif"].concat());
        self.context.set_text_baseline("middle");
        self.context.set_text_align(align);
        for (x, y, text) in words {
            let _ = self.context.fill_text(text, x.into(), y.into());
        }
    }
}

/// Returns the pointer position relative to the event's target, in CSS pixels.
pub fn place_of(event: &MouseEvent) -> (f32, f32) {
    let corner = element_of(event).map_or((0.0, 0.0), |element| {
        let rect = element.get_bounding_client_rect();
        (rect.left(), rect.top())
    });
    ((f64::from(event.client_x()) - corner.0) as f32, (f64::from(event.client_y()) - corner.1) as f32)
}

/// Returns the element that fired `event`. `currentTarget` cannot be used for this, because Yew attaches all
/// event listeners to the root element.
fn element_of(event: &MouseEvent) -> Option<Element> {
    event.target().and_then(|target| target.dyn_into().ok())
}

/// Observes an element's size until dropped.
#[derive(Debug)]
pub struct Resized {
    observer: ResizeObserver,
    _closure: Closure<dyn FnMut(JsValue)>,
    _on_resolution: Resolution,
}

/// A replaceable listener for changes of the screen's pixel ratio. A media query can match only one ratio, so
/// a new listener is installed after each change.
type Resolution = Rc<RefCell<Option<Listener>>>;

fn watch_resolution(slot: &Resolution, changed: impl Fn() + Clone + 'static) {
    let query = format!("(resolution: {}dppx)", window().device_pixel_ratio());
    let next = Rc::downgrade(slot);
    let listener = page::on_media_change(&query, move |_| {
        changed();
        if let Some(slot) = next.upgrade() {
            watch_resolution(&slot, changed.clone());
        }
    });
    *slot.borrow_mut() = listener;
}

impl Resized {
    /// Calls `changed` once initially, and whenever the mounted element is resized.
    pub fn watch(node: &NodeRef, changed: impl Fn() + Clone + 'static) -> Option<Self> {
        let element = node.cast::<Element>()?;
        let on_resolution = Resolution::default();
        watch_resolution(&on_resolution, changed.clone());
        let closure = Closure::<dyn FnMut(JsValue)>::new(move |_| changed());
        let observer = ResizeObserver::new(closure.as_ref().unchecked_ref()).ok()?;
        observer.observe(&element);
        Some(Self { observer, _closure: closure, _on_resolution: on_resolution })
    }
}

impl Drop for Resized {
    fn drop(&mut self) {
        self.observer.disconnect();
    }
}

//! Clocks, and timers and animation frames that are cancelled on drop.

use js_sys::Reflect;
use std::{cell::RefCell, rc::Rc};
use wasm_bindgen::{JsCast, JsValue, closure::Closure};
use web_sys::{Performance, Window};

/// Returns fractional milliseconds since this thread started. Also works in a worker.
pub fn now_ms() -> f64 {
    thread_local! {
        static PERFORMANCE: Option<Performance> = Reflect::get(&js_sys::global(), &JsValue::from_str("performance"))
            .ok()
            .and_then(|performance| performance.dyn_into().ok());
    }
    PERFORMANCE.with(|performance| performance.as_ref().map_or_else(js_sys::Date::now, Performance::now))
}

/// Returns milliseconds since the Unix epoch. This clock is not monotonic.
pub fn date_ms() -> f64 {
    js_sys::Date::now()
}

/// Returns the local offset from UTC in minutes.
pub fn zone_minutes() -> i32 {
    -js_sys::Date::new_0().get_timezone_offset() as i32
}

/// Returns the JavaScript global object as a `Window`, for setting timers. In a Web Worker the global object
/// is not really a `Window`, but it has the same timer methods.
fn window() -> Window {
    js_sys::global().unchecked_into()
}

/// Returns a random number, used to choose a new simulation seed.
pub fn random_u32() -> u32 {
    (js_sys::Math::random() * f64::from(u32::MAX)) as u32
}

/// A one-shot timer, cancelled on drop.
#[derive(Debug)]
pub struct Timeout {
    id: i32,
    _closure: Closure<dyn FnMut()>,
}

impl Timeout {
    /// Starts the timer.
    pub fn new(millis: u32, elapsed: impl FnMut() + 'static) -> Self {
        let closure = Closure::<dyn FnMut()>::new(elapsed);
        let handler = closure.as_ref().unchecked_ref();
        let id = window()
            .set_timeout_with_callback_and_timeout_and_arguments_0(handler, millis as i32)
            .expect("failed to set a timer");
        Self { id, _closure: closure }
    }
}

impl Drop for Timeout {
    fn drop(&mut self) {
        window().clear_timeout_with_handle(self.id);
    }
}

/// Calls `elapsed` once after `millis`. It cannot be cancelled.
pub fn call_after(millis: u32, elapsed: impl FnOnce() + 'static) {
    let closure = Closure::once_into_js(elapsed);
    // If the timer cannot be set, the callback is skipped.
    let _ = window().set_timeout_with_callback_and_timeout_and_arguments_0(
        closure.unchecked_ref(),
        i32::try_from(millis).unwrap_or(i32::MAX),
    );
}

/// A repeating timer, cancelled on drop.
#[derive(Debug)]
pub struct Interval {
    id: i32,
    _closure: Closure<dyn FnMut()>,
}

impl Interval {
    /// Starts the timer. It first fires after one period.
    pub fn new(millis: u32, elapsed: impl FnMut() + 'static) -> Self {
        let closure = Closure::<dyn FnMut()>::new(elapsed);
        let handler = closure.as_ref().unchecked_ref();
        let id = window()
            .set_interval_with_callback_and_timeout_and_arguments_0(handler, millis as i32)
            .expect("failed to set a timer");
        Self { id, _closure: closure }
    }
}

impl Drop for Interval {
    fn drop(&mut self) {
        window().clear_interval_with_handle(self.id);
    }
}

/// An animation loop that calls a callback with [`now_ms`] before each browser repaint, until this value is
/// dropped. The callback does not run while the page is hidden.
#[derive(Debug)]
pub struct Frames {
    state: Rc<RefCell<FrameState>>,
}

#[derive(Debug, Default)]
struct FrameState {
    id: i32,
    closure: Option<Closure<dyn FnMut(f64)>>,
}

impl Frames {
    /// Starts calling `frame` before each repaint, beginning with the next one.
    pub fn new(mut frame: impl FnMut(f64) + 'static) -> Self {
        let state = Rc::new(RefCell::new(FrameState::default()));
        let weak = Rc::downgrade(&state);
        let closure = Closure::<dyn FnMut(f64)>::new(move |at| {
            frame(at);
            if let Some(state) = weak.upgrade() {
                state.borrow_mut().request();
            }
        });
        state.borrow_mut().closure = Some(closure);
        state.borrow_mut().request();
        Self { state }
    }
}

impl FrameState {
    fn request(&mut self) {
        if let Some(closure) = &self.closure {
            let handler = closure.as_ref().unchecked_ref();
            self.id =
                window().request_animation_frame(handler).expect("failed to request an animation frame");
        }
    }
}

impl Drop for Frames {
    fn drop(&mut self) {
        // `cancel_animation_frame` fails only if the window is closed. It is safe to drop this value from
        // inside the animation callback, because the callback's closure stays alive until it returns.
        let _ = window().cancel_animation_frame(self.state.borrow().id);
    }
}

//! Math functions imported from JavaScript, which saves a few kilobytes of WebAssembly. Results can differ
//! between browsers in the last digit, so use them only for drawing, never for simulation.

#[cfg(target_arch = "wasm32")]
pub use js_sys::Math::{cos, log as ln, pow, sin};

#[cfg(not(target_arch = "wasm32"))]
pub use native::{cos, ln, pow, sin};

/// Native implementations for tests.
#[cfg(not(target_arch = "wasm32"))]
mod native {
    pub fn cos(angle: f64) -> f64 {
        angle.cos()
    }

    pub fn sin(angle: f64) -> f64 {
        angle.sin()
    }

    pub fn ln(number: f64) -> f64 {
        number.ln()
    }

    pub fn pow(base: f64, exponent: f64) -> f64 {
        base.powf(exponent)
    }
}

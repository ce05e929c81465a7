//! A WebSocket wrapper that closes on drop and does not reconnect.

use super::listener::Listener;
use js_sys::Uint8Array;
use std::{cell::Cell, rc::Rc};
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{BinaryType, CloseEvent, Event, MessageEvent, WebSocket};

/// A WebSocket event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SocketEvent {
    /// The socket opened with the requested subprotocol.
    Opened,
    /// A text frame arrived.
    Text(String),
    /// A binary frame arrived.
    Binary(Vec<u8>),
    /// The socket closed or failed to open. No further events follow.
    Closed {
        /// The RFC 6455 close code; 1006 if no close frame was received.
        code: u16,
        /// The reason from the WebSocket close frame, or an empty string.
        reason: String,
    },
}

/// An open or connecting WebSocket. Dropping it closes it and stops its events.
#[derive(Debug)]
pub struct Socket {
    socket: WebSocket,
    _listeners: [Listener; 4],
}

impl Socket {
    /// Connects using `subprotocol` and passes events to `on_event`. The credentials in `credentials` are sent as
    /// extra subprotocols, because browsers cannot set WebSocket headers.
    ///
    /// # Errors
    /// Returns the browser's message if it blocks the connection, such as `ws://` from an HTTPS page.
    pub fn open(
        url: &str,
        subprotocol: &str,
        credentials: &[String],
        on_event: impl Fn(SocketEvent) + Clone + 'static,
    ) -> Result<Self, String> {
        let offered: js_sys::Array = [subprotocol]
            .into_iter()
            .chain(credentials.iter().map(String::as_str))
            .map(JsValue::from)
            .collect();
        let socket = WebSocket::new_with_str_sequence(url, &offered).map_err(error_message)?;
        socket.set_binary_type(BinaryType::Arraybuffer);
        let on_open = on_event.clone();
        let on_message = on_event.clone();
        let is_closed = Rc::new(Cell::new(false));
        let on_close = move |event: Event| {
            if is_closed.replace(true) {
                return;
            }
            let close = event.dyn_ref::<CloseEvent>();
            on_event(SocketEvent::Closed {
                code: close.map_or(1006, CloseEvent::code),
                reason: close.map(CloseEvent::reason).unwrap_or_default(),
            });
        };
        let listeners = [
            Listener::new(&socket, "open", move |_| on_open(SocketEvent::Opened)),
            Listener::new(&socket, "message", move |event| {
                let data = event.dyn_ref::<MessageEvent>().map(MessageEvent::data).unwrap_or_default();
                on_message(match data.as_string() {
                    Some(text) => SocketEvent::Text(text),
                    None => SocketEvent::Binary(Uint8Array::new(&data).to_vec()),
                });
            }),
            // WebKit reports mixed content with an error, and no `close` follows.
            Listener::new(&socket, "error", on_close.clone()),
            Listener::new(&socket, "close", on_close),
        ];
        Ok(Self { socket, _listeners: listeners })
    }

    /// Sends a text frame. Returns `false` if the socket is not open.
    pub fn send(&self, text: &str) -> bool {
        self.socket.ready_state() == WebSocket::OPEN && self.socket.send_with_str(text).is_ok()
    }

    /// Sends a binary frame. Returns `false` if the socket is not open.
    pub fn send_bytes(&self, bytes: &[u8]) -> bool {
        self.socket.ready_state() == WebSocket::OPEN && self.socket.send_with_u8_array(bytes).is_ok()
    }

    /// Returns the number of buffered outgoing bytes.
    pub fn waiting_bytes(&self) -> u32 {
        self.socket.buffered_amount()
    }

    /// Flushes and closes the socket. Browsers allow only the codes 1000 and 3000 to 4999.
    pub fn close(self, code: u16, reason: &str) {
        // If the browser rejects `code`, this call fails. Dropping `self` then closes the socket without a
        // code.
        let _ = self.socket.close_with_code_and_reason(code, reason);
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // `close` cannot fail here, because it is called without a close code or reason.
        let _ = self.socket.close();
    }
}

fn error_message(error: JsValue) -> String {
    let message = error.dyn_ref::<js_sys::Error>().map(|error| String::from(error.message()));
    // wasm-bindgen does not treat a `DOMException` as an `Error`, although it has a message.
    let message = message.or_else(|| js_sys::Reflect::get(&error, &"message".into()).ok()?.as_string());
    message.unwrap_or_else(|| "unknown error".to_owned())
}

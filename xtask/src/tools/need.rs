//! The tasks for which tools are installed.

/// A task that requires tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Building the web bundle.
    Bundle,
    /// Optimising the web bundle for size.
    Optimizer,
    /// Running unit tests as WebAssembly.
    WasmTests,
    /// Running browser tests.
    Browser,
    /// Building `core` for a target without `std`.
    Bare,
    /// Running the system tests.
    System,
    /// Running the tests with Consul's client libraries.
    Clients,
    /// Running the tests with Consul, Traefik and Prometheus.
    Interop,
    /// Running the smoke test in Firefox ESR and WebKitGTK.
    Smoke,
    /// Taking the manual's screenshots, in addition to [`Need::Browser`].
    Screenshots,
}

impl Need {
    /// The needs of `cargo xtask verify`.
    pub(crate) const ALL: [Self; 7] = [
        Self::Bundle,
        Self::Optimizer,
        Self::WasmTests,
        Self::Browser,
        Self::Bare,
        Self::System,
        Self::Clients,
    ];
}

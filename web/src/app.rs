//! The application shell: top bar, theme and routing. It loads the module of each section when the section is first
//! shown, and passes it the route through the [`bridge`](crate::bridge).

use crate::{
    bridge::{EncodedInput, RECORDING, REQUEST, Request, VIEW, View},
    browser::{
        files::{self, Dragged},
        modules::{LATEST_LOAD, Module, Outcome},
        page,
    },
    live::{Link, demo_address, dial::credentials, member::room},
    route::{Route, Section},
    theme::Theme,
    ui::{Button, ButtonKind, IconName, Notice, Tone, menu},
};
use yew::prelude::*;

/// The local storage key under which the selected theme is saved.
const THEME_KEY: &str = "rumormill.theme";

/// The root component.
#[derive(Debug)]
pub struct App {
    /// The current route.
    route: Route,
    /// The most recent URL query of each dashboard section, in the order of [`Section::ALL`]; `None` until
    /// the section is visited.
    visited: [Option<String>; Section::ALL.len()],
    /// The state of each module, indexed by [`Module`].
    modules: [Load; Module::COUNT],
    has_opened_shop: bool,
    /// Whether a file is being dragged over the page.
    is_dragging: bool,
    /// The node that served the dashboard, if any, as `ws://host:port`.
    own_node: Option<String>,
    /// The data that another section most recently passed to the Lab (the simulator).
    lab_input: Option<EncodedInput>,
    /// See [`View::reset_count`].
    reset_count: u32,
    theme: Theme,
    /// Whether to warn that the browser's local storage is unavailable.
    warns_no_storage: bool,
    /// Whether the start page says that real nodes are being built.
    announces_build: bool,
    system_is_dark: bool,
    _hash_listener: crate::browser::Listener,
    _dark_listener: Option<crate::browser::Listener>,
    _drop_listeners: [crate::browser::Listener; 3],
    _module_listeners: [crate::browser::Listener; 3],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
    Unused,
    Pending,
    Finished(Outcome),
}

/// Messages handled by the root component.
#[derive(Debug)]
pub enum Msg {
    /// The URL hash changed.
    Hash(String),
    /// The system colour scheme changed; `true` means dark.
    SystemDark(bool),
    /// The theme toggle was pressed.
    NextTheme,
    /// A section sent a request.
    Request(Request),
    /// An attempt to load a module has finished.
    Loaded(Module, Outcome),
    /// There is a new file for the Replay section to play.
    Play,
    /// A file was dragged or dropped.
    Dragged(Dragged),
    /// The user dismissed the warning that local storage is unavailable.
    Unstored,
    /// The user dismissed the notice that real nodes are being built.
    DismissBuild,
}

impl Component for App {
    type Message = Msg;
    type Properties = ();

    fn create(ctx: &Context<Self>) -> Self {
        let theme = page::stored(THEME_KEY).map_or(Theme::System, |word| Theme::parse(&word));
        page::set_theme(theme.as_str());
        let on_hash = ctx.link().callback(Msg::Hash);
        let on_dark = ctx.link().callback(Msg::SystemDark);
        let on_drag = ctx.link().callback(Msg::Dragged);
        let mut app = Self {
            route: Route::to(Section::Lab, ""),
            visited: Default::default(),
            modules: [Load::Unused; Module::COUNT],
            has_opened_shop: false,
            is_dragging: false,
            own_node: page::own_node(),
            lab_input: None,
            reset_count: 0,
            theme,
            warns_no_storage: !page::can_store(),
            announces_build: page::awaits_real_nodes(),
            system_is_dark: page::matches(page::DARK),
            _hash_listener: page::on_hash_change(move |hash| on_hash.emit(hash)),
            _dark_listener: page::on_media_change(page::DARK, move |dark| on_dark.emit(dark)),
            _drop_listeners: files::on_drop(move |dragged| on_drag.emit(dragged)),
            _module_listeners: listen_to_modules(ctx),
        };
        app.navigate(&credentials::take_from_url(page::hash()));
        app
    }

    fn update(&mut self, _ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Dragged(Dragged::Over) if self.is_dragging => return false,
            Msg::Dragged(Dragged::Over) => self.is_dragging = true,
            Msg::Dragged(Dragged::Away) => self.is_dragging = false,
            Msg::Dragged(Dragged::Dropped(file)) => {
                self.is_dragging = false;
                RECORDING.set_file(&file);
            }
            Msg::Play if self.is_visible(Section::Replay) => {}
            Msg::Play => page::set_hash(&self.last(Section::Replay).to_string()),
            Msg::Request(Request::Query { section, query, is_step }) => {
                self.set_route(Route::to(section, &query), is_step)
            }
            Msg::Request(Request::OpenInLab(bytes)) => {
                let sequence = self.lab_input.as_ref().map_or(1, |previous| previous.sequence + 1);
                self.lab_input = Some(EncodedInput { sequence, bytes });
                self.show_lab();
            }
            Msg::Request(Request::DiscardCopies) => self.discard_copies(),
            Msg::Loaded(module, outcome) => return self.on_loaded(module, outcome),
            // Audience mode replaces the whole page.
            Msg::Hash(_) if room::token().is_some() => page::reload(),
            Msg::Hash(hash) => self.navigate(&credentials::take_from_url(hash)),
            Msg::Unstored => self.warns_no_storage = false,
            Msg::DismissBuild => self.announces_build = false,
            Msg::SystemDark(dark) => self.system_is_dark = dark,
            Msg::NextTheme => {
                self.theme = self.theme.next();
                page::set_theme(self.theme.as_str());
                // If local storage is unavailable, the selected theme lasts only until the page is reloaded.
                page::store(THEME_KEY, self.theme.as_str());
            }
        }
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        html! {
            <>
                <a class="button skip" href="#place" onclick={Callback::from(skip_to_content)}>{ "Skip to content" }</a>
                <header class="topbar">
                    <h1 class="brand">
                        <a href={Route::to(Section::Start, "").to_string()} data-testid="place-start">{ logo() }<span>{ "Rumormill" }</span></a>
                    </h1>
                    { self.tabs() }
                    { menu::button() }
                </header>
                { menu::part("shell-menu", self.menu_entries(ctx)) }
                if self.warns_no_storage {
                    <div class="unstored">
                        <Notice tone={Tone::Still} title="Browser storage is unavailable" testid="unstored"
                            onclose={ctx.link().callback(|()| Msg::Unstored)}>
                            <p>{ "The theme and recent addresses will not be saved. Everything else works." }</p>
                        </Notice>
                    </div>
                }
                if self.is_visible(Section::Start) && self.announces_build {
                    <div class="building">
                        <Notice tone={Tone::Still} title="Real nodes are being built" testid="building"
                            onclose={ctx.link().callback(|()| Msg::DismissBuild)}>
                            <p>{ "Only the terminal shows the progress, and then their link. This tab runs simulated clusters until you stop the command." }</p>
                        </Notice>
                    </div>
                }
                { self.load_status() }
                if self.is_dragging {
                    <div class="drop-here" data-testid="drop-here"><p>{ "Drop a recording or a scenario file to open it" }</p></div>
                }
            </>
        }
    }

    fn rendered(&mut self, _ctx: &Context<Self>, _first: bool) {
        let query = |section: Section| {
            let query = self.visited[section as usize].as_ref()?;
            Some(if self.is_visible(section) || keeps_query(section) { query.clone() } else { String::new() })
        };
        VIEW.set(&View {
            visible: self.route.section,
            queries: Section::ALL.map(query),
            is_dark: self.theme.is_dark(self.system_is_dark),
            lab_input: self.lab_input.clone(),
            reset_count: self.reset_count,
        });
    }
}

impl App {
    /// Returns the route at which the user last left the dashboard section `section`.
    fn last(&self, section: Section) -> Route {
        let query = if keeps_query(section) { self.visited[section as usize].as_deref() } else { None };
        Route::to(section, query.unwrap_or_default())
    }

    /// Saves `route` as the latest route of its dashboard section, and updates the URL if that section is
    /// visible. If `is_step` is set, the update adds a browser history entry.
    fn set_route(&mut self, route: Route, is_step: bool) {
        self.visited[route.section as usize] = Some(route.query.clone());
        if self.route.section == route.section && self.route != route {
            // An iframe shares its history with the embedding page, so an embedded dashboard adds no history
            // entries.
            let go = if is_step && !page::is_embedded() { page::set_hash } else { page::replace_hash };
            go(&route.to_string());
            self.route = route;
        }
    }

    fn discard_copies(&mut self) {
        self.lab_input = None;
        self.reset_count += 1;
        RECORDING.clear();
        // A query can encode the whole simulation.
        for section in [Section::Lab, Section::Replay] {
            if self.is_visible(section) {
                self.set_route(Route::to(section, ""), false);
            } else {
                self.visited[section as usize] = None;
            }
        }
    }

    /// Records the outcome of loading a module. Returns `true` if it differs from the previous one.
    fn on_loaded(&mut self, module: Module, outcome: Outcome) -> bool {
        if self.modules[module as usize] == Load::Finished(outcome) {
            return false;
        }
        self.modules[module as usize] = Load::Finished(outcome);
        if outcome == Outcome::Started {
            module.cache();
        }
        true
    }

    /// Navigates to the Lab (the simulator), which then opens the cluster or simulation stored in
    /// `self.lab_input`.
    fn show_lab(&mut self) {
        let lab = Route::to(Section::Lab, "");
        page::set_hash(&lab.to_string());
        // Switch to the Lab section now instead of waiting for the `hashchange` event. Until the switch, the
        // Lab counts as hidden, and the URL is not updated when a hidden section changes its query.
        self.go(lab);
    }

    /// Navigates to the URL hash `hash`. An unknown route opens the Live section if a node served the
    /// dashboard, and the start screen otherwise.
    fn navigate(&mut self, hash: &str) {
        let requested = Route::parse(hash);
        let first = if self.own_node.is_some() {
            Section::Live
        } else if page::is_embedded() {
            Section::Lab
        } else {
            Section::Start
        };
        let is_new = requested.is_none() || self.visited[Section::Live as usize].is_none();
        let mut route = requested.unwrap_or_else(|| Route::to(first, ""));
        // If the URL names no node, the Live section connects to the node that served the dashboard.
        if route.section == Section::Live
            && is_new
            && let Some(own) = self.own_node.as_ref()
        {
            let link = Link::parse(&route.query);
            if link.node.is_none() {
                route = Route::to(Section::Live, &Link { node: Some(own.to_string()), ..link }.to_string());
            }
        }
        if route.to_string() != hash {
            page::replace_hash(&route.to_string());
        }
        self.go(route);
    }

    fn go(&mut self, route: Route) {
        menu::close();
        if self.route.section != route.section {
            page::to_top();
        }
        self.visited[route.section as usize] = Some(route.query.clone());
        let module = interface_module(route.section);
        if self.modules[module as usize] == Load::Unused {
            self.modules[module as usize] = Load::Pending;
            module.load();
        }
        page::set_title(&format!("{} · Rumormill", route.section.name()));
        self.route = route;
        self.has_opened_shop |= self.shows_shop();
    }

    fn shows_shop(&self) -> bool {
        self.is_visible(Section::Live) && Link::parse(&self.route.query).is_simulated()
    }

    /// Renders the top bar's tabs. The shop has one once it has been opened.
    fn tabs(&self) -> Html {
        let tab = |name: &'static str, title: &'static str, href: String, is_current: bool| {
            html! { <a class="place" {href} aria-current={is_current.then_some("page")} data-testid={format!("place-{name}")}>{ title }</a> }
        };
        let section_tab = |route: Route, is_current| {
            tab(route.section.as_str(), route.section.name(), route.to_string(), is_current)
        };
        let is_demo = self.shows_shop();
        html! {
            <nav class="places" aria-label="Sections">
                { section_tab(Route::to(Section::Learn, ""), self.is_visible(Section::Learn)) }
                { section_tab(self.last(Section::Lab), self.is_visible(Section::Lab)) }
                { section_tab(self.last(Section::Experiments), self.is_visible(Section::Experiments)) }
                if is_demo || self.has_opened_shop { { tab("demo", "Shop", demo_address(), is_demo) } }
                { section_tab(Route::to(Section::Live, ""), self.is_visible(Section::Live) && !is_demo) }
            </nav>
        }
    }

    /// Renders the entries that the menu has in every section.
    fn menu_entries(&self, ctx: &Context<Self>) -> Html {
        let (icon, theme, next) = match self.theme {
            Theme::System => (IconName::System, "Theme: system", "Switch to the light theme"),
            Theme::Light => (IconName::Sun, "Theme: light", "Switch to the dark theme"),
            Theme::Dark => (IconName::Moon, "Theme: dark", "Switch to the system theme"),
        };
        let to_section = Callback::from(|_: MouseEvent| {
            menu::close();
            page::focus("place");
        });
        let link = |title: &'static str, href: String, testid: &'static str| {
            html! { <a class="button button-quiet" {href} onclick={&to_section} data-testid={testid}>{ title }</a> }
        };
        html! {
            <>
                { link("Shop demo", demo_address(), "more-demo") }
                { link("Open a recording", self.last(Section::Replay).to_string(), "to-replay") }
                <Button label={theme} {icon} kind={ButtonKind::Quiet} testid="theme-toggle" title={next}
                    onclick={ctx.link().callback(|()| Msg::NextTheme)} />
            </>
        }
    }

    fn is_visible(&self, section: Section) -> bool {
        self.route.section == section
    }

    /// Renders a placeholder while the visible section is loading, or a notice if one of its modules is missing.
    fn load_status(&self) -> Html {
        let section = self.route.section;
        let interface = self.modules[interface_module(section) as usize];
        let missing = Load::Finished(Outcome::Missing);
        let lacks_worker =
            worker_modules(section).iter().any(|module| self.modules[*module as usize] == missing);
        html! {
            if interface == Load::Pending {
                <p class="boot" role="status">{ "Loading…" }</p>
            } else if interface == missing || lacks_worker {
                <div class="missing-module">
                    <Notice tone={Tone::Bad} title="Failed to load a part of the dashboard" testid="missing-module">
                        <p>{ "The server is unreachable, or has a newer version. Reloading discards unsaved input." }</p>
                        <Button label="Reload" testid="reload" onclick={|()| page::reload()} />
                    </Notice>
                </div>
            }
        }
    }
}

/// Returns the module that renders `section`.
fn interface_module(section: Section) -> Module {
    if section == Section::Live { Module::Live } else { Module::Lab }
}

/// Returns the further modules that `section` can start as Web Workers.
fn worker_modules(section: Section) -> &'static [Module] {
    match section {
        Section::Live => &[Module::Demo, Module::Jobs],
        Section::Replay => &[Module::Jobs],
        _ => &[],
    }
}

fn listen_to_modules(ctx: &Context<App>) -> [crate::browser::Listener; 3] {
    let on_request = ctx.link().batch_callback(|()| REQUEST.get().map(Msg::Request));
    let on_load = ctx
        .link()
        .batch_callback(|()| LATEST_LOAD.get().map(|(module, outcome)| Msg::Loaded(module, outcome)));
    let on_recording = ctx.link().callback(|()| Msg::Play);
    [
        REQUEST.on_change(move || on_request.emit(())),
        LATEST_LOAD.on_change(move || on_load.emit(())),
        RECORDING.on_change(move || on_recording.emit(())),
    ]
}

/// Returns `true` if `section` keeps its URL query while it is hidden.
///
/// The Live section does not. Its query is a request to connect to a node, which must take effect each time
/// the user follows a link, even if the query is the same as before.
fn keeps_query(section: Section) -> bool {
    section != Section::Live
}

/// Renders the logo.
fn logo() -> Html {
    html! {
        <svg width="24" height="24" viewBox="0 0 32 32" aria-hidden="true">
            <g stroke="var(--accent)" stroke-width="2" stroke-linecap="round" opacity="0.55" fill="none">
                <path d="M16 7 7 24M16 7l9 17M7 24h18" />
            </g>
            <circle cx="16" cy="7" r="4.5" fill="var(--accent)" />
            <circle cx="7" cy="24.5" r="4.5" fill="var(--accent)" />
            <circle cx="25" cy="24.5" r="4.5" fill="var(--write)" />
        </svg>
    }
}

/// Handles the "Skip to content" link by focusing the main element. The browser must not follow the link,
/// because the link's hash would be parsed as a route.
fn skip_to_content(event: MouseEvent) {
    event.prevent_default();
    page::focus("place");
}

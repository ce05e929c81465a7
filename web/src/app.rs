//! The application shell: top bar, theme and routing. Each top-level section is mounted when first
//! shown and keeps its state afterwards.

use crate::{
    browser::{
        files::{self, Dragged},
        page,
    },
    compare::Compare,
    lab::{Lab, LabInput, NumberedInput, model::story},
    live::{Link, Live, demo_address, dial::credentials},
    replay::Replay,
    route::{Route, Section},
    start::start_screen,
    theme::Theme,
    ui::{Button, ButtonKind, IconName, Menu, Notice, Tone},
};
use web_sys::File;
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
    visited: [Option<AttrValue>; Section::ALL.len()],
    /// The file to open in the Replay section. The user dropped it on the page, or another section created
    /// it.
    dropped: Option<File>,
    /// Whether a file is being dragged over the page.
    is_dragging: bool,
    /// The node that served the dashboard, if any, as `ws://host:port`.
    own_node: Option<AttrValue>,
    /// The data that another section most recently passed to the Lab (the simulator), with a counter that
    /// distinguishes it from earlier data.
    input: Option<NumberedInput>,
    theme: Theme,
    /// Whether to warn that the browser's local storage is unavailable.
    warns_no_storage: bool,
    system_is_dark: bool,
    _hash_listener: crate::browser::Listener,
    _dark_listener: Option<crate::browser::Listener>,
    _drop_listeners: [crate::browser::Listener; 3],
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
    /// A dashboard section changed its URL query. If the `bool` is `true`, the change adds a browser history
    /// entry.
    Query(Section, AttrValue, bool),
    /// A section passes a cluster or a simulation run to the Lab (the simulator) to open.
    ToLab(LabInput),
    /// A dashboard section created a recording, which the Replay section is to play.
    Play(File),
    /// A file was dragged or dropped.
    Dragged(Dragged),
    /// The user dismissed the warning that local storage is unavailable.
    Unstored,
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
            dropped: None,
            is_dragging: false,
            own_node: page::own_node().map(AttrValue::from),
            input: None,
            theme,
            warns_no_storage: !page::can_store(),
            system_is_dark: page::matches(page::DARK),
            _hash_listener: page::on_hash_change(move |hash| on_hash.emit(hash)),
            _dark_listener: page::on_media_change(page::DARK, move |dark| on_dark.emit(dark)),
            _drop_listeners: files::on_drop(move |dragged| on_drag.emit(dragged)),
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
                self.play(file);
            }
            Msg::Play(file) => self.play(file),
            Msg::Query(section, query, is_step) => self.set_route(Route::to(section, &query), is_step),
            Msg::ToLab(input) => {
                let sequence = self.input.as_ref().map_or(1, |previous| previous.sequence + 1);
                self.input = Some(NumberedInput { sequence, input });
                self.show_lab();
            }
            Msg::Hash(hash) => self.navigate(&credentials::take_from_url(hash)),
            Msg::Unstored => self.warns_no_storage = false,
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
        let (icon, theme, next) = match self.theme {
            Theme::System => (IconName::System, "Theme: system", "Switch to the light theme"),
            Theme::Light => (IconName::Sun, "Theme: light", "Switch to the dark theme"),
            Theme::Dark => (IconName::Moon, "Theme: dark", "Switch to the system theme"),
        };
        let to_section = Callback::from(|_: MouseEvent| page::focus("place"));
        let replay = self.last(Section::Replay).to_string();
        html! {
            <div class={classes!("shell", page::is_embedded().then_some("is-embedded"))}>
                <a class="button skip" href="#place" onclick={Callback::from(skip_to_content)}>{ "Skip to content" }</a>
                <header class="topbar">
                    <h1 class="brand">{ logo() }<span>{ "Rumormill" }</span></h1>
                    <nav class="places" aria-label="Sections">
                        { for Section::ALL.into_iter().filter(|section| section.is_main() || self.is_visible(*section)).map(|section| self.tab(section)) }
                    </nav>
                    // Changing `key` makes Yew recreate the menu, so the menu closes on every navigation.
                    <Menu key={self.route.to_string()} label="More" id="more">
                        <a class="way" href={demo_address()} onclick={&to_section} data-testid="to-demo">{ "Demo in this tab" }</a>
                        <a class="way" href={story::address()} onclick={&to_section} data-testid="to-story">{ "How gossip works" }</a>
                        <a class="way" href={self.last(Section::Compare).to_string()} onclick={&to_section} data-testid="more-compare">{ "Compare strategies" }</a>
                        <a class="way" href={replay} onclick={&to_section} data-testid="to-replay">{ "Open a recording" }</a>
                        <Button label={theme} {icon} kind={ButtonKind::Quiet} testid="theme-toggle" title={next}
                            onclick={ctx.link().callback(|()| Msg::NextTheme)} />
                    </Menu>
                </header>
                if self.warns_no_storage {
                    <div class="unstored">
                        <Notice tone={Tone::Still} title="Browser storage is unavailable" testid="unstored"
                            onclose={ctx.link().callback(|()| Msg::Unstored)}>
                            <p>{ "The theme and recent addresses will not be saved. Everything else works." }</p>
                        </Notice>
                    </div>
                }
                <main class="place-root" id="place" tabindex="-1" data-testid="place">
                    { for Section::ALL.into_iter().filter_map(|section| self.section(ctx, section)) }
                </main>
                if self.is_dragging {
                    <div class="drop-here" data-testid="drop-here"><p>{ "Drop a recording or a scenario file to open it" }</p></div>
                }
            </div>
        }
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
        self.visited[route.section as usize] = Some(route.query.clone().into());
        if self.route.section == route.section && self.route != route {
            // An iframe shares its history with the embedding page, so an embedded dashboard adds no history
            // entries.
            let go = if is_step && !page::is_embedded() { page::set_hash } else { page::replace_hash };
            go(&route.to_string());
            self.route = route;
        }
    }

    /// Opens `file` in the Replay section.
    fn play(&mut self, file: File) {
        self.dropped = Some(file);
        if !self.is_visible(Section::Replay) {
            page::set_hash(&self.last(Section::Replay).to_string());
        }
    }

    /// Navigates to the Lab (the simulator), which then opens the cluster or simulation stored in
    /// `self.input`.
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
        if self.route.section != route.section {
            page::to_top();
        }
        self.visited[route.section as usize] = Some(route.query.clone().into());
        page::set_title(&format!("{} · Rumormill", route.section.name()));
        self.route = route;
    }

    /// Renders the top bar's tab for a dashboard section. The tab links to the route at which the user last
    /// left that section. The current section's tab leads nowhere, so it is not a tab stop.
    fn tab(&self, section: Section) -> Html {
        let is_current = self.is_visible(section);
        html! {
            <a class="place" href={self.last(section).to_string()} aria-current={is_current.then_some("page")}
                tabindex={is_current.then_some("-1")}
                data-testid={format!("place-{}", section.as_str())}>
                { section.name() }
            </a>
        }
    }

    fn is_visible(&self, section: Section) -> bool {
        self.route.section == section
    }

    /// Renders the content of a dashboard section, or returns `None` if the user has not visited the section
    /// yet.
    fn section(&self, ctx: &Context<Self>, section: Section) -> Option<Html> {
        let link = ctx.link();
        let active = self.is_visible(section);
        let is_dark = self.theme.is_dark(self.system_is_dark);
        let query = self.visited[section as usize].clone()?;
        let query = if active || keeps_query(section) { query } else { AttrValue::default() };
        let on_query = link.callback(move |(query, is_step)| Msg::Query(section, query, is_step));
        let on_run = link.callback(|run| Msg::ToLab(LabInput::Run(run)));
        let on_cluster = link.callback(|cluster| Msg::ToLab(LabInput::Cluster(cluster)));
        let content = match section {
            Section::Start if active => start_screen(is_dark),
            Section::Start => return None,
            Section::Lab => html! {
                <Lab {active} {is_dark} {query} {on_query} input={self.input.clone()} />
            },
            Section::Replay => html! {
                <Replay {active} {is_dark} {query} {on_query} {on_run} file={self.dropped.clone()} />
            },
            Section::Compare => html! { <Compare {active} {query} {on_query} on_play={on_cluster} /> },
            Section::Live => html! {
                <Live {active} {is_dark} {query} {on_query} own_node={self.own_node.clone()} on_lab_copy={on_cluster}
                    on_file={link.callback(Msg::Play)} />
            },
        };
        Some(html! { <div key={section.as_str()} class="place-root" hidden={!active}>{ content }</div> })
    }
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
            <circle cx="25" cy="24.5" r="4.5" fill="var(--fresh)" />
        </svg>
    }
}

/// Handles the "Skip to content" link by focusing the main element. The browser must not follow the link,
/// because the link's hash would be parsed as a route.
fn skip_to_content(event: MouseEvent) {
    event.prevent_default();
    page::focus("place");
}

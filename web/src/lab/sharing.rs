//! The Lab's share dialog. It pauses the simulation, fetches the run's operations from the worker, and
//! replays them in a separate worker to compute the event trace and its hash.

use super::component::{Lab, Msg};
use super::share_state::{ShareMsg, Sharing};
use crate::browser::{Background, Job, files, page};
use crate::format::{group, seconds};
use crate::lab::link::{self, LINK_CHARS_MAX, Shared};
use crate::lab::{config_file, scenario_file};
use crate::protocol::{self, PlaybackCommand, Record, Replayed, Report, ReportOptions, Request, SimCommand};
use crate::route::{Route, Section};
use crate::ui::share::{COMMAND_ID, Copied, Export, Intent, LINK_ID, REFUSED, field, offers, section};
use crate::ui::{Button, Dialog, IconName, Notice, Tone};
use crate::viewer::export;
use std::rc::Rc;
use yew::prelude::*;

/// The advice shown if the simulation cannot be shared as a URL, or if the URL is too long.
const SEND_A_FILE: &str =
    "Send the scenario file instead. Drop it on the dashboard to open it, or run it from the command line.";

/// The ending of the configuration file's name.
const CONFIG_ENDING: &str = "config.yaml";

impl Lab {
    pub(super) fn on_share(&mut self, ctx: &Context<Self>, message: ShareMsg) {
        match message {
            ShareMsg::Intent(Intent::Open) => {
                self.sim.viewer.playback.pause_at_target();
                self.sharing = Some(Sharing::default());
                self.request_record();
            }
            ShareMsg::Intent(Intent::Close) => self.sharing = None,
            ShareMsg::Intent(Intent::Copy(field)) => self.copy(ctx, field),
            ShareMsg::Intent(Intent::Save(Export::Trace)) => self.rerun(ctx, true),
            ShareMsg::Intent(Intent::Save(export)) => self.save(export),
            ShareMsg::SaveConfig => self.save_config(),
            ShareMsg::Replayed(bytes) => self.on_replayed(&bytes),
            ShareMsg::Failed(why) => {
                if let Some(sharing) = &mut self.sharing {
                    sharing.replay_failed(why);
                }
            }
            ShareMsg::Copied(copied) => {
                if !copied.done {
                    files::select_text(copied.field);
                }
                if let Some(sharing) = &mut self.sharing {
                    sharing.last_copy = Some(copied);
                }
            }
        }
    }

    /// Requests the run for an open dialog, once any seek has reached its target. Otherwise the link would have the wrong time.
    pub(super) fn request_record(&mut self) {
        let is_seeking = self.sim.viewer.playback.is_seeking();
        let Some(sharing) = &mut self.sharing else { return };
        if is_seeking || sharing.has_requested_record {
            return;
        }
        sharing.has_requested_record = true;
        self.send(vec![PlaybackCommand::Record.into()]);
    }

    /// Builds the shareable URL from the exported simulation in `record`, and starts computing the hash of
    /// its event trace.
    pub(super) fn on_record(&mut self, ctx: &Context<Self>, record: Record) {
        let shared = Shared {
            recipe: self.sim.recipe(),
            acts: record.log.clone(),
            at_us: record.now_us,
            event: record.event,
        };
        let query = link::write(&shared).map(|query| self.sim.viewer.view_query().write(&query));
        let Some(sharing) = &mut self.sharing else { return };
        match query {
            Ok(query) => {
                sharing.link = page::address_with(&Route::to(Section::Lab, &query).to_string()).into();
            }
            Err(why) => sharing.link_error = Some(why.into()),
        }
        sharing.record = Some(Rc::new(record));
        if self.sim.is_large() {
            sharing.omits_hash = true;
        } else {
            self.rerun(ctx, false);
        }
    }

    fn copy(&mut self, ctx: &Context<Self>, field: &'static str) {
        let Some(sharing) = &self.sharing else { return };
        let text = if field == LINK_ID { sharing.link.to_string() } else { self.command() };
        let link = ctx.link().clone();
        files::copy(&text, move |done| {
            link.send_message(Msg::Share(ShareMsg::Copied(Copied { field, done })));
        });
    }

    /// Replays the simulation in a separate background worker to compute its event trace and hash.
    fn rerun(&mut self, ctx: &Context<Self>, with_lines: bool) {
        let scenario = self.sim.recipe().setup.scenario();
        let Some(sharing) = &mut self.sharing else { return };
        let (Some(record), Ok(scenario)) = (&sharing.record, scenario) else { return };
        let on_bytes = ctx.link().callback(|bytes| Msg::Share(ShareMsg::Replayed(bytes)));
        let on_error = ctx.link().callback(|why| Msg::Share(ShareMsg::Failed(why)));
        let spawned = Background::spawn(
            Job::Simulate,
            move |bytes| on_bytes.emit(bytes),
            move |why| on_error.emit(why),
        );
        match spawned {
            Ok(background) => {
                let script = record.applied_operations().to_vec();
                let to_us = record.now_us;
                let command = SimCommand::Rerun { scenario: Box::new(scenario), script, to_us, with_lines };
                background.send(&protocol::encode(&Request::new(command, ReportOptions::default())));
                sharing.background = Some(background);
                sharing.tracing = with_lines;
            }
            Err(error) => {
                sharing.tracing = with_lines;
                sharing.replay_failed(error.0);
            }
        }
    }

    fn on_replayed(&mut self, bytes: &[u8]) {
        let Some(sharing) = &mut self.sharing else { return };
        let replayed = match protocol::decode(bytes) {
            Ok(Report::Replayed(replayed)) => replayed,
            Ok(_) => Err("unexpected response from the worker".to_owned()),
            Err(why) => Err(why),
        };
        match replayed {
            Ok(Replayed { hash, lines }) => {
                sharing.background = None;
                sharing.tracing = false;
                sharing.hash = Some(Ok(hash));
                if !lines.is_empty() {
                    let saved = files::save(&self.file("recording.jsonl"), "application/x-ndjson", &lines);
                    self.note_saved(saved);
                }
            }
            Err(why) => sharing.replay_failed(why),
        }
    }

    fn note_saved(&mut self, saved: bool) {
        if let Some(sharing) = &mut self.sharing {
            sharing.download_error = (!saved).then_some(REFUSED.into());
        }
    }

    fn save(&mut self, export: Export) {
        let Some(sharing) = &self.sharing else { return };
        let Some(record) = &sharing.record else { return };
        let saved = match export {
            Export::Picture | Export::Curve | Export::Nodes => {
                export::save(export, &self.file_stem(), record, &self.sim.viewer, &self.driver)
            }
            Export::Scenario => {
                let hash = match &sharing.hash {
                    Some(Ok(hash)) => format!("# Trace hash: {hash:016x}\n"),
                    _ => String::new(),
                };
                let opens = match sharing.link.split_once('#') {
                    Some((_, link)) => format!(
                        "# To open this file in the simulator, drop it on the dashboard, which reads this \
                         line: #{link}\n"
                    ),
                    None => String::new(),
                };
                let comments = format!(
                    "# Saved by the Rumormill simulator. To reproduce the run: {}\n{hash}{opens}",
                    self.command()
                );
                let text = scenario_file::write(&comments, &record.scenario);
                files::save(&self.file("yaml"), "application/yaml", &text)
            }
            // The event trace does not exist until the simulation has been replayed, so `on_replayed` saves
            // that file later.
            Export::Trace => return,
        };
        self.note_saved(saved);
    }

    fn save_config(&mut self) {
        let Some(scenario) = self.sim.viewer.scenario() else { return };
        let text = config_file::write(scenario);
        let saved = files::save(&self.file(CONFIG_ENDING), "application/yaml", &text);
        self.note_saved(saved);
    }

    /// Returns the name for a file exported from the current simulation, with the extension `ending`.
    fn file(&self, ending: &str) -> String {
        format!("{}.{ending}", self.file_stem())
    }

    fn file_stem(&self) -> String {
        let seed = self.sim.viewer.scenario().map_or(0, |scenario| scenario.seed);
        format!("rumormill-lab-{seed}")
    }

    fn command(&self) -> String {
        format!("rumormill sim run {}", self.file("yaml"))
    }

    pub(super) fn share_dialog(&self, ctx: &Context<Self>) -> Html {
        let Some(sharing) = &self.sharing else { return Html::default() };
        let on = ctx.link().callback(|intent| Msg::Share(ShareMsg::Intent(intent)));
        let mut hint = format!("{} Recording: all events as JSON Lines, for Replay.", export::HINT);
        if self.sim.is_large() {
            hint.push_str(" It runs the simulation a second time, which doubles the memory.");
        }
        let mut files = export::offers(&self.sim.viewer, sharing.record.as_deref());
        files.push(match sharing.tracing {
            true => (Export::Trace, "Exporting…", "save-trace", Some("Replaying the run")),
            false => (Export::Trace, "Recording", "save-trace", sharing.unavailable_reason()),
        });
        html! {
            <Dialog title="Share and export" testid="share" onclose={on.reform(|()| Intent::Close)}>
                { link_part(sharing, self.sim.viewer.latest.now_us, &on) }
                { command_part(sharing, self.command(), &on) }
                { config_part(&self.file(CONFIG_ENDING), ctx.link().callback(|()| Msg::Share(ShareMsg::SaveConfig))) }
                { section("Files", &hint, offers(&files, sharing.download_error.as_ref(), &on)) }
            </Dialog>
        }
    }
}

fn link_part(sharing: &Sharing, now_us: u64, on: &Callback<Intent>) -> Html {
    if let Some(why) = &sharing.link_error {
        return html! { <Notice tone={Tone::Warn} title="Cannot create a link" testid="linkless">{ format!("{why} {SEND_A_FILE}") }</Notice> };
    }
    let acts = sharing.record.as_ref().map_or(0, |record| record.log.len());
    let link = field(LINK_ID, "Link", &sharing.link, "copy-link", sharing.last_copy, on);
    section("Link to this run", &link_description(acts, now_us), Html::from_iter([link, length(sharing)]))
}

fn command_part(sharing: &Sharing, command: String, on: &Callback<Intent>) -> Html {
    let hint = "The scenario file contains the run up to this time. The command replays it, checks all \
        properties, and prints the trace hash. You can also drop the file on the \
        dashboard to open it.";
    let command = field(COMMAND_ID, "Command", &command.into(), "copy-command", sharing.last_copy, on);
    let file = offers(
        &[(Export::Scenario, "Scenario file", "save-scenario", sharing.unavailable_reason())],
        None,
        on,
    );
    let file = html! { <div class="buttons">{ file }<p class="share-hash" role="status" data-testid="share-hash">{ hash(sharing) }</p></div> };
    section("Reproduce on the command line", hint, Html::from_iter([command, file]))
}

fn config_part(file: &str, onclick: Callback<()>) -> Html {
    let hint = format!("The gossip settings at this time, for “rumormill run --config {file}”.");
    let button = html! {
        <div class="buttons"><Button label="Configuration file" icon={IconName::Save} testid="save-config" {onclick} /></div>
    };
    section("Use on real nodes", &hint, button)
}

fn link_description(acts: usize, now_us: u64) -> String {
    let acts = match acts {
        0 => "no actions".to_owned(),
        1 => "1 action".to_owned(),
        more => format!("{} actions", group(more as u64)),
    };
    format!(
        "The link contains the setup, the seed, {acts}, this view and the time ({}). Other branches \
         are not included.",
        seconds(now_us)
    )
}

fn length(sharing: &Sharing) -> Html {
    let chars = sharing.link.len();
    let words = format!("{} characters", group(chars as u64));
    if chars <= LINK_CHARS_MAX {
        return html! { <p class="field-hint num" data-testid="link-length">{ words }</p> };
    }
    html! {
        <Notice tone={Tone::Warn} title="Link too long" testid="link-too-long">
            { format!("{words}: mail and chat clients may truncate links longer than {}. {SEND_A_FILE}", group(LINK_CHARS_MAX as u64)) }
        </Notice>
    }
}

fn hash(sharing: &Sharing) -> String {
    match &sharing.hash {
        None if sharing.omits_hash => {
            "The page computes no trace hash for a cluster of this size.".to_owned()
        }
        None => "Computing the trace hash…".to_owned(),
        Some(Ok(hash)) => format!("Trace hash {hash:016x}"),
        Some(Err(why)) => format!("Failed to compute the trace hash: {why}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_trace_keeps_known_hash() {
        let mut sharing = Sharing { hash: Some(Ok(7)), tracing: true, ..Sharing::default() };
        sharing.replay_failed("out of memory");
        assert_eq!((&sharing.hash, sharing.tracing), (&Some(Ok(7)), false));
        assert!(sharing.download_error.is_some_and(|why| why.contains("out of memory")));
        let mut sharing = Sharing::default();
        sharing.replay_failed("out of memory");
        assert_eq!((sharing.hash, sharing.download_error), (Some(Err("out of memory".into())), None));
    }
}

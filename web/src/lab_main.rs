//! The entry point of the Lab's module. In a window it renders every section except Live. In a Web Worker it runs simulations,
//! which keeps the main thread responsive. Both use one binary, so shared code is downloaded once.

use rumormill_web::bridge::{self, RECORDING, SectionProps, View};
use rumormill_web::browser::{device, modules::Module, scope, time::now_ms};
use rumormill_web::experiments::Experiments;
use rumormill_web::handoff::{LabInput, NumberedInput};
use rumormill_web::lab::Lab;
use rumormill_web::learn::Article;
use rumormill_web::replay::Replay;
use rumormill_web::route::Section;
use rumormill_web::start::start_screen;
use rumormill_web::worker::simulation::worker::SimWorker;
use yew::prelude::*;

fn main() {
    if web_sys::window().is_some() {
        return bridge::mount(Module::Lab, sections);
    }
    scope::await_job(|_| {
        let mut machine = SimWorker::new(now_ms).on_device(device::memory_bytes());
        scope::serve(move |bytes| machine.respond(&bytes));
    });
}

fn sections(view: &View) -> Html {
    let start = view.section(
        Section::Start,
        |SectionProps { active, is_dark, .. }| {
            if active { start_screen(is_dark) } else { Html::default() }
        },
    );
    let learn = view.section(Section::Learn, |SectionProps { active, is_dark, query, .. }| {
        html! { if active { <Article {is_dark} {query} /> } }
    });
    let lab = view.section(Section::Lab, |SectionProps { active, is_dark, query, on_query }| {
        let input = view.lab_input.as_ref().and_then(NumberedInput::decode);
        html! { <Lab key={view.reset_count} {active} {is_dark} {query} {on_query} {input} /> }
    });
    let experiments =
        view.section(Section::Experiments, |SectionProps { active, query, on_query, .. }| {
            let on_play = Callback::from(|cluster| LabInput::Cluster(cluster).open());
            html! { <Experiments {active} {query} {on_query} {on_play} /> }
        });
    let replay = view.section(Section::Replay, |SectionProps { active, is_dark, query, on_query }| {
        let on_run = Callback::from(|run: AttrValue| LabInput::Run(run.to_string()).open());
        html! { <Replay key={view.reset_count} {active} {is_dark} {query} {on_query} {on_run} file={RECORDING.file()} /> }
    });
    [start, learn, lab, experiments, replay].into_iter().flatten().collect()
}

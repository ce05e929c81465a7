//! The figure of a chapter: its stage and its controls. It runs only while it is in view.

use super::model::CHAPTERS;
use super::model::chapter::FIRST_SEED;
use super::model::run::NodeAction;
use super::player::Player;
use crate::browser::visibility::InView;
use crate::browser::{Listener, page};
use crate::draw::stage::{Moment, Scene, Stage};
use crate::ui::Button;
use std::cell::RefCell;
use std::rc::Rc;
use yew::prelude::*;

#[derive(Debug, PartialEq, Properties)]
pub(super) struct FigureProps {
    /// The index in [`CHAPTERS`]. It must not change.
    pub chapter: usize,
    pub is_dark: bool,
    /// Receives that index whenever the figure comes into view.
    #[prop_or_default]
    pub on_view: Callback<usize>,
}

pub(super) enum Msg {
    InView(bool),
    /// Starts the experiment with this index.
    Start(usize),
    Act((NodeAction, u32)),
    ToggleSplit,
    /// The script has split or healed the network, which renames a button.
    NetworkChanged,
    /// The page is about to be printed, or has been printed.
    Printing(bool),
}

pub(super) struct Figure {
    player: Rc<RefCell<Player>>,
    /// The index of the experiment that the figure shows. `None` once the user has taken over.
    experiment: Option<usize>,
    /// The number of the user's inputs so far. It also gives each new run another seed.
    input_count: u64,
    is_in_view: bool,
    is_printing: bool,
    canvas: NodeRef,
    _in_view: Option<InView>,
    _print: [Listener; 2],
}

impl Component for Figure {
    type Message = Msg;
    type Properties = FigureProps;

    fn create(ctx: &Context<Self>) -> Self {
        let run = (CHAPTERS[ctx.props().chapter].experiments[0].start)(FIRST_SEED);
        let player = Rc::new(RefCell::new(Player::new(run)));
        let printed = Rc::clone(&player);
        let link = ctx.link().clone();
        // After a slow update, Yew would postpone the rendering until the page has been printed.
        let _print = page::on_print(move |is_printing| {
            printed.borrow_mut().run.finish();
            link.send_message(Msg::Printing(is_printing));
        });
        Self {
            player,
            experiment: Some(0),
            input_count: 0,
            is_in_view: false,
            is_printing: false,
            canvas: NodeRef::default(),
            _in_view: None,
            _print,
        }
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let mut player = self.player.borrow_mut();
        match message {
            Msg::InView(is_in_view) => {
                self.is_in_view = is_in_view;
                if is_in_view {
                    ctx.props().on_view.emit(ctx.props().chapter);
                }
                return true;
            }
            Msg::NetworkChanged => return true,
            Msg::Printing(is_printing) => {
                self.is_printing = is_printing;
                return true;
            }
            Msg::Start(experiment) => {
                self.experiment = Some(experiment);
                player.run = (CHAPTERS[ctx.props().chapter].experiments[experiment].start)(
                    FIRST_SEED + self.input_count + 1,
                );
            }
            Msg::Act((action, node)) => {
                self.experiment = None;
                player.run.act(action, node);
            }
            Msg::ToggleSplit => {
                self.experiment = None;
                player.run.toggle_split();
            }
        }
        self.input_count += 1;
        // The controls can be on the screen while the picture is only at its edge.
        self.is_in_view = true;
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let chapter = &CHAPTERS[ctx.props().chapter];
        let link = ctx.link();
        let player = self.player.clone();
        let on_action = link.callback(Msg::Act);
        let menu = Callback::from(move |name: String| player.borrow().menu(&name, &on_action));
        let experiment_button = |index: usize| {
            html! {
                <Button label={chapter.experiments[index].label} pressed={Some(self.experiment == Some(index))}
                    testid={format!("experiment-{index}")} onclick={link.callback(move |()| Msg::Start(index))} />
            }
        };
        let run = &self.player.borrow().run;
        let split_label = if run.sim.has_cuts() { "Heal" } else { "Split" };
        // A new subject ends a pause of the stage.
        let subject = format!("{} {}", self.input_count, self.is_printing);
        let hint = if self.experiment.is_none() {
            "You have taken over from the experiment. Its button starts it again."
        } else if run.rules.write.is_some() {
            "Click a node to write there or to crash it."
        } else {
            "Click a node to crash it."
        };
        html! {
            <figure class="figure" data-testid={format!("figure-{}", chapter.name)} aria-label={chapter.title}>
                <Stage id={chapter.name} has_heading=false scene={self.scene_callback(ctx)} {menu} canvas={self.canvas.clone()}
                    {subject} is_active={self.is_in_view} is_dark={ctx.props().is_dark && !self.is_printing} />
                <div class="figure-controls">
                    { for (0..chapter.experiments.len()).map(experiment_button) }
                    if run.rules.can_split {
                        <Button label={split_label} testid="figure-split" onclick={link.callback(|()| Msg::ToggleSplit)} />
                    }
                    <p>{ hint }</p>
                </div>
            </figure>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, is_first: bool) {
        if is_first {
            let link = ctx.link().clone();
            self._in_view =
                InView::watch(&self.canvas, move |is_in_view| link.send_message(Msg::InView(is_in_view)));
        }
    }
}

impl Figure {
    fn scene_callback(&self, ctx: &Context<Self>) -> Callback<Moment, Scene> {
        let player = self.player.clone();
        let link = ctx.link().clone();
        let is_in_view = self.is_in_view;
        Callback::from(move |moment: Moment| {
            let mut player = player.borrow_mut();
            if !is_in_view && !moment.is_still {
                return player.run.scene();
            }
            let was_split = player.run.sim.has_cuts();
            let scene = player.play(moment);
            drop(player);
            if scene.split_before.is_some() != was_split {
                link.send_message(Msg::NetworkChanged);
            }
            scene
        })
    }
}

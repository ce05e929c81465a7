//! Icons, stroked on a 16 by 16 grid in the text colour. They are decorative; the control provides the label.

use yew::prelude::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IconName {
    Play,
    Pause,
    Step,
    Round,
    StepBack,
    RoundBack,
    Last,
    Fork,
    Restart,
    Replay,
    First,
    Crash,
    Cut,
    Write,
    Plus,
    Sun,
    Moon,
    System,
    Help,
    Close,
    Dice,
    Link,
    Share,
    Save,
    Open,
    ZoomIn,
    ZoomOut,
    Left,
    Right,
    More,
    Trash,
}

impl IconName {
    fn path(self) -> &'static str {
        match self {
            Self::Play => "M4.5 2.8v10.4l8.5-5.2z",
            Self::Pause => "M5 3v10M11 3v10",
            Self::Step => "M4 3.8v8.4L10 8zM12.5 3.8v8.4",
            Self::Round => "M2.5 3.8v8.4L7.5 8zM8 3.8v8.4L13 8zM14.2 3.8v8.4",
            Self::StepBack => "M12 3.8v8.4L6 8zM3.5 3.8v8.4",
            Self::RoundBack => "M13.5 3.8v8.4L8.5 8zM8 3.8v8.4L3 8zM1.8 3.8v8.4",
            Self::Last => "M3 3.8v8.4L7 8zM7.5 3.8v8.4L11.5 8zM13.5 2.8v10.4",
            Self::Fork => "M4.5 14V2M4.5 9.5c0-3 6.5-2 6.5-5.5V2M2.5 4l2-2 2 2M9 4l2-2 2 2",
            Self::Restart => "M2.8 8A5.2 5.2 0 1 0 4.6 4M4.4 1.2v3h3",
            Self::Replay => "M1.5 2h13v9.5h-13zM6.6 4.8v3.9L10 6.75zM1.5 14.2h13",
            Self::First => "M13 3.8v8.4L9 8zM8.5 3.8v8.4L4.5 8zM2.5 2.8v10.4",
            Self::Crash => "M4 4l8 8M12 4l-8 8",
            Self::Cut => "M8 1.5v2.6M8 6.2v3.6M8 11.9v2.6M5 8H1.5M14.5 8H11",
            Self::Write => "M2.5 13.5l.8-3.2 7.6-7.6 2.4 2.4-7.6 7.6z",
            Self::ZoomIn => "M7 2.2a4.8 4.8 0 1 0 0 9.6 4.8 4.8 0 1 0 0-9.6M10.6 10.6L14 14M5 7h4M7 5v4",
            Self::ZoomOut => "M7 2.2a4.8 4.8 0 1 0 0 9.6 4.8 4.8 0 1 0 0-9.6M10.6 10.6L14 14M5 7h4",
            Self::Left => "M10 3L5 8l5 5",
            Self::Right => "M6 3l5 5-5 5",
            Self::Plus => "M8 3v10M3 8h10",
            Self::Sun => {
                "M8 5.2a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 1 0 0-5.6M8 1v1.4M8 13.6V15M1 8h1.4M13.6 8H15M3 3l1 1M12 12l1 1M3 13l1-1M12 4l1-1"
            }
            Self::Moon => "M13.4 9.6A5.8 5.8 0 1 1 6.4 2.6a4.6 4.6 0 0 0 7 7z",
            Self::System => "M8 2.2a5.8 5.8 0 1 0 0 11.6 5.8 5.8 0 1 0 0-11.6v11.6",
            Self::Help => "M5.6 5.6a2.4 2.4 0 1 1 3.4 2.3c-.7.3-1 .7-1 1.6M8 12.4v.1",
            Self::Close => "M4 4l8 8M12 4l-8 8",
            Self::Dice => "M2.5 2.5h11v11h-11zM5.4 5.4v.1M10.6 5.4v.1M8 8v.1M5.4 10.6v.1M10.6 10.6v.1",
            Self::Link => {
                "M6.6 9.4a2.6 2.6 0 0 0 3.7 0l2.3-2.3a2.6 2.6 0 0 0-3.7-3.7M9.4 6.6a2.6 2.6 0 0 0-3.7 0L3.4 8.9a2.6 2.6 0 0 0 3.7 3.7"
            }
            Self::Share => "M8 10V2M5 4.6L8 1.8l3 2.8M3 8.5v5h10v-5",
            Self::Save => "M8 2v8M5 7.4l3 2.8 3-2.8M3 11v2.5h10V11",
            Self::Trash => "M2.5 4h11M6 4V2h4v2M4 4l.6 10h6.8L12 4M6.6 6.8v4.4M9.4 6.8v4.4",
            Self::More => "M3 8v.1M8 8v.1M13 8v.1",
            Self::Open => "M2 13V3h4l1.5 2H14v2M2 13l2-6h11l-2 6z",
        }
    }

    fn is_filled(self) -> bool {
        matches!(self, Self::Play)
    }
}

pub fn icon(name: IconName) -> Html {
    html! {
        <svg width="16" height="16" viewBox="0 0 16 16" fill={if name.is_filled() { "currentColor" } else { "none" }}
            stroke="currentColor" stroke-width="1.6" stroke-linecap="round" stroke-linejoin="round" aria-hidden="true">
            <path d={name.path()} />
        </svg>
    }
}

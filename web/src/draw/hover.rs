//! A cursor line and a tooltip that show the values of a chart under the pointer.

use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct HoverProps {
    /// The CSS class of the element that contains the chart. Its style positions the child `.hover-area` over
    /// the plot.
    pub class: &'static str,
    /// Returns the tooltip's text for a position in the plot, from 0 (left edge) to 1 (right edge).
    pub text: Callback<f64, String>,
    /// Receives wheel events together with the position in the plot.
    #[prop_or_default]
    pub on_wheel: Option<Callback<(WheelEvent, f64)>>,
    pub children: Html,
}

/// Wraps a chart. The pointer position is local state, so moving the pointer does not render the parent.
#[component]
pub fn Hover(props: &HoverProps) -> Html {
    let area = use_node_ref();
    let position = use_state_eq(|| None);
    let on_point = {
        let area = area.clone();
        let position = position.clone();
        Callback::from(move |event: PointerEvent| position.set(position_in(&area, &event)))
    };
    let onpointerleave = {
        let position = position.clone();
        Callback::from(move |_| position.set(None))
    };
    let onwheel = props.on_wheel.as_ref().map(|on_wheel| {
        let area = area.clone();
        on_wheel.reform(move |event: WheelEvent| {
            let position = position_in(&area, &event).unwrap_or_default();
            (event, position)
        })
    });
    html! {
        <span class={props.class} onpointerdown={&on_point} onpointermove={on_point} {onpointerleave} {onwheel}>
            { props.children.clone() }
            <span class="hover-area" ref={area} aria-hidden="true">
                if let Some(at) = *position {
                    <span class="hover-cursor" style={format!("--at:{:.2}%", at * 100.0)}>
                        <span class="hover-text num" data-testid="hover-text">{ props.text.emit(at) }</span>
                    </span>
                }
            </span>
        </span>
    }
}

/// Returns the pointer's horizontal position in `area`, clamped to the range from 0 to 1.
fn position_in(area: &NodeRef, event: &MouseEvent) -> Option<f64> {
    let rect = area.cast::<web_sys::Element>()?.get_bounding_client_rect();
    Some(((f64::from(event.client_x()) - rect.left()) / rect.width().max(1.0)).clamp(0.0, 1.0))
}

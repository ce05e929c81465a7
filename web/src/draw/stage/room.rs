//! Places the servers of a room on an inner ring, and its phones on an outer one.

use super::ring::{CHAR_WIDTH, Ring};
use super::scene::{Device, StageNode};
use std::f32::consts::{FRAC_PI_2, TAU};

/// The radius of the servers' ring, as a fraction of that of the phones.
const INNER_RADIUS: f32 = 0.42;

/// The number of characters in a long name of a phone.
const NAME_CHARS: f32 = 5.0;

/// The height below which names are not reduced to make them all fit, in pixels.
const LEGIBLE_FONT: f32 = 12.0;

impl Ring {
    pub(super) fn place_room(&mut self, nodes: &[StageNode]) {
        let server_count = nodes.iter().take_while(|node| node.device == Device::Server).count();
        let phone_count = nodes.len() - server_count;
        let name =
            |node: &StageNode| if node.device == Device::Server { String::new() } else { node.name.clone() };
        let names: Vec<String> = nodes.iter().map(name).collect();
        // The names must be legible from the back of the room, as far as there is space.
        let half_side = self.size.width.min(self.size.height) / 2.0;
        let mut font =
            (TAU * half_side / phone_count.max(1) as f32 * 0.45).min(half_side / 16.0).clamp(10.0, 24.0);
        let name_width = NAME_CHARS * CHAR_WIDTH * font;
        let mut outer_radius =
            (self.size.width / 2.0 - name_width).min(self.size.height / 2.0 - font * 1.4) - 6.0;
        // The names stack up at the top and at the bottom, for which a smaller ring and a smaller font make room.
        for _ in 0..8 {
            self.font = font;
            self.place_rings(outer_radius.max(8.0), nodes, server_count);
            self.place_names(&names, nodes);
            if self.names[server_count..].iter().all(Option::is_some) {
                break;
            }
            outer_radius -= font * 0.5;
            font = (font * 0.95).max(font.min(LEGIBLE_FONT));
        }
    }

    fn place_rings(&mut self, outer_radius: f32, nodes: &[StageNode], server_count: usize) {
        let phones = &nodes[server_count..];
        let server_step = TAU / server_count.max(1) as f32;
        let (phone_step, angles) = phone_angles(phones, server_step);
        self.phone_radius = (phone_step * outer_radius * 0.38).min(outer_radius * 0.08);
        self.radius = outer_radius - self.phone_radius;
        let inner_radius = if server_count == 1 { 0.0 } else { self.radius * INNER_RADIUS };
        self.node_radius = (server_step * self.radius * INNER_RADIUS * 0.36).min(outer_radius * 0.1);

        let center = self.center;
        let place = |angle: f32, radius| center.offset_by_angle(angle - FRAC_PI_2, radius);
        self.places =
            (0..server_count).map(|index| place(index as f32 * server_step, inner_radius)).collect();
        self.places.extend(angles.into_iter().map(|angle| place(angle, self.radius)));
    }
}

/// Returns the least angle between two phones, and the angle of each. The phones are ordered by their hosts. Within its host's
/// sector, a phone is on the right side of a split.
fn phone_angles(phones: &[StageNode], server_step: f32) -> (f32, Vec<f32>) {
    let mut least_step = server_step;
    let mut angles = Vec::new();
    for group in phones.chunk_by(|a, b| a.device == b.device) {
        let Device::Phone { host } = group[0].device else { continue };
        let step = server_step / group.len() as f32;
        let sector_start = (host as f32 - 0.5) * server_step;
        angles.extend((0..group.len()).map(|index| sector_start + (index as f32 + 0.5) * step));
        least_step = least_step.min(step);
    }
    (least_step, angles)
}

#[cfg(test)]
mod tests {
    use super::super::scene::Arrangement;
    use super::*;
    use crate::browser::canvas::Size;
    use rumormill_api::room::PhoneNumber;

    #[test]
    fn phones_are_in_the_sectors_of_their_hosts() {
        let hosts = [vec![0; 40], vec![1, 3]].concat();
        let phones: Vec<StageNode> = hosts
            .iter()
            .map(|&host| StageNode { device: Device::Phone { host }, ..StageNode::default() })
            .collect();
        let server_step = TAU / 5.0;
        let (_, angles) = phone_angles(&phones, server_step);
        assert_eq!(
            angles.iter().map(|angle| (angle / server_step).round() as usize).collect::<Vec<_>>(),
            hosts
        );
    }

    #[test]
    fn sixty_phones_all_have_legible_names() {
        for size in [Size::new(870.0, 540.0), Size::new(1_480.0, 820.0)] {
            for phone_count in [1, 2, 12, 30, 47, 60] {
                let phone = |number: u16| StageNode {
                    name: PhoneNumber(number).name(),
                    device: Device::Phone { host: usize::from(number * 5 / phone_count) },
                    ..StageNode::default()
                };
                let mut nodes = vec![StageNode::default(); 5];
                nodes.extend((0..phone_count).map(phone));
                let ring = Ring::new(size, Arrangement::Room, &nodes);
                assert_eq!(ring.names.iter().flatten().count(), usize::from(phone_count), "{size:?}");
                assert!(ring.font >= LEGIBLE_FONT, "{size:?}, {phone_count} phones");
            }
        }
    }
}

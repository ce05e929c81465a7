//! The Gossip tab, which draws the pictures of the cards from the responses of real nodes. It sends no write and changes no
//! setting until the user acts.

mod drawing;
mod route_picture;
mod routes;
mod tiles;
mod demo_controls;
mod cluster_controls;
mod tab;

pub(super) use tab::gossip_tab;

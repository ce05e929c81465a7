//! Tests of the binary that need outside programs or privileges. Run them with `cargo xtask test system`.
//!
//! A test whose requirement is not met is reported as ignored, with the reason. The standard harness cannot decide
//! that at run time, so the tests are listed here.

mod black_holes;
mod consumers;
mod deployments;
mod examples;
mod durable;
mod full_disk;
mod leaves;
mod machines;
mod names;
mod nat;
mod network;
mod operating;
mod output;
mod processes;
mod proxies;
mod recipes;
mod recovery;
mod remote_dashboard;
mod rolling_updates;
mod rollouts;
mod slow_links;
mod stalled_disk;
mod terminal;
mod tutorial;

use libtest_mimic::{Completion, Trial};
use rumormill_testkit::cluster::use_new_cluster;
use rumormill_testkit::fixture;
use rumormill_testkit::testing::*;
use std::process::{Command, ExitCode};

/// Something that a test needs from the machine.
#[derive(Clone, Copy)]
struct Requirement {
    description: &'static str,
    /// A shell command that succeeds if the requirement is met.
    probe: &'static str,
}

const NOTHING: Requirement = Requirement { description: "nothing", probe: "true" };
const NGINX: Requirement = Requirement { description: "nginx", probe: "PATH=$PATH:/usr/sbin nginx -v" };
const OPENSSL: Requirement = Requirement { description: "openssl", probe: "openssl version" };
const PYTHON: Requirement = Requirement { description: "python3", probe: "python3 --version" };
const ROOT: Requirement = Requirement { description: "root, to switch users", probe: "test $(id -u) = 0" };
const MOUNTS: Requirement = Requirement {
    description: "permission to mount a tmpfs in a user namespace",
    probe: "unshare --map-root-user --mount mount -t tmpfs none /tmp",
};
const FREEZING: Requirement = Requirement {
    description: "curl, mkfs.ext4, fsfreeze and root, to mount a loop device",
    probe: "PATH=$PATH:/usr/sbin sh -ec 'test $(id -u) = 0; test -b $(losetup --find); curl --version; mkfs.ext4 -V; fsfreeze --version'",
};
const NETWORK: Requirement = Requirement {
    description: "`ip` and permission to create a network namespace",
    probe: "unshare --map-root-user --mount --net ip link set lo up",
};
const NAT: Requirement = Requirement {
    description: "`ip`, `nft` and permission to configure NAT in a network namespace",
    probe: "PATH=$PATH:/usr/sbin unshare --map-root-user --mount --net sh -ec 'mount -t tmpfs none /run; \
            ip netns add a; ip link add lan type bridge; ip link add wire type veth; \
            nft \"add table t; add chain t c { type nat hook postrouting priority 100; }; add rule t c masquerade\"'",
};
const FILTERS: Requirement = Requirement {
    description: "curl, `ip`, `nft`, `nsenter` and permission to filter packets in nested namespaces",
    probe: "PATH=$PATH:/usr/sbin unshare --map-root-user --mount --net sh -ec 'mount -t tmpfs none /run; \
            ip netns add a; ip link add lan type bridge; ip link add wire type veth; nsenter --version; nft add table t; \
            ip netns exec a unshare --map-user=1 --map-group=1 curl --version'",
};
const NGINX_MACHINES: Requirement = Requirement {
    description: "nginx, curl, openssl, pgrep, python3, `ip`, `nsenter` and permission to create nested namespaces",
    probe: "PATH=$PATH:/usr/sbin unshare --map-root-user --mount --net sh -ec 'mount -t tmpfs none /run; \
            ip netns add a; ip link add lan type bridge; ip link add wire type veth; nsenter --version; \
            curl --version; openssl version; pgrep --version; python3 --version; ip netns exec a unshare --map-user=1 --map-group=1 nginx -v'",
};
const SHAPING: Requirement = Requirement {
    description: "`ip`, `nft`, `tc` and permission to limit the rate in a network namespace",
    probe: "PATH=$PATH:/usr/sbin unshare --map-root-user --mount --net sh -ec 'mount -t tmpfs none /run; \
            ip netns add a; nft add table t; tc qdisc add dev lo root tbf rate 1mbit burst 3k latency 1s'",
};
const PROXIES: Requirement = Requirement {
    description: "nginx, curl, tinyproxy, openssl, python3, `ip`, `nft` and permission to create nested namespaces",
    probe: "PATH=$PATH:/usr/sbin unshare --map-root-user --mount --net sh -ec 'mount -t tmpfs none /run; \
            ip netns add a; nft add table t; curl --version; tinyproxy -v; openssl version; python3 --version; \
            ip netns exec a unshare --map-user=1 --map-group=1 nginx -v'",
};
const DEBIAN_PACKAGES: Requirement = Requirement {
    description: "the files of Debian's fail2ban, modsecurity-crs and freeradius-config, which `cargo xtask` unpacks as root",
    probe: r#"test -d "$E2E_DEBIAN_PACKAGES/freeradius-config/etc""#,
};
const EXAMPLES: Requirement = Requirement {
    description: "curl, dig, openssl, python3, `ip` and permission to create nested namespaces",
    probe: "PATH=$PATH:/usr/sbin unshare --map-root-user --mount --net sh -ec 'mount -t tmpfs none /run; \
            ip netns add a; ip link add lan type bridge; curl --version; dig -v; openssl version; python3 --version'",
};
const PIDS: Requirement = Requirement {
    description: "permission to create a PID namespace",
    probe: "unshare --map-root-user --pid --fork --mount-proc true",
};

macro_rules! trials {
    ($($requirement:ident: $test:path,)*) => {
        vec![$(trial(stringify!($test), $requirement, $test)),*]
    };
}

fn main() -> ExitCode {
    let mut trials = trials![
        MOUNTS: consumers::restore_works_on_a_disk_without_free_inodes,
        MOUNTS: full_disk::node_with_a_full_disk_keeps_serving_and_reports_it,
        MOUNTS: full_disk::deleting_keys_frees_a_disk_that_the_state_file_filled,
        MOUNTS: full_disk::deletes_in_several_commits_free_a_full_disk,
        MOUNTS: full_disk::history_leaves_the_last_space_to_the_store,
        MOUNTS: full_disk::failed_first_start_on_a_full_disk_leaves_no_damaged_file,
        MOUNTS: full_disk::sigterm_exits_with_1_only_if_changes_remain_unsaved,
        FREEZING: stalled_disk::stalled_disk_is_reported_and_no_request_waits_forever,
        NETWORK: names::node_joins_by_name_despite_unresponsive_name_server,
        NETWORK: names::dns_reply_comes_from_the_queried_address,
        FILTERS: black_holes::replication_that_no_segment_size_repairs_is_reported,
        FILTERS: black_holes::forgotten_connections_and_a_small_mtu_are_repaired,
        FILTERS: black_holes::small_segments_let_a_tls_handshake_pass,
        FILTERS: black_holes::lost_broadcast_needs_no_retransmission_timeout,
        NAT: nat::recipe_connects_three_sites_through_two_hubs,
        NAT: nat::site_with_private_addresses_survives_the_loss_of_its_uplink,
        NGINX_MACHINES: rolling_updates::update_with_a_wrong_key_keeps_the_data,
        NGINX_MACHINES: rolling_updates::update_with_a_wrong_cluster_name_keeps_the_data,
        NGINX_MACHINES: rolling_updates::update_during_a_dns_outage_keeps_the_data,
        NGINX_MACHINES: rolling_updates::update_with_blocked_gossip_keeps_the_data,
        NAT: recovery::copy_of_a_data_directory_does_not_reach_production,
        NAT: recovery::machines_from_an_image_join_under_their_own_names,
        SHAPING: slow_links::transfers_at_256_kbit,
        SHAPING: slow_links::link_that_slows_down_during_a_first_sync_marks_no_node_down,
        SHAPING: slow_links::handoff_to_slow_sites_loses_nothing,
        SHAPING: slow_links::handoff_to_slow_members_loses_nothing,
        PROXIES: proxies::site_and_commands_work_through_both_proxies,
        PROXIES: proxies::restarts_of_the_reverse_proxy_mark_no_member_as_down,
        PROXIES: proxies::reverse_proxy_cannot_read_the_tunnel,
        PROXIES: proxies::each_fault_has_its_own_message,
        PROXIES: leaves::offline_leaf_catches_up_and_a_bundle_that_cuts_the_uplink_is_reverted,
        MOUNTS: processes::error_for_a_mounted_output_file_names_a_remedy_that_works,
        PIDS: processes::node_as_pid_1_reaps_orphans_and_handles_signals,
        ROOT: processes::data_that_another_user_shares_with_the_group_opens,
        NGINX: recipes::nginx_recipe_tracks_healthy_instances,
        OPENSSL: recipes::certificate_recipe_installs_only_valid_pairs,
        NGINX_MACHINES: rollouts::ten_nginx_machines_commit_good_values_and_revert_bad_ones,
        NGINX_MACHINES: rollouts::restarts::reload_contains_bad_values_and_crash_loops,
        NGINX_MACHINES: rollouts::restarts::waiting_restart_contains_bad_values_and_crash_loops,
        NGINX_MACHINES: rollouts::restarts::background_restart_contains_bad_values_and_crash_loops,
        NGINX_MACHINES: rollouts::restarts::restart_below_the_threshold_needs_no_warm_up,
        NGINX_MACHINES: rollouts::deaths::machines_that_die_after_their_pass_stop_the_third_wave,
        NGINX_MACHINES: deployments::bad_version_reaches_only_the_canary,
        NGINX_MACHINES: deployments::disconnected_site_rejects_a_version_that_it_missed,
        NGINX_MACHINES: deployments::switched_off_site_rejects_a_version_that_it_missed,
        NGINX_MACHINES: deployments::version_that_disables_the_uplink_is_rejected_after_three_attempts,
        NGINX_MACHINES: deployments::good_version_survives_a_crash_during_its_trial,
        NGINX_MACHINES: deployments::hand_edit_is_reported_until_a_deployment_replaces_it,
        NGINX_MACHINES: deployments::rollback_returns_the_fleet_while_every_nginx_is_down,
        NGINX_MACHINES: deployments::guide::commands_lead_from_git_to_nginx,
        NGINX_MACHINES: deployments::recipes::nginx_serves_only_bundles_that_it_has_loaded,
        NGINX_MACHINES: deployments::recipes::bind_mount_serves_only_bundles_that_it_has_loaded,
        NAT: deployments::firewall::bundle_that_blocks_new_connections_fails_its_trial,
        NAT: deployments::firewall::bundle_that_locks_out_the_sites_of_a_hub_fails_its_trial,
        NGINX: deployments::recipes::reload_revives_nginx_after_a_fatal_configuration,
        ROOT: deployments::other_users::directory_of_another_user_blocks_no_deployment,
        MOUNTS: deployments::mounts::mount_of_the_old_directory_is_a_failure,
        PYTHON: deployments::mounts::server_in_the_old_directory_is_a_failure_but_a_shell_is_not,
        NAT: deployments::firewall::hub_that_admits_only_other_hubs_fails_its_trial,
        MOUNTS: deployments::full_disk::restore_and_rollback_need_no_space,
        DEBIAN_PACKAGES: deployments::large::debian_directories_arrive_exactly,
        SHAPING: deployments::large::small_change_of_12_mb_sends_less_than_100_kb,
        SHAPING: deployments::large::two_mb_reach_slow_sites_despite_disconnections,
        EXAMPLES: examples::services_are_registered_checked_and_resolved,
        EXAMPLES: examples::key_tokens_and_certificate_protect_a_node,
        EXAMPLES: examples::consul_export_is_imported,
        EXAMPLES: operating::guide_leads_from_the_setup_through_a_rebuild,
        NOTHING: output::comparison_ignores_only_what_varies,
        EXAMPLES: tutorial::readme_and_tutorial_print_the_documented_output,
        EXAMPLES: tutorial::gossip_on_real_nodes_prints_the_documented_output,
        EXAMPLES: remote_dashboard::link_to_a_refused_address_comes_with_its_tunnel,
    ];
    // These measurements take up to ten minutes each.
    if is_nightly() {
        trials.extend(trials![
            SHAPING: slow_links::transfers_at_64_kbit,
            SHAPING: slow_links::transfers_at_64_kbit_with_deep_queues,
            SHAPING: slow_links::transfers_at_2000_kbit,
            SHAPING: slow_links::idle_site_uses_less_than_1_gb_a_month,
            SHAPING: slow_links::metered_site_uses_less_than_100_mb_a_month,
            PROXIES: leaves::idle_leaf_uses_less_than_30_mb_a_month,
            PROXIES: proxies::metered_site_uses_less_than_100_mb_a_month,
        ]);
    }
    // `cargo xtask interop` installs Traefik.
    if std::env::var_os("RUMORMILL_INTEROP").is_some() {
        trials.extend(
            trials![NGINX_MACHINES: deployments::recipes::traefik_serves_only_bundles_that_it_has_loaded,],
        );
    }
    rumormill_e2e::run_trials(trials)
}

fn trial(name: &str, requirement: Requirement, test: fn()) -> Trial {
    Trial::ignorable_test(name, move || {
        if !Command::new("sh").args(["-c", requirement.probe]).output()?.status.success() {
            return Ok(Completion::ignored_with(format!("needs {}", requirement.description)));
        }
        use_new_cluster();
        test();
        Ok(Completion::Completed)
    })
}

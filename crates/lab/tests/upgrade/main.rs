//! The current commands read, act on and clean up what earlier releases left in /run and /etc.
//!
//! tests/released/VERSION holds the files that the binaries of that version wrote. To record a release, put its binaries into a
//! directory below target/ and run `LVS_LAB_RELEASED=$PWD/target/DIR cargo test -p lab --test upgrade VERSION::`. The tests then
//! start with those binaries and save their files in that directory. Recorded files are never edited.
//!
//! Release 0.9.0 has a complete set. Any other keeps only the files whose shape differs from that set.
//!
//! The tests of `pair::` record nothing. They upgrade from the binaries in `LVS_LAB_RELEASED`, or else restart the current ones.

mod commands;
mod health_checks;
mod pair;
mod recorded;
mod routers;
mod running_table;

/// Runs each listed scenario as a test against the files of one release.
macro_rules! release {
    ($version:ident: $($module:ident::$scenario:ident),+ $(,)?) => {
        mod $version {
            $(#[test]
            fn $scenario() {
                crate::$module::$scenario(stringify!($version));
            })+
        }
    };
}

release!(v0_1_0_ecd2b04:
    routers::vrrpd_removes_leftovers_and_keeps_released_instances,
    routers::vrrpd_record_parses,
    health_checks::tcpcheck_keeps_its_services_and_drains,
    commands::rs_prep_restores_settings_and_extends_boot_files,
);

release!(v0_2_0_bfef0b3c:
    routers::vrrpd_removes_static_leftovers,
    routers::vrrpd_record_parses,
    health_checks::tcpcheck_keeps_manual_overrides,
    health_checks::tcpcheck_withdraws_announced_vips,
);

// Commit 4ef773bb.
release!(v0_2_0:
    routers::vrrpd_removes_leftovers_and_keeps_released_instances,
    routers::vrrpd_record_parses,
);

release!(v0_9_0:
    routers::vrrpd_removes_leftovers_and_keeps_released_instances,
    routers::vrrpd_removes_static_leftovers,
    routers::vrrpd_record_replays,
    routers::vrrpd_restores_the_refresh_period,
    routers::vrrpd_follows_the_served_vips,
    commands::doctor_reports_a_failed_start,
    health_checks::tcpcheck_keeps_its_services_and_drains,
    health_checks::tcpcheck_keeps_manual_overrides,
    health_checks::tcpcheck_keeps_an_edited_service,
    health_checks::tcpcheck_withdraws_announced_vips,
    health_checks::tcpcheck_continues_a_killed_roll,
    health_checks::tcpcheck_keeps_an_evacuation_and_undoes_reset_after,
    running_table::tcpcheck_ends_a_killed_evacuation,
    health_checks::tcpcheck_keeps_the_time_of_a_shared_drain,
    running_table::tcpcheck_keeps_settings_names_and_a_borrowed_sysctl,
    health_checks::tcpcheck_notices_a_server_that_was_deleted_meanwhile,
    health_checks::tcpcheck_ends_the_pause_of_a_killed_sorting,
    running_table::running_table_keeps_edits_failures_and_drains,
    running_table::running_table_is_restored_after_a_clear,
    running_table::tcpcheck_stores_the_drains_of_the_running_release,
    commands::ipvsctl_restores_the_weight_before_a_drain,
    commands::ipvsctl_undoes_the_adjustments_of_a_hashed_service,
    commands::state_of_an_earlier_boot_is_discarded,
    commands::rs_prep_restores_settings_and_extends_boot_files,
    commands::json_keeps_its_keys_and_types,
);

release!(v0_10_0:
    running_table::running_table_keeps_edits_failures_and_drains,
    running_table::stored_drain_follows_its_name_after_a_boot,
    commands::rs_prep_down_removes_the_unit_of_a_plain_up,
);

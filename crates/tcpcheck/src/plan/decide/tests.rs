//! Tests of the plan alone.

use super::*;

#[test]
fn healthy_cluster_needs_no_sysctl_and_no_polling() {
    let host =
        Host { nodest: Control::Ours, template: Control::Ours, moves_clients: true, ..Host::default() };
    let plan = plan([].iter(), host, Time::ZERO);
    assert_eq!((plan.sysctls.nodest, plan.sysctls.template, plan.poll), (false, false, None));
}

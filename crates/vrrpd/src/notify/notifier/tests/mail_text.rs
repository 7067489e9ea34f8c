use crate::notify::notifier::*;

fn subject(kind: SubjectKind, event: Event) -> Option<String> {
    email(kind, "V", event).map(|l| format!("{} {}", l.subject, l.body))
}

#[test]
fn only_state_changes_are_mailed_in_keepalived_format() {
    let instance_mail = |event| subject(SubjectKind::Instance, event);
    let master = "VRRP Instance V - Entering MASTER state => VRRP Instance is now owning VRRP VIPs <=";
    assert_eq!(instance_mail(Event::Master).as_deref(), Some(master));
    let fault = "VRRP Instance V - Entering FAULT state => VRRP Instance is no longer owning VRRP VIPs <=";
    assert_eq!(instance_mail(Event::Fault).as_deref(), Some(fault));
    let group = "VRRP Group V - Entering BACKUP state => All VRRP group instances are now in BACKUP state <=";
    assert_eq!(subject(SubjectKind::Group, Event::Backup).as_deref(), Some(group));
    assert_eq!(
        [Event::Stop, Event::Deleted, Event::Removed, Event::Priority(true)].map(instance_mail),
        [const { None }; 4]
    );
}

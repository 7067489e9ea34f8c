use crate::notify::notifier::*;

#[test]
fn fifo_line_quotes_the_name() {
    assert_eq!(
        fifo_line(SubjectKind::Instance, "VI_1", Event::Master, 100),
        "INSTANCE \"VI_1\" MASTER 100\n"
    );
    assert_eq!(fifo_line(SubjectKind::Group, "G", Event::Fault, 0), "GROUP \"G\" FAULT 0\n");
    assert_eq!(
        fifo_line(SubjectKind::Instance, "C", Event::Priority(false), 130),
        "INSTANCE \"C\" BACKUP_PRIORITY 130\n"
    );
}

use std::os::unix::net::UnixStream;

use super::*;

/// A writer that blocks in each write until `go` releases it.
struct BlockingWriter {
    written: Sender<Vec<u8>>,
    go: Receiver<()>,
}

impl Write for BlockingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let _ = self.written.send(bytes.to_vec());
        let _ = self.go.recv();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

const TIMEOUT: Duration = Duration::from_secs(20);

#[test]
fn stuck_reader_drops_lines_without_blocking() {
    let ((written, seen), (go, stop)) = (channel(), channel());
    let queue = LineQueue::start("test", 10, false, BlockingWriter { written, go: stop }, |_| {}).unwrap();
    queue.send("first\n".to_owned()).unwrap();
    assert_eq!(seen.recv_timeout(TIMEOUT), Ok(b"first\n".to_vec()));
    let accepted = (0..25).filter(|i| queue.send(format!("{i}\n")).is_ok()).count();
    assert_eq!(accepted, 9, "the line that is being written counts too");
    assert_eq!(queue.send("one more\n".to_owned()), Err(SendError::Full));
    queue.flush();
    assert_eq!(queue.send("still stuck\n".to_owned()), Err(SendError::Full));
    drop(go);
    assert_eq!(
        seen.recv_timeout(TIMEOUT),
        Ok(b"0\n1\n2\n3\n4\n5\n6\n7\n8\n".to_vec()),
        "queued lines are written together"
    );
    queue.flush();
    assert_eq!(queue.send("again\n".to_owned()), Ok(()));
}

#[test]
fn queued_lines_are_coalesced_up_to_pipe_buf() {
    let ((written, seen), (go, stop)) = (channel(), channel());
    let queue = LineQueue::start("test", 100, false, BlockingWriter { written, go: stop }, |_| {}).unwrap();
    let line = |n: u8| format!("{}\n", char::from(b'a' + n).to_string().repeat(1499));
    queue.send(line(0)).unwrap();
    assert_eq!(seen.recv_timeout(TIMEOUT), Ok(line(0).into_bytes()));
    (1..6).for_each(|n| queue.send(line(n)).unwrap());
    drop(go);
    for texts in [line(1) + &line(2), line(3) + &line(4), line(5)] {
        assert_eq!(seen.recv_timeout(TIMEOUT), Ok(texts.into_bytes()));
    }
}

#[test]
fn flush_waits_for_queued_lines() {
    let (mut reader, writer) = UnixStream::pair().unwrap();
    let queue = LineQueue::start("test", 100, false, writer, |_| {}).unwrap();
    (0..50).for_each(|i| queue.send(format!("{i}\n")).unwrap());
    queue.flush();
    reader.set_nonblocking(true).unwrap();
    let mut text = [0; 1000];
    let len = io::Read::read(&mut reader, &mut text).unwrap();
    assert_eq!(text[..len].split(|&b| b == b'\n').count(), 51);
}

#[test]
fn broken_pipe_closes_the_queue() {
    let (reader, writer) = UnixStream::pair().unwrap();
    let queue = LineQueue::start("test", 10, false, writer, |_| {}).unwrap();
    drop(reader);
    assert_eq!(queue.send("x\n".to_owned()), Ok(()));
    queue.flush();
    assert_eq!(queue.send("y\n".to_owned()), Err(SendError::Closed));
}

#[test]
fn broken_pipe_can_be_tolerated() {
    let (reader, writer) = UnixStream::pair().unwrap();
    let queue = LineQueue::start("test", 10, true, writer, |_| {}).unwrap();
    drop(reader);
    for _ in 0..30 {
        assert_eq!(queue.send("x\n".to_owned()), Ok(()));
        queue.flush();
    }
}

/// A writer whose first write fails with a full disk.
struct Disk(bool, Sender<Vec<u8>>);

impl Write for Disk {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if std::mem::replace(&mut self.0, false) {
            return Err(ErrorKind::StorageFull.into());
        }
        let _ = self.1.send(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn full_disk_loses_only_the_failed_write() {
    let (out, seen) = channel();
    let queue = LineQueue::start("test", 10, false, Disk(true, out), |_| {}).unwrap();
    queue.send("lost\n".to_owned()).unwrap();
    queue.flush();
    queue.send("kept\n".to_owned()).unwrap();
    assert_eq!(seen.recv_timeout(TIMEOUT), Ok(b"kept\n".to_vec()));
}

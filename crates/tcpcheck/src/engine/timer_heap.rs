//! The engine's timers: an indexed binary heap with one timer per check.

use lvs_core::time::Time;

/// The heap index of a check that has no timer.
const NO_TIMER: u32 = u32::MAX;

/// At most one timer for each check. Setting and removing one takes O(log n).
#[derive(Clone, Debug, Default)]
pub(crate) struct Timers {
    /// Checks as a binary heap, ordered by their times.
    heap: Vec<u32>,
    /// The due time and heap index of each check.
    slots: Vec<(Time, u32)>,
}

impl Timers {
    /// Sets or moves the timer of a check.
    pub(crate) fn set(&mut self, check: u32, at: Time) {
        let i = check as usize;
        if i >= self.slots.len() {
            self.slots.resize(i + 1, (Time::ZERO, NO_TIMER));
        }
        self.slots[i].0 = at;
        if self.slots[i].1 == NO_TIMER {
            self.slots[i].1 = self.heap.len() as u32;
            self.heap.push(check);
        }
        let index = self.slots[i].1 as usize;
        let index = self.sift_up(index);
        self.sift_down(index);
    }

    /// Removes the timer of a check, if it has one.
    pub(crate) fn remove(&mut self, check: u32) {
        let Some(&(_, index)) = self.slots.get(check as usize) else { return };
        if index == NO_TIMER {
            return;
        }
        self.slots[check as usize].1 = NO_TIMER;
        let last = self.heap.pop();
        if let Some(moved) = last.filter(|m| *m != check) {
            self.put(index as usize, moved);
            let index = self.sift_up(index as usize);
            self.sift_down(index);
        }
    }

    /// The time of the earliest timer.
    pub(crate) fn next(&self) -> Option<Time> {
        self.heap.first().map(|c| self.at(*c))
    }

    /// Removes the earliest timer if it is due, and returns its check.
    pub(crate) fn pop_due(&mut self, now: Time) -> Option<u32> {
        let first = *self.heap.first()?;
        if self.at(first) > now {
            return None;
        }
        self.remove(first);
        Some(first)
    }

    fn at(&self, check: u32) -> Time {
        self.slots[check as usize].0
    }

    fn put(&mut self, index: usize, check: u32) {
        self.heap[index] = check;
        self.slots[check as usize].1 = index as u32;
    }

    fn sift_up(&mut self, mut index: usize) -> usize {
        let check = self.heap[index];
        while index > 0 {
            let parent = (index - 1) / 2;
            if self.at(self.heap[parent]) <= self.at(check) {
                break;
            }
            self.put(index, self.heap[parent]);
            index = parent;
        }
        self.put(index, check);
        index
    }

    fn sift_down(&mut self, mut index: usize) {
        let check = self.heap[index];
        loop {
            let (left, right) = (2 * index + 1, 2 * index + 2);
            let Some(&first) = self.heap.get(left) else { break };
            let child = match self.heap.get(right) {
                Some(&second) if self.at(second) < self.at(first) => right,
                _ => left,
            };
            if self.at(check) <= self.at(self.heap[child]) {
                break;
            }
            self.put(index, self.heap[child]);
            index = child;
        }
        self.put(index, check);
    }
}

#[cfg(test)]
mod tests;

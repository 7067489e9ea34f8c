//! The syntax tree, stored as a flat list in which a block's statements follow the statement that opens it.

use super::Sources;
use super::lexer::Word;
use crate::conf::Place;
use crate::conf::limits::{MAX_BLOCK_DEPTH, MAX_WORDS};

/// A statement: its words and the extent of its block.
#[derive(Clone, Copy, Debug)]
struct Node {
    /// The index of the first word.
    words: u32,
    /// Number of words.
    count: u32,
    /// The index of the first node after this one and its descendants.
    end: u32,
    /// Whether the statement has a block.
    block: bool,
    /// The line of the closing brace.
    close: u32,
}

/// The statements of a configuration with all its includes.
#[derive(Debug, Default)]
pub(crate) struct Tree {
    words: Vec<Word>,
    nodes: Vec<Node>,
}

/// A cheaply copied reference to a statement in a tree.
#[derive(Clone, Copy)]
pub(crate) struct Stmt<'t> {
    tree: &'t Tree,
    sources: &'t Sources<'t>,
    node: Node,
    index: u32,
}

/// A structural error, which the reader reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyntaxError {
    /// A `{` without a statement.
    Open(Place),
    /// A `}` without a matching `{`.
    Close(Place),
    /// The `{` of this block is never closed. The second location is that of the block's last statement.
    Unclosed(Place, Place),
    /// A quote that is not closed on its line.
    Quote(Place),
    /// Blocks that are nested too deeply. Their contents are dropped.
    Deep(Place),
}

/// Builds a tree word by word.
#[derive(Debug, Default)]
pub(crate) struct Builder {
    tree: Tree,
    /// Open blocks: the node and the place of its `{`.
    open: Vec<(u32, Place)>,
    /// The statement under construction on this line.
    current: Option<u32>,
    /// The last complete statement without a block: a `{` on the next line belongs to it.
    last: Option<u32>,
    pub(crate) errors: Vec<SyntaxError>,
}

impl Builder {
    /// Adds a word of the current line.
    pub(crate) fn word(&mut self, word: Word, text: &str) {
        if !word.quoted {
            match text {
                "{" => return self.open(word.place),
                "}" => return self.close(word.place),
                _ => {}
            }
        }
        self.push(word);
    }

    fn push(&mut self, word: Word) {
        let node = *self.current.get_or_insert_with(|| self.tree.begin());
        self.tree.words.push(word);
        self.tree.nodes[node as usize].count += 1;
    }

    /// Returns true if the words so far exceed their limit.
    pub(crate) fn has_too_many_words(&self) -> bool {
        self.tree.has_too_many_words()
    }

    /// Returns the number of syntax errors if the text ended here.
    pub(crate) fn error_count(&self) -> usize {
        self.errors.len() + self.open.len()
    }

    /// Ends the current line and its statement.
    pub(crate) fn end_line(&mut self) {
        if self.current.is_some() {
            self.finish();
        }
    }

    /// Ends the statement that is being built.
    fn finish(&mut self) {
        if let Some(node) = self.current.take() {
            self.tree.nodes[node as usize].end = node + 1;
            self.last = Some(node);
        }
    }

    /// Opens a block for the preceding statement, on this line or the previous one.
    pub(crate) fn open(&mut self, place: Place) {
        self.finish();
        let owner = self.last.take().unwrap_or_else(|| {
            self.errors.push(SyntaxError::Open(place));
            self.tree.begin()
        });
        self.tree.nodes[owner as usize].block = true;
        if self.open.len() == MAX_BLOCK_DEPTH {
            self.errors.push(SyntaxError::Deep(place));
        }
        self.open.push((owner, place));
    }

    /// Closes the innermost block.
    pub(crate) fn close(&mut self, place: Place) {
        self.finish();
        self.last = None;
        match self.open.pop() {
            Some((node, _)) => {
                self.tree.nodes[node as usize].close = place.line;
                self.end_block(node);
            }
            None => self.errors.push(SyntaxError::Close(place)),
        }
    }

    fn end_block(&mut self, node: u32) {
        if self.open.len() >= MAX_BLOCK_DEPTH {
            // Drop the contents of a block that is nested too deeply.
            self.tree.nodes.truncate(node as usize + 1);
        }
        self.tree.nodes[node as usize].end = self.tree.nodes.len() as u32;
    }

    /// Finishes the tree and returns it with the syntax errors.
    pub(crate) fn end(mut self) -> (Tree, Vec<SyntaxError>) {
        self.end_line();
        while let Some((node, place)) = self.open.pop() {
            self.end_block(node);
            self.errors.push(SyntaxError::Unclosed(place, self.tree.last_statement(node)));
        }
        (self.tree, self.errors)
    }
}

impl Tree {
    /// Returns true if the words exceed their limit.
    pub(crate) fn has_too_many_words(&self) -> bool {
        self.words.len() > MAX_WORDS
    }

    /// Starts a statement and returns its index.
    fn begin(&mut self) -> u32 {
        let words = self.words.len() as u32;
        self.nodes.push(Node { words, count: 0, end: 0, block: false, close: 0 });
        self.nodes.len() as u32 - 1
    }

    /// Returns the location of the last statement in a block, which must extend to the end of the tree.
    fn last_statement(&self, block: u32) -> Place {
        let (mut next, mut last) = (block + 1, Place::NONE);
        while let Some(node) = self.nodes.get(next as usize) {
            last = self.words.get(node.words as usize).map_or(last, |word| word.place);
            next = node.end.max(next + 1);
        }
        last
    }

    /// If a block is never closed, nests the statements again as keepalived does: it ignores the `{` of a keyword that does
    /// not belong where it stands. The block after the missing `}` is merged into its predecessor, and later ones are intact.
    ///
    /// `inner` returns the kind of block that a keyword opens within another, or `None` if it does not belong there.
    pub(crate) fn recover_from_missing_braces<B: Copy>(
        &mut self,
        sources: &Sources<'_>,
        top: B,
        inner: impl Fn(B, &str) -> Option<B>,
    ) {
        if self.nodes.iter().all(|node| !node.block || node.close != 0) {
            return;
        }
        let (mut written, mut open): (Vec<Node>, Vec<(usize, B)>) = Default::default();
        for index in 0..=self.nodes.len() {
            while let Some(&block) = written.last().filter(|block| block.end as usize == index) {
                written.pop();
                if let Some((at, _)) = open.pop() {
                    (self.nodes[at].end, self.nodes[at].close) = (index as u32, block.close);
                }
            }
            let Some(&node) = self.nodes.get(index).filter(|node| node.block) else { continue };
            written.push(node);
            let key = Stmt { tree: self, sources, node, index: index as u32 }.key();
            match inner(open.last().map_or(top, |(_, kind)| *kind), key) {
                Some(kind) => open.push((index, kind)),
                None => self.nodes[index] = Node { end: index as u32 + 1, block: false, close: 0, ..node },
            }
        }
    }

    /// Returns the top-level statements.
    pub(crate) fn top<'t>(&'t self, sources: &'t Sources<'t>) -> impl Iterator<Item = Stmt<'t>> {
        Children { tree: self, sources, next: 0, end: self.nodes.len() as u32 }
    }
}

struct Children<'t> {
    tree: &'t Tree,
    sources: &'t Sources<'t>,
    next: u32,
    end: u32,
}

impl<'t> Iterator for Children<'t> {
    type Item = Stmt<'t>;

    fn next(&mut self) -> Option<Stmt<'t>> {
        if self.next >= self.end {
            return None;
        }
        let index = self.next;
        let node = self.tree.nodes[index as usize];
        self.next = node.end.max(index + 1);
        Some(Stmt { tree: self.tree, sources: self.sources, node, index })
    }
}

impl<'t> Stmt<'t> {
    /// Returns the number of words, including the keyword. It is 0 only for a block without a keyword.
    pub(crate) fn len(self) -> usize {
        self.node.count as usize
    }

    /// Returns the statement's last line, which for a block is that of its closing brace.
    pub(crate) fn last_line(self) -> u32 {
        self.node.close.max(self.place(0).line)
    }

    /// Returns true if the statement has a block.
    pub(crate) fn has_block(self) -> bool {
        self.node.block
    }

    /// Returns the statements in this statement's block.
    pub(crate) fn children(self) -> impl Iterator<Item = Stmt<'t>> {
        Children { tree: self.tree, sources: self.sources, next: self.index + 1, end: self.node.end }
    }

    fn words(self) -> &'t [Word] {
        let from = self.node.words as usize;
        &self.tree.words[from..from + self.node.count as usize]
    }

    /// Returns word `n` without its quotes and without interpreting backslashes. The keyword is word 0.
    pub(crate) fn get(self, n: usize) -> Option<&'t str> {
        self.words().get(n).map(|w| {
            let raw = raw(self.sources, w);
            if !w.quoted {
                return raw;
            }
            raw[1..].split('"').next().unwrap_or_default()
        })
    }

    /// Returns the keyword, which is empty for a block without one.
    pub(crate) fn key(self) -> &'t str {
        self.get(0).unwrap_or("")
    }

    /// Returns the location of word `n`, or of the last word if there are fewer.
    pub(crate) fn place(self, n: usize) -> Place {
        let words = self.words();
        words.get(n).or(words.last()).map_or(Place::NONE, |w| w.place)
    }

    /// Returns the location of the word at or after a byte offset in [`Stmt::rest`] from word `n`.
    pub(crate) fn place_at(self, n: usize, byte: usize) -> Place {
        let words = &self.words()[n.min(self.len())..];
        let from = words.first().map_or(0, |w| w.start as usize);
        words
            .iter()
            .find(|w| w.start as usize >= from + byte)
            .or(words.last())
            .map_or(Place::NONE, |w| w.place)
    }

    /// Returns the source text from word `n` to the last word, including quotes.
    pub(crate) fn rest(self, n: usize) -> &'t str {
        let words = self.words();
        match (words.get(n), words.last()) {
            (Some(first), Some(last)) if first.buf == last.buf => {
                let text = self.sources.text(first.buf);
                &text[first.start as usize..(last.start + last.len) as usize]
            }
            _ => "",
        }
    }
}

fn raw<'s>(sources: &'s Sources<'_>, word: &Word) -> &'s str {
    let from = word.start as usize;
    &sources.text(word.buf)[from..from + word.len as usize]
}

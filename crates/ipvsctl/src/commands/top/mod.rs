//! `ipvsctl top`: services and servers with their connections and traffic, live or once.
//!
//! `rates_and_sorting` turns samples of the table into rows, `columns` lays them out, and `screen` handles keys and drawing. The
//! display needs only five escape sequences, so it uses no terminal library.

mod columns;
mod command;
mod down_servers;
mod rates_and_sorting;
mod screen;

pub(crate) use command::{Args, run};

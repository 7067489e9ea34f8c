//! keepalived's formats for the programs that read them: its log lines, its dump file and its SNMP tables.

pub(crate) mod dump;
pub(crate) mod log_lines;
pub(crate) mod snmp_tables;

#[cfg(test)]
mod tests;

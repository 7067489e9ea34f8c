//! keepalived's formats for the programs that read them: its log lines, its dump file, its SNMP tables and `genhash`.

pub(crate) mod dump;
pub(crate) mod genhash;
pub(crate) mod log_lines;
pub(crate) mod snmp_tables;

#[cfg(test)]
mod tests;

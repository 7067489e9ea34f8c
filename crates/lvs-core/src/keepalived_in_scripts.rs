//! Finds commands in a script that stop, kill or look for keepalived.
//!
//! This is a heuristic over lines and words, for shell scripts and for command strings in other languages.

use std::collections::HashSet;

const NAME: &str = "keepalived";

/// Programs that address a service or a process by name.
const PROCESS_TOOLS: [&str; 12] = [
    "invoke-rc.d",
    "killall",
    "monit",
    "pgrep",
    "pidof",
    "pkill",
    "ps",
    "rc-service",
    "rcctl",
    "service",
    "supervisorctl",
    "systemctl",
];

/// Programs that only print their arguments.
const PRINTERS: [&str; 4] = ["echo", "logger", "print", "printf"];

/// Returns the number of the first line, from 1, that addresses keepalived's service, process or pid file.
pub(crate) fn find_keepalived_use(script: &str) -> Option<usize> {
    let mut variables = HashSet::new();
    let found = script.lines().position(|line| {
        // `grep [k]eepalived` keeps grep from finding itself.
        let code = without_comment(line).replace(['[', ']', '{', '}'], "");
        variables.extend(code.split([';', ' ', '\t']).filter_map(variable_with_name));
        let lists_processes = words(&code).any(|word| program(word) == "ps");
        code.split([';', '&', '|', '`'])
            .flat_map(|command| command.split("$("))
            .any(|command| uses_keepalived(&words(command).collect::<Vec<_>>(), lists_processes, &variables))
    });
    found.map(|index| index + 1)
}

fn uses_keepalived(words: &[&str], lists_processes: bool, variables: &HashSet<String>) -> bool {
    let first = words.iter().find(|word| !["then", "else", "do"].contains(word));
    if first.is_some_and(|word| PRINTERS.contains(&program(word))) {
        return false;
    }
    let is_file = |word: &&str| word.ends_with("init.d/keepalived") || word.ends_with("/keepalived.pid");
    let is_tool = |word: &&str| {
        let is_search = lists_processes && program(word).ends_with("grep") && !words.contains(&"-v");
        is_search || PROCESS_TOOLS.contains(&program(word))
    };
    let names_keepalived =
        |word: &&str| is_name(word) || variables.contains(word.trim_end_matches(".service"));
    words.iter().any(is_file) || words.iter().skip_while(|word| !is_tool(word)).any(names_keepalived)
}

/// Returns `$SERVICE` for `SERVICE=keepalived`.
fn variable_with_name(word: &str) -> Option<String> {
    let (variable, value) = word.split_once('=')?;
    is_name(value.trim_matches(['"', '\''])).then(|| format!("${variable}"))
}

fn is_name(word: &str) -> bool {
    let word = word.trim_matches(['^', '$']);
    word.trim_end_matches(".service") == NAME || word.ends_with("bin/keepalived")
}

fn without_comment(line: &str) -> &str {
    let starts_word = |at: &usize| line[..*at].chars().next_back().is_none_or(char::is_whitespace);
    line.match_indices('#').map(|(at, _)| at).find(starts_word).map_or(line, |at| &line[..at])
}

fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split(|c: char| c.is_whitespace() || "\"'`(),=<>;|&".contains(c)).filter(|word| !word.is_empty())
}

fn program(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_commands_that_address_keepalived() {
        for line in [
            "systemctl stop keepalived",
            "  sudo /usr/bin/systemctl --no-block restart keepalived.service # give up",
            "if ! pidof nginx; then killall -9 keepalived; fi",
            "pidof haproxy || service keepalived stop",
            "/etc/init.d/keepalived stop",
            "/etc/rc.d/init.d/keepalived stop",
            "pkill -f '/usr/sbin/keepalived'",
            "kill $(cat /var/run/keepalived.pid)",
            "kill -9 `pgrep '^keepalived$'`",
            "echo $(pidof keepalived) >/run/seen",
            "n=$(ps -C keepalived --no-header | wc -l)",
            "ps aux | grep [k]eepalived | grep -v grep",
            "subprocess.run([\"systemctl\", \"stop\", \"keepalived\"])",
            "os.system('killall keepalived')",
            "S=\"keepalived\"; systemctl stop ${S}.service",
        ] {
            assert_eq!(find_keepalived_use(&format!("#!/bin/sh\n{line}\n")), Some(2), "{line}");
        }
    }

    #[test]
    fn ignores_other_mentions_of_the_name() {
        for line in [
            "# systemctl stop keepalived",
            "exit 1 # instead of killall keepalived",
            "systemctl restart nginx >>/etc/keepalived/log",
            "systemctl is-active haproxy || logger -t keepalived down",
            "if true; then echo 'run systemctl stop keepalived'; fi",
            "ps aux | grep nginx | grep -v keepalived",
            "grep keepalived /var/log/syslog",
            "systemctl start keepalived-exporter",
            "TAG=keepalived; logger -t $TAG up; systemctl start $OTHER",
        ] {
            assert_eq!(find_keepalived_use(line), None, "{line}");
        }
    }
}

# Builds the six commands and the lab.
build:
    cargo build --workspace --bins

# Runs the unit tests, and lab tests of each command and of a whole cluster.
test:
    ./scripts/test

# Runs the lints: format, clippy, layers, shell scripts and man pages.
check:
    ./scripts/test lint

# Runs the tests that need IPVS on a real kernel, or one: just lab cluster NAME.
lab file="" name="":
    {{ if file == "" { "./scripts/test lab" } else { "cargo test -p lab --test " + file + " " + name } }}

# Runs a live demo cluster: just demo [--config FILE] [--peer].
demo *options:
    ./scripts/demo {{options}}

# Benchmarks against keepalived and ipvsadm: just bench [PART...].
bench *parts:
    ./scripts/bench {{parts}}

# Installs the commands, man pages and units: just install --prefix /usr/local.
install *options:
    ./scripts/install {{options}}

# Fuzzes the parsers: just fuzz [TARGET|all] [SECONDS].
fuzz *what:
    ./scripts/fuzz {{what}}

# Shows a man page from the sources: just man vrrpd.8.
man page:
    man ./man/{{page}}

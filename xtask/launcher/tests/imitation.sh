#!/bin/sh
# Imitates `cargo run --package=xtask` if it is named `cargo`, and the system's launcher for browsers otherwise.
# A command of xtask runs until the file COMMAND.status contains its exit status, or for at most ten minutes.
set -eu
if [ "${0##*/}" != cargo ]; then
    echo "$1" >>opened
    exit
fi
while [ "$1" != -- ]; do shift; done
shift
echo $$ >"$1.pid"
echo "$*" >>commands
for _ in $(seq 6000); do
    [ ! -s "$1.status" ] || break
    sleep 0.1
done
status=$(cat "$1.status")
[ "$status" = 0 ] || echo "error: $1 failed" >&2
exit "$status"

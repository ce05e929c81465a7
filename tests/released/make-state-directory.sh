#!/bin/sh
# Generates the state directory of a named and an unnamed node that were killed: sh tests/released/make-state-directory.sh BINARY DIRECTORY
# The unnamed node stores the host name. Uses the ports 7790 and 7791.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
cd "$work"
. "$scripts/isolate.sh"
"$program" run --name keeper --listen 127.0.0.1:7790 2>>log &
processes=$!
"$program" run --listen 127.0.0.1:7791 2>>log &
processes="$! $processes"
trap 'kill -KILL $processes; rm -r "$work"' EXIT

for port in 7790 7791; do
    export RUMORMILL_URL="http://127.0.0.1:$port"
    until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done
    "$program" set port "$port"
    "$program" service add db --port 5432
done

kill -STOP $processes
# The file `reserve` is a megabyte of random bytes that only occupy space.
tar --create --owner 0 --group 0 --numeric-owner --exclude reserve --directory "$HOME" state |
    gzip --best --no-name >"$folder/state-directory.tar.gz"

#!/bin/sh
# Generates the files of a node that was killed with commits in its log: sh tests/released/make-log.sh BINARY DIRECTORY
# The files are written to the subdirectory `log`. Uses the port 7790.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
cd "$work"
. "$scripts/isolate.sh"
start() {
    "$program" run --name keeper --listen 127.0.0.1:7790 --data-dir keeper 2>>log &
    process=$!
    until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done
}
trap 'kill -KILL $process; rm -r "$work"' EXIT

start
"$program" set kept 1
"$program" set replaced old
"$program" set deleted 1
# A stop moves these commits into the database.
kill $process
wait $process

start
"$program" set replaced new
"$program" del deleted
"$program" set added 2

kill -STOP $process
pack_store keeper "$folder/log"

#!/bin/sh
# Generates the files of both sides of a dismissed hold: sh tests/released/make-dismissal.sh BINARY DIRECTORY
# The files are written to the subdirectory `dismissal`. Uses the ports 7790 and 7791.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
cd "$work"
. "$scripts/isolate.sh"
restored_url=http://127.0.0.1:7791
"$program" run --name keeper --listen 127.0.0.1:7790 --data-dir keeper 2>>log &
processes=$!
trap 'kill -KILL $processes; rm -r "$work"' EXIT
until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done
"$program" set color blue
"$program" backup --output backup.jsonl
"$program" set color green

"$program" run --name restored --listen 127.0.0.1:7791 --data-dir restored 2>>log &
processes="$! $processes"
until curl --silent --fail --output answer "$restored_url/readyz"; do sleep 0.1; done
"$program" restore backup.jsonl --url "$restored_url"
# The command fails, because the other node is held back.
"$program" join "$RUMORMILL_URL" --url "$restored_url" || [ $? = 1 ]
until "$program" held --json | grep -q '"held_by":"restored"'; do sleep 0.1; done
"$program" held dismiss
# Leaves time for the nodes' next commits.
sleep 4

kill -STOP $processes
for node in keeper restored; do
    pack_store "$node" "$folder/dismissal/$node"
done

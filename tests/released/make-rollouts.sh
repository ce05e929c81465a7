#!/bin/sh
# Generates the files of a machine that lost power during a rollout: sh tests/released/make-rollouts.sh BINARY DIRECTORY
# The directory must contain node.yaml. The files are written to its subdirectory `rollouts`. Uses the port 7790.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
cd "$work"
. "$scripts/isolate.sh"
"$program" run --listen 127.0.0.1:7790 --data-dir data --config "$folder/node.yaml" 2>>log &
processes=$!
trap 'kill -KILL $processes; rm -r "$work"' EXIT
until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done

"$program" service add api --persist --check-http "$RUMORMILL_URL/healthz" --check-tcp 127.0.0.1:7790 \
    --check-interval-ms 1000 --check-failures 2
for key in committed failed running; do
    "$program" set "app/$key" old
done
echo '{{ key("app/committed") }} {{ key("app/failed") }} {{ key("app/running") }}' >app.j2
"$program" render app.j2 app.conf --staged shop --check 'grep -v bad {}' --exec true 2>>log &
processes="$! $processes"
"$program" watch app/ --staged shop --state watch-state --exec true 2>>log &
processes="$! $processes"

start() {
    until "$program" rollout start "$@" --service shop --dry-run >>log 2>&1; do sleep 0.1; done
    "$program" rollout start "$@" --service shop --yes
}
until [ -f app.conf ] && [ -f watch-state ]; do sleep 0.1; done
start app/committed new --soak 1s
start app/failed bad --soak 1s || [ $? = 1 ]
start app/running new --soak 10m --deadline 15m --detach
until grep -q 'new old new' app.conf && grep -qs app/running .watch-state.stable; do sleep 0.1; done
# Leaves time for the node's next commit.
sleep 4

mkdir -p "$folder/rollouts"
"$program" rollout list --json >"$folder/rollouts/list.json"
kill -STOP $processes
cp app.j2 app.conf .app.conf.stable watch-state .watch-state.stable data/rollouts.json data/instances.json \
    data/history.log "$folder/rollouts"
pack_store data "$folder/rollouts"

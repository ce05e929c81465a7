#!/bin/sh
# Generates the files of a machine that lost power during a trial: sh tests/released/make-deployments.sh BINARY DIRECTORY
# The directory must contain node.yaml. The files are written to its subdirectory `deployments`. Uses the ports 7790 and 7792.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
# Inventory reports contain this path.
work=/tmp/rumormill-release
umask 022
mkdir "$work"
cd "$work"
. "$scripts/isolate.sh"
"$program" run --listen 127.0.0.1:7790 --consul 127.0.0.1:7792 --data-dir data --config "$folder/node.yaml" 2>>log &
processes=$!
trap 'kill -KILL $processes; rm -r "$work"' EXIT
until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done

"$program" service add rpc --persist --check-grpc 127.0.0.1:7790/shop.Cart --check-interval-ms 1000
"$program" service add legacy --persist
# The node rejects a script check, and keeps a stand-in for it.
curl --silent --output answer --request PUT --header "X-Consul-Token: $("$program" token --role admin)" \
    --data '{"ID": "script", "Name": "script", "ServiceID": "legacy", "Args": ["true"], "Interval": "10s"}' \
    http://127.0.0.1:7792/v1/agent/check/register

"$program" set shop/color blue
for revision in one two; do
    mkdir -p "$revision/bin"
    echo "$revision" >"$revision/state"
    echo '{{ key("shop/color") }}' >"$revision/color.j2"
    printf '\377\r\n' >"$revision/bin/run"
    chmod +x "$revision/bin/run"
    ln -s bin/run "$revision/link"
done

consume() {
    "$program" sync shop/conf "$@" --service shop 2>>log &
}
apply() {
    until "$program" deploy apply shop/conf "$1" --service shop --create --dry-run >>log 2>&1; do sleep 0.1; done
    "$program" deploy apply shop/conf "$1" --service shop --create --revision "$1" --soak "$2" --spread 1ms \
        --max-failures none --yes
    "$program" get shop/conf >"$1.json"
}
# Waits until $2 machines are in the state $1.
wait_for() {
    until [ "$("$program" deploy status shop/conf --json | grep -o "\"state\":\"$1\"" | wc -l)" = "$2" ]; do sleep 0.1; done
}
"$program" render one/color.j2 color --staged shop --exec true 2>>log &
processes="$! $processes"
consume current
processes="$! $processes"
consume rejected
absent=$!
consume trying
absent="$! $absent"
apply one 1s
wait_for current 3

# Two consumers miss the rollout, so they run their own trials.
kill $absent
wait $absent
apply two 20s
consume rejected --check false
processes="$! $processes"
wait_for rejected 1
wait_for current 1
consume trying
processes="$! $processes"
wait_for trying 1
until grep -q two trying/state; do sleep 0.1; done
# Leaves time for the node's next commit.
sleep 4

out="$folder/deployments"
mkdir -p "$out"
"$program" deploy status --json >"$out/inventory.json"
"$program" service list --json >"$out/services.json"
kill -STOP $processes
cp one.json two.json data/instances.json data/history.log data/rollouts.json "$out"
pack_store data "$out"
# Git would not keep the permissions, which `sync` compares.
tar --create --owner 0 --group 0 --numeric-owner one two trying .trying.sync | gzip --best --no-name >"$out/directories.tar.gz"

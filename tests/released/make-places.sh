#!/bin/sh
# Generates the files of a hub whose machines have places: sh tests/released/make-places.sh BINARY DIRECTORY
# The files are written to the subdirectory `places`. Uses the ports 7790 and 7791.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
# Inventory reports contain this path.
work=/tmp/rumormill-places
umask 022
mkdir "$work"
cd "$work"
. "$scripts/isolate.sh"
leaf_url=http://127.0.0.1:7791
"$program" keygen --fleet-key-file fleet-key >>log
# Each bundle has its own service, so that no trial waits for another.
echo 'services:' >node.yaml
for name in passed stalled resumed; do
    echo "  - {name: $name, check: {command: ['true'], interval_ms: 1s}}" >>node.yaml
done
"$program" run --name keeper --listen 127.0.0.1:7790 --data-dir hub --config node.yaml --fleet-key-file fleet-key 2>>log &
processes=$!
consumer=
trap 'kill -KILL $processes $consumer; rm -r "$work"' EXIT
until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done
"$program" leaf add till --prefix shop/ --service stalled --service scale --hub "$RUMORMILL_URL" >till.leaf
"$program" run --leaf till.leaf --listen 127.0.0.1:7791 --data-dir leaf --config node.yaml 2>>log &
processes="$! $processes"
until curl --silent --fail --output answer "$leaf_url/readyz"; do sleep 0.1; done

# Deploys the revision $2 of the bundle $1 with one place, and a soak of $3.
apply() {
    mkdir -p bundle
    echo "$2" >bundle/state
    "$program" deploy apply "shop/$1" bundle --service "$1" --create --revision "$2" --soak "$3" \
        --no-canaries --max-failures 1 --spread 1ms --yes
}
# Installs the bundle $1 in the directory $2.
consume() {
    "$program" sync "shop/$1" "$2" --service "$1" --url "${3:-$RUMORMILL_URL}" 2>>log &
}
# Waits until the status of the key shop/$1 contains $2 exactly $3 times.
wait_for() {
    until [ "$("$program" deploy status "shop/$1" --json | grep -o "$2" | wc -l)" = "$3" ]; do sleep 0.1; done
}
wait_for_trial() {
    until grep -q two "$1/state"; do sleep 0.1; done
}
cut_off() {
    kill -KILL "$consumer"
    wait "$consumer" || true
    consumer=
}
for name in passed stalled resumed; do
    apply "$name" one 1s
done

# The leaf reports a health that 0.5.0 could not store.
"$program" set shop/unit kg
"$program" service add scale --health degraded --url "$leaf_url"
echo '{{ key("shop/unit") }}' >unit.j2
"$program" render unit.j2 unit --staged scale --url "$leaf_url" --exec true 2>>log &
processes="$! $processes"
wait_for unit '"health":"degraded"' 1

# A member passes its trial, and the leaf is still in its trial at the end.
consume passed passed
processes="$! $processes"
consume stalled stalled "$leaf_url"
processes="$! $processes"
wait_for passed '"state":"current"' 1
wait_for stalled '"state":"current"' 1
apply passed two 1s
apply stalled two 10m
wait_for_trial passed
wait_for_trial stalled
wait_for passed '"state":"current"' 1

# A consumer stops during its trial and stalls another. `deploy resume` frees the place, and no consumer takes it.
consume resumed waiting
consumer=$!
wait_for resumed '"state":"current"' 1
cut_off
consume resumed silent
consumer=$!
wait_for resumed '"state":"current"' 2
apply resumed two 10m
wait_for_trial silent
wait_for resumed '"state":"trying"' 1
cut_off
consume resumed waiting
consumer=$!
wait_for resumed '"is_stalled":true' 1
cut_off
"$program" deploy resume shop/resumed
# Leaves time for the hub's next commit.
sleep 4

out="$folder/places"
mkdir -p "$out"
kill -STOP $processes
cp node.yaml "$out"
pack_store hub "$out"
# Git would not keep the permissions, which `sync` compares.
tar --create --owner 0 --group 0 --numeric-owner passed .passed.sync | gzip --best --no-name >"$out/directories.tar.gz"

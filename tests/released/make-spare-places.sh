#!/bin/sh
# Generates the files of deployments to an unhealthy machine: sh tests/released/make-spare-places.sh BINARY DIRECTORY
# The files are written to the subdirectory `spare-places`. Uses the port 7790.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
# Inventory reports contain this path.
work=/tmp/rumormill-spare-places
umask 022
mkdir "$work"
cd "$work"
. "$scripts/isolate.sh"
# Each bundle has its own service, which is healthy while the file NAME.healthy exists.
echo 'services:' >node.yaml
for name in taken freed repaired; do
    echo "  - {name: $name, check: {command: [test, -f, $name.healthy], interval_ms: 1s}}" >>node.yaml
    touch "$name.healthy"
done
"$program" run --name keeper --listen 127.0.0.1:7790 --data-dir data --config node.yaml 2>>log &
node=$!
consumer=
trap 'kill -KILL $node $consumer; rm -r "$work"' EXIT
until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done

# Deploys the revision $2 of the bundle $1 with one place of each kind. Further arguments are passed on.
apply() {
    name=$1
    revision=$2
    shift 2
    mkdir -p bundle
    echo "$revision" >bundle/state
    "$program" deploy apply "shop/$name" bundle --service "$name" --create --revision "$revision" \
        --no-canaries --max-failures 1 --spread 1ms --yes "$@"
}
# Starts to install the bundle $1 in the directory $2, and waits until that has the revision $3.
consume() {
    "$program" sync "shop/$1" "$2" --service "$1" 2>>log &
    consumer=$!
    until grep -qs "$3" "$2/state"; do sleep 0.1; done
}
# Waits until the status of the key shop/$1 contains $2 exactly $3 times.
wait_for() {
    until [ "$("$program" deploy status "shop/$1" --json | grep -o "$2" | wc -l)" = "$3" ]; do sleep 0.1; done
}
# Breaks the service $1, deploys its second revision, and waits until the directory $1 is on trial. Further arguments are passed on.
start_trial() {
    bundle=$1
    shift
    rm "$bundle.healthy"
    until "$program" service list "$bundle" --json | grep -q '"health":"down"'; do sleep 0.1; done
    apply "$bundle" two --warm-up 5m "$@"
    until grep -q two "$bundle/state"; do sleep 0.1; done
    wait_for "$bundle" '"state":"trying"' 1
}
cut_off() {
    kill -KILL "$consumer"
    wait "$consumer" || true
    consumer=
}
for name in taken freed repaired; do
    apply "$name" one --soak 1s
done

# A consumer stops during its trial, and keeps the only spare place.
consume taken taken one
wait_for taken '"state":"current"' 1
start_trial taken
cut_off

# The same stalls another consumer. `deploy resume --stalled` frees the place, and no consumer takes it.
consume freed waiting one
wait_for freed '"state":"current"' 1
cut_off
consume freed freed one
wait_for freed '"state":"current"' 2
start_trial freed
cut_off
consume freed waiting one
wait_for freed '"is_stalled":true' 1
cut_off
"$program" deploy resume --stalled shop/freed

# With `--repair`, the trial needs no place.
consume repaired repaired one
wait_for repaired '"state":"current"' 1
start_trial repaired --repair
cut_off
# Leaves time for the node's next commit.
sleep 4

out="$folder/spare-places"
mkdir -p "$out"
kill -STOP $node
cp node.yaml data/history.log "$out"
pack_store data "$out"
# Git would not keep the permissions, which `sync` compares.
tar --create --owner 0 --group 0 --numeric-owner taken .taken.sync | gzip --best --no-name >"$out/directories.tar.gz"

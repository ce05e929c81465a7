#!/bin/sh
# Generates the files of a restored hub and its leaf: sh tests/released/make-fleet.sh BINARY DIRECTORY
# The files are written to the subdirectory `fleet`. Uses the ports 7790 and 7791.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
# Inventory reports contain this path.
work=/tmp/rumormill-fleet
umask 022
mkdir "$work"
cd "$work"
. "$scripts/isolate.sh"
leaf_url=http://127.0.0.1:7791
"$program" keygen --fleet-key-file test-fleet-key >>log
"$program" run --name keeper --listen 127.0.0.1:7790 --data-dir hub --fleet-key-file test-fleet-key 2>>log &
processes=$!
trap 'kill -KILL $processes; rm -r "$work"' EXIT
until curl --silent --fail --output answer "$RUMORMILL_URL/readyz"; do sleep 0.1; done

# The restore begins an epoch.
echo '{"key": "shop/color", "kind": "register", "value": "blue"}' >lost.jsonl
"$program" restore lost.jsonl
"$program" set office/color green

mkdir marked
echo private >marked/secret
echo '{{ literal }}' >marked/other.j2
echo '{{ key("shop/color") }}' >marked/color.j2
cp -R marked large
# More than 2 MiB needs chunks, and repeated lines keep them small.
yes filler | head -n 300000 >large/filler
apply() {
    "$program" deploy apply "shop/$1" "$1" --service shop --create --revision "$2" --private secret --literal other.j2 \
        --no-canaries --try-keys --max-failures 2 --soak 1s --spread 1ms --yes
}
apply marked one
for revision in one two; do
    echo "$revision" >large/state
    apply large "$revision"
done

for name in till removed; do
    "$program" leaf add "$name" --prefix shop/ --service shop --hub "$RUMORMILL_URL" >"$name.leaf"
done
"$program" leaf remove removed
echo 'services: [{name: shop, check: {command: ["true"], interval_ms: 1000}}]' >leaf.yaml
"$program" run --leaf till.leaf --listen 127.0.0.1:7791 --data-dir leaf --config leaf.yaml 2>>log &
processes="$! $processes"
until curl --silent --fail --output answer "$leaf_url/readyz"; do sleep 0.1; done
"$program" sync shop/large live --service shop --url "$leaf_url" 2>>log &
processes="$! $processes"
until "$program" deploy status shop/large --json | grep -q '"state":"current"'; do sleep 0.1; done
# Leaves time for the nodes' next commits.
sleep 4

out="$folder/fleet"
mkdir -p "$out"
"$program" backup >"$out/backup.jsonl"
"$program" held --json >"$out/held.json"
"$program" leaf list --json >"$out/leaves.json"
"$program" deploy status shop/large --json >"$out/inventory.json"
kill -STOP $processes
cp test-fleet-key till.leaf removed.leaf "$out"
for node in hub leaf; do
    pack_store "$node" "$out/$node"
    for file in history.log instances.json rollouts.json; do
        [ ! -f "$node/$file" ] || cp "$node/$file" "$out/$node"
    done
done
# Git would not keep the permissions, which `sync` compares.
tar --create --owner 0 --group 0 --numeric-owner marked large live .live.sync | gzip --best --no-name >"$out/directories.tar.gz"

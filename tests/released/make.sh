#!/bin/sh
# Generates the fixtures of a release with that release's binary: sh tests/released/make.sh BINARY DIRECTORY
# The directory must contain scenario.yaml, node.yaml and template.j2. Uses the ports 7790 and 7791.
set -eu
program=$(realpath "$1")
folder=$(realpath "$2")
scripts=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
. "$scripts/isolate.sh"

run() {
    "$program" run --drain-ms 0 "$@" 2>>"$work/log" &
}
run --name keeper --listen 127.0.0.1:7790 --data-dir "$work/data" --config "$folder/node.yaml"
keeper=$!
run --name helper --listen 127.0.0.1:7791 --data-dir "$work/helper"
helper=$!
trap 'kill $keeper $helper 2>>"$work/log" || true; rm -r "$work"' EXIT
for port in 7790 7791; do
    until curl --silent --fail --output "$work/answer" "http://127.0.0.1:$port/readyz"; do sleep 0.1; done
done
# The nodes have not met yet, so these writes conflict.
"$program" set mode loser --url http://127.0.0.1:7791
"$program" set mode winner
"$program" join "$RUMORMILL_URL" --merge --url http://127.0.0.1:7791
until [ "$("$program" members --json 2>>"$work/log" | grep -o '"status":"alive"' | wc -l)" = 2 ]; do sleep 0.1; done

token=$("$program" token --role write)
write() {
    curl --silent --fail --output "$work/answer" --request "$1" --header "Authorization: Bearer $token" --json "$3" \
        "$RUMORMILL_URL/api/v1/$2"
}
"$program" set color blue
"$program" set limits '{"max": 10, "on": true, "share": 0.25, "none": null}' --value-json
"$program" set big 12345678901234567890 --value-json
"$program" set 'größe/with space' 'two
lines'
"$program" set gone 1
"$program" del gone
"$program" incr visits 44
"$program" incr visits -2 --url http://127.0.0.1:7791
write PUT keys/draft '{"value": ["a", "b"], "kind": "conflict"}'
write POST sets/team '{"add": "ada"}'
write POST sets/team '{"add": [1]}'
write POST sets/team '{"add": "bob"}'
write POST sets/team '{"remove": "bob"}'
write PUT keys/lease '{"value": 1, "ttl_ms": 31536000000}'
write PUT keys/over '{"value": 1, "ttl_ms": 3000}'
"$program" revoke "$token"
"$program" set app/big 12345678901234567890123 --value-json
"$program" set 'app/größe 1' 'two
lines'
"$program" set app/limits '{"max": 10, "share": 0.25}' --value-json
cp "$RUMORMILL_KEY_FILE" "$folder/test-cluster-key"
"$program" token --role write --name deploy-bot --prefix app/ --prefix web/ >"$folder/scoped-token"
scoped=$(cat "$folder/scoped-token")
"$program" set web/pool 10 --value-json
"$program" set web/pool 20 --value-json --token "$scoped"
"$program" del web/pool --token "$scoped"
"$program" set web/pool 30 --value-json
printf '\000\377old' | "$program" set web/logo - --bytes
printf '\000\377new' | "$program" set web/logo - --bytes
"$program" set password leaked
"$program" set password rotated
"$program" history password --purge --yes
"$program" service add db --port 5432 --persist
"$program" service add search --id search:1 --address 192.0.2.7 --port 9200 --tag version=1 --label canary \
    --health degraded --reason reindexing --persist
until "$program" history mode | grep -q loser; do sleep 0.1; done
until [ "$("$program" get visits)" = 42 ]; do sleep 0.1; done
"$program" backup >"$folder/backup.jsonl"

kill $helper
wait $helper
until "$program" render "$folder/template.j2" - | grep -q :8080; do sleep 0.1; done
"$program" render "$folder/template.j2" - >"$folder/template.out"
"$program" watch app/ --state "$work/watch-state" --exec true 2>>"$work/log" &
watcher=$!
until [ "$(grep -sc '"done":"' "$work/watch-state")" = 3 ]; do sleep 0.1; done
cp "$work/watch-state" "$folder/watch-state"
kill $watcher
wait $watcher
sleep 4
"$program" history --prefix '' --json >"$folder/history.json"
"$program" service list --json >"$folder/services.json"
kill $keeper
wait $keeper
trap 'rm -r "$work"' EXIT
cp "$work/data/history.log" "$work/data/instances.json" "$folder"
pack_store "$work/data" "$folder"
"$program" sim run "$folder/scenario.yaml" --trace "$work/recording.jsonl"
gzip --best --no-name --stdout "$work/recording.jsonl" >"$folder/recording.jsonl.gz"

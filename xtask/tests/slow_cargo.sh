#!/bin/sh
# Imitates cargo, with a build that takes 20 seconds.
if [ "$1" = metadata ]; then
    echo '{"target_directory": "missing"}'
    exit
fi
echo started
for _ in $(seq 200); do sleep 0.1; done
echo finished

# Keeps the processes of a script that sources this file away from the user's files, and generates their cluster key.
# The script must have set `program`, and `work` to its temporary directory.
export HOME="$work/home"
export XDG_CONFIG_HOME="$HOME/config"
export XDG_STATE_HOME="$HOME/state"
export XDG_DATA_HOME="$HOME/data"
export RUMORMILL_KEY_FILE="$work/cluster-key"
export RUMORMILL_URL=http://127.0.0.1:7790
"$program" keygen >"$work/log"

# Keeps the processes of a script that sources this file away from the user's files, and generates their cluster key.
# The script must have set `program`, and `work` to its temporary directory.
export HOME="$work/home"
export XDG_CONFIG_HOME="$HOME/config"
export XDG_STATE_HOME="$HOME/state"
export XDG_DATA_HOME="$HOME/data"
export RUMORMILL_KEY_FILE="$work/cluster-key"
export RUMORMILL_URL=http://127.0.0.1:7790
"$program" keygen >"$work/log"

# Compresses the database and the log of the data directory $1 into the directory $2.
pack_store() {
    mkdir -p "$2"
    for file in state.redb state.wal; do
        gzip --best --no-name --stdout "$1/$file" >"$2/$file.gz"
    done
}

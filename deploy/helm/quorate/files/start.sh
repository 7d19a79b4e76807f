# Starts one pod's node. Founders use the replicas file; later pods join through a ready pod.
set -eu
config=/run/quorate/config

is_outgrown=false
if grep -q "^$POD_NAME " $config/replicas.txt; then
  set -- $config/replicas.txt "$@"
  # A sole founder has no peer in the replicas file, so only its volume knows of the later pods.
  if [ "$(grep -c . $config/replicas.txt)" = 1 ] && [ "$(cat $config/pods)" != 1 ]; then
    is_outgrown=true
  fi
else
  set -- --join "$SEED" --host "$POD_HOST" "$@"
fi

# The volume records the label, so a restart does not discard the rebuilt data. The node resumes an
# interrupted rebuild without the flag, provided that it has created its state file.
if [ -f "$config/rebuild-$POD_NAME" ]; then
  label=$(cat "$config/rebuild-$POD_NAME")
  applied=/var/lib/quorate/rebuild-labels
  if ! grep -sqxF -- "$label" $applied || [ ! -e "$QUORATE_DATA_DIR/state" ]; then
    printf '%s\n' "$label" >>$applied
    sync $applied /var/lib/quorate
    set -- "$@" --rebuild
  else
    echo "rebuild label $label was already used; to start another rebuild, set a new label" >&2
  fi
  # A seed is needed even to resume a rebuild.
  if $is_outgrown; then
    set -- "$@" --join "$SEED" --host "$POD_HOST"
  fi
elif $is_outgrown && [ ! -e "$QUORATE_DATA_DIR/state" ]; then
  echo "$POD_NAME has no data, and as the only founder it would create a new cluster:" \
    "if its volume is lost, set rebuild.$POD_NAME=LABEL, so that it starts with --rebuild;" \
    "if this is a new cluster, set replicas=1, and raise that once the pod is ready" >&2
  exit 2
fi

# Compaction needs a stopped node, so the operator requests it for the next start. The request is
# removed first, so that a compaction that fails or outlasts the startup probe is not repeated.
if [ -e /var/lib/quorate/compact ]; then
  rm /var/lib/quorate/compact
  quorate compact "$QUORATE_DATA_DIR" || echo 'compaction failed; starting the node anyway' >&2
fi
# Frees the partial copy of a killed compaction. After --temp-dir, data.mdb may link to a copy.
[ -L "$QUORATE_DATA_DIR/data.mdb" ] || rm -f "$QUORATE_DATA_DIR"/*.compacted*

exec quorate replica "$POD_NAME" 9090 "$@"

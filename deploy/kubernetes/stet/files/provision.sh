# Creates the cluster once each of the first POD_COUNT pods has answered that it belongs to none.
# A silent pod may hold a cluster, so the script waits for it without a limit.
trap 'exit 1' TERM

if [ -z "$PERMIT" ]; then
  echo "Only an installation creates a cluster, and this is a rollback."
  exit 0
fi

provision() {
  address="http://$NAME-$1.$DOMAIN:5122"
  shift
  stet cluster provision --address "$address" "$@"
}

while :; do
  # The count goes beyond POD_COUNT if somebody has scaled the StatefulSet meanwhile.
  empty=0
  while answer=$(provision "$empty" --dry-run --json 2>&1); do
    if echo "$answer" | grep -q '"isNew": *false'; then
      echo "The cluster exists already."
      exit 0
    fi
    empty=$((empty + 1))
  done
  if [ "$empty" -lt "$POD_COUNT" ]; then
    echo "Waiting for $NAME-$empty, which may belong to a cluster: $answer"
  elif [ "$empty" -eq 1 ]; then
    # The second pod raises the replication, even if it has started since the count.
    (export POD_IS_SINGLE=true && provision 0 --replication 1 --yes) && exit 0
  else
    provision 0 --yes && exit 0
  fi
  sleep 2
done

# Restores the store's backup into an empty volume. The arguments are options of "ozone backup restore".
# This script runs before every start of the pod, and never changes an existing store.
set -eu

# The report ends with advice on starting servers by hand. The chart starts them, with the keys in its secret.
restore() {
  repository=${OZONE_BACKUP_FROM:-${OZONE_BACKUP_TO:?the secret needs backup-to or backup-from}}
  report=$(ozone backup restore "$repository" "$@")
  echo "${report%%Settings, and keys that are kept in Vault*}Settings come from the chart's values, and keys from its secret."
  echo "The store is a trial${report##*The store is a trial}"
}

# If the other metadata servers have the store, this one has only lost its volume, and copies their metadata.
others_have_store() {
  local service=${POD_NAME%-0}
  for other in "$service-1.$service:9874" "$service-2.$service:9874"; do
    until curl -fsS --max-time 5 -o /dev/null "http://$other/healthz"; do sleep 2; done
    if curl -fs --max-time 5 -o /dev/null "http://$other/readyz"; then return 0; fi
  done
  return 1
}

# The servers use only the keys in the secret, so the secret must have all keys that the backup has brought.
require_keys() {
  local file=$1 entry=$2 configured=$3
  [ -e "$file" ] || return 0
  while read -r key remark || [ -n "$key" ]; do
    if [[ -z $remark && $key != "#"* && $configured != *"$(echo "$key" | cut -d: -f1,2)"* ]]; then
      echo "The backup has other keys than the secret. Set $entry to the output of this command, and delete all" \
        "pods of the store: kubectl exec $POD_NAME --container restore -- cat $file"
      sleep 3600
      exit 1
    fi
  done <"$file"
  rm "$file"
}

case $POD_NAME in
*-server-0)
  [ -e /data/om/table ] || restore /data "$@"
  require_keys /data/sse.key sse-keys "$OZONE_SSE_KEYS"
  ;;
*-om-0)
  dir=/data/metadata/om
  [ -e $dir/table ] || others_have_store || restore --om-dir $dir "$@"
  require_keys $dir/secret.key secret.key "$(cat /keys/secret.key)"
  require_keys $dir/sse.key sse-keys "$OZONE_SSE_KEYS"
  ;;
esac

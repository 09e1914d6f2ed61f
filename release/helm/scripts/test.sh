# Writes and reads an object in a bucket of its own, for "helm test". The arguments are the address of S3 and a folder.
set -euo pipefail
endpoint=$1
export MC_CONFIG_DIR=$2
# A certificate is for the public names, not for the service.
client() { mc --insecure "$@"; }

MC_HOST_store=$endpoint client ready store
printf '%s\n' "$ROOT_ACCESS_KEY" "$ROOT_SECRET_KEY" | client alias set store "$endpoint"
bucket=store/helm-test-$(date +%s)-$RANDOM
client mb "$bucket"
trap 'client rb --force "$bucket"' EXIT

written=$(seq 100000)
echo "$written" | client pipe "$bucket/numbers"
if [ "$(client cat "$bucket/numbers")" != "$written" ]; then
  echo "The object that was read differs from the one that was written."
  exit 1
fi
echo "The object was written and read."

# The script of each application has two functions. work stores data, and verify lets the application read the data.
# Both run in the same folder, where the file "settings" is the example from docs/guides/applications.md.
set -euxo pipefail

# eventually repeats a command until it succeeds, for two minutes.
eventually() {
	local end=$((SECONDS + 120))
	until "$@"; do
		test $SECONDS -lt $end
		sleep 0.2
	done
}

s3() { env $OPERATOR_ENV aws --endpoint-url "$ENDPOINT" "$@"; }

# These two empty the bucket with the application's own key.
empty_key_by_key() { s3 s3 rm --recursive "s3://$BUCKET"; }
empty_with_one_request() {
	s3 s3api list-objects-v2 --bucket "$BUCKET" --query '{Objects: Contents[].{Key: Key}}' >objects.json
	s3 s3api delete-objects --bucket "$BUCKET" --delete file://objects.json
}

undo_first_suggestion() { printf '1\nyes\n' | env $OPERATOR_ENV $OZONE undo "$BUCKET"; }

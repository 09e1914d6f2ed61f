# restic: a backup that is pruned, one that stays, and one during which the bucket is emptied.
source <(grep ^export settings)
export RESTIC_PASSWORD=password RESTIC_REPOSITORY=s3:$ENDPOINT/$BUCKET

is_locked() { test -n "$(restic list locks --no-lock)"; }

work() {
	mkdir documents
	head -c 1M /dev/urandom >documents/changing
	source settings
	head -c 1M /dev/urandom >documents/changing
	restic backup ~/documents
	restic forget --keep-last 1 --prune
	mkfifo input
	restic backup --stdin <>input &
	trap 'kill -9 $!; wait' EXIT
	eventually is_locked
	empty_with_one_request
	undo_first_suggestion | tee undo.log
	grep 'Left out as lock files: locks/' undo.log
}

verify() {
	restic check --read-data --no-cache # fails if the lock is back
	restic restore latest --no-cache --target restored
	diff -r documents "restored$HOME/documents"
}

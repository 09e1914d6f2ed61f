# Litestream replicates a SQLite database while rows are added.
sql() { sqlite3 -cmd '.timeout 60000' "$@"; }

restores() {
	rm -f restored.db*
	litestream restore -config settings -o restored.db "$PWD/app.db" &&
		test "$(sql restored.db 'select count(*) from numbers')" = "$1"
}

# has_compacted succeeds if only the newest file of level 0 is left.
has_compacted() { test "$(litestream ltx -config settings -level 0 "$PWD/app.db" | tail -n +2 | wc -l)" -le 1; }

work() {
	sql app.db 'pragma journal_mode = wal; create table numbers (n int)'
	# Its routine work, compacting and deleting files, would otherwise begin only after minutes.
	cat settings - >busy-settings <<-END
		levels: [{interval: 1s}]
		l0-retention: 1s
		l0-retention-check-interval: 1s
	END
	litestream replicate -config busy-settings &
	trap 'kill -9 $!; wait' EXIT
	for rows in 1000 2000 3000; do
		sql app.db 'insert into numbers select value from generate_series(1, 1000)'
		eventually restores $rows
		eventually has_compacted
	done
	empty_with_one_request
	kill -STOP $! # or it would upload missing files again from the database
	undo_first_suggestion | tee undo.log
	test "$(sed -n 's/^ 1 .* deleted \([0-9]*\) .*/\1/p' undo.log)" -ge "$(grep -c Key objects.json)" # one line has all
}

verify() {
	restores 3000
	test "$(sql restored.db 'pragma integrity_check')" = ok
}

# Litestream replicates a SQLite database while rows are added.
sql() { sqlite3 -cmd '.timeout 60000' "$@"; }

restores() {
	rm -f restored.db*
	litestream restore -config settings -o restored.db "$PWD/app.db" &&
		test "$(sql restored.db 'select count(*) from numbers')" = "$1"
}

work() {
	sql app.db 'pragma journal_mode = wal; create table numbers (n int)'
	litestream replicate -config settings &
	trap 'kill $!; wait' EXIT
	for rows in 1000 2000 3000; do
		sql app.db 'insert into numbers select value from generate_series(1, 1000)'
		eventually restores $rows
	done
}

verify() {
	restores 3000
	test "$(sql restored.db 'pragma integrity_check')" = ok
}

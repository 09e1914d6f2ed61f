# PostgreSQL with pgBackRest: three full backups, of which the first expires, and a recovery to a point in time.
PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -1):$PATH
export PGHOST=$PWD PGDATA=$PWD/database PGBACKREST_CONFIG=$PWD/settings PGBACKREST_STANZA=main
export PGBACKREST_PG1_SOCKET_PATH=$PWD PGBACKREST_LOCK_PATH=$PWD/locks PGBACKREST_SPOOL_PATH=$PWD/spool
export PGBACKREST_LOG_LEVEL_FILE=off PGBACKREST_START_FAST=y

as_postgres() { runuser -u postgres -- "$@"; }
sql() { as_postgres psql -At -c "$1"; }
trap 'as_postgres pg_ctl stop -m immediate || true; tail postgres.log' EXIT

work() {
	chown -R postgres .
	as_postgres initdb --no-sync --wal-segsize=1 --auth=trust
	cat >>database/postgresql.conf <<-END
		listen_addresses = ''
		unix_socket_directories = '$PWD'
		archive_mode = on
		archive_command = 'pgbackrest --stanza=main archive-push %p'
	END
	as_postgres pg_ctl start -l postgres.log
	as_postgres pgbackrest stanza-create
	sql 'create table numbers (n int)'
	for _ in 1 2 3; do
		as_postgres pgbackrest backup --type=full
		sql 'insert into numbers select generate_series(1, 1000)'
	done
	sql 'select now()' >moment
	sql 'delete from numbers'
	as_postgres pgbackrest check # waits until the log is in the store
	empty_key_by_key
	undo_first_suggestion
}

verify() {
	rm -r database
	latest=$(as_postgres pgbackrest info | sed -n 's/.*full backup: //p' | tail -1)
	as_postgres pgbackrest restore --set="$latest" --type=time --target="$(cat moment)" --archive-mode=off
	as_postgres pg_ctl start -l postgres.log
	eventually has_reached_the_moment
	test "$(sql 'select count(*) from numbers')" = 3000
	test "$(as_postgres pgbackrest info | grep -c 'full backup:')" = 2
}

has_reached_the_moment() { test "$(sql 'select pg_is_wal_replay_paused()')" = t; }

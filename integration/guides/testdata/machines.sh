# Pretends that folders are machines with the Debian package, for the tests of the tutorials.
# BIN has the programs, and PACKAGE the service files and settings of the package.
set -eu

# on_machine NUMBER makes the following commands use the files of that machine, and creates them at the first call.
on_machine() {
	N=$1 ROOT=$HOME/node$1
	if [ -d "$ROOT" ]; then return; fi
	mkdir -p "$ROOT"/{etc/ozone,var/lib/ozone,tmp,mnt/disk{1..5}/lost+found} "$HOME/.ozone"
	ln -s "$HOME/.ozone" "$ROOT/var/lib/ozone/.ozone" # where the command line finds a running server
	package_file ozone.env >"$ROOT/etc/ozone/ozone.env"
	package_file ozone-site.xml >"$ROOT/etc/ozone/ozone-site.xml"
	printf 'MINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD=password-%s\n' "$N" >"$ROOT/etc/ozone/administrator.env"
}

package_file() { sed -E "s,/(etc|var/lib)/ozone,$ROOT&,g; s,/usr/lib/ozone,$BIN," "$PACKAGE/$1"; }

chown() { ls -d "${@:3}" >/dev/null; } # there is only one user, but the files must exist

scp() { cp "$1" "$2" "$HOME/${3/:$ROOT/}"; }

systemctl() {
	local verb=$1 service
	for service in "${@:2}"; do
		if [ "$service" = --now ]; then continue; fi
		if [[ $verb = stop || $verb = restart ]]; then stop_service "$service"; fi
		if [ "$verb" != stop ]; then start_service "$service"; fi
	done
}

# start_service runs the command of a service with only the variables that its files set.
start_service() {
	local name line value command variables=(HOME="$ROOT/var/lib/ozone" MINIO_ADDRESS="$S3_ADDRESS")
	while IFS== read -r name value; do
		case $name in
		ExecStart) command=${value% \$MINIO_OPTS} ;; # no guide sets options
		Environment) variables+=("$value") ;;
		EnvironmentFile) while read -r line; do variables+=("${line//\"/}"); done < <(grep '^[A-Z]' "${value#-}") ;;
		esac
	done <<<"$(package_file "$1.service")"
	in_background "$1" env -i "${variables[@]}" $command
}

stop_service() {
	kill "$(cat "$ROOT/$1.pid")"
	wait "$(cat "$ROOT/$1.pid")"
}

# in_background NAME COMMAND... starts a server. Like a reader, it waits until "ozone server" has printed its addresses,
# or whom it is waiting for.
in_background() {
	: >"$ROOT/$1.log"
	"${@:2}" >>"$ROOT/$1.log" 2>&1 &
	echo $! >"$ROOT/$1.pid"
	if [ "$1" != ozone ]; then return; fi
	until grep -qE '^WebUI:|waiting: ' "$ROOT/$1.log"; do
		kill -0 $!
		sleep 0.05
	done
	cat "$ROOT/$1.log"
}

finish() {
	if [ $? != 0 ]; then tail -n 20 "$HOME"/node*/*.log || true; fi
	for server in $(jobs -p); do # an om that outlives its server would write while its folder is removed
		kill -STOP "$server" 2>/dev/null || continue
		kill -KILL $(cat /proc/"$server"/task/*/children 2>/dev/null) "$server" 2>/dev/null || true
	done
	wait
}
trap finish EXIT

on_machine 1

# The script of each application has two functions. work stores data, and verify lets the application read the data.
# Both run in the same folder, where the file "settings" is the example from docs/applications.md.
set -euxo pipefail

# eventually repeats a command until it succeeds, for two minutes.
eventually() {
	local end=$((SECONDS + 120))
	until "$@"; do
		test $SECONDS -lt $end
		sleep 0.2
	done
}

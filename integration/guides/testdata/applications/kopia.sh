# Kopia: two snapshots, of which the first expires, and a full maintenance.
export KOPIA_PASSWORD=password KOPIA_CHECK_FOR_UPDATES=false

work() {
	mkdir documents
	head -c 5M /dev/urandom >documents/changing
	source settings
	kopia snapshot delete --all-snapshots-for-source --delete ~/documents
	head -c 25M /dev/urandom >documents/changing
	kopia snapshot create ~/documents
	kopia maintenance run --full --safety=none
}

verify() {
	rm -rf restored
	kopia cache clear
	kopia snapshot verify --verify-files-percent=100
	kopia restore ~/documents restored
	diff -r documents restored
}

// Package testenv lets tests state which programs and privileges they need. Where one is
// missing, the test is skipped and names the command that installs it. With CI=true in the
// environment the test fails instead, so that a green CI run has lacked nothing.
package testenv

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// RabbitMQ is the path of the program that the tool rabbitmq-server stands for.
const RabbitMQ = "/usr/lib/rabbitmq/bin/rabbitmq-server"

// tool is a program that tests run and the Debian package that contains it.
type tool struct {
	name, deb string
	probe     []string // a command that succeeds if the tool works; nil: it is in PATH
	onlyLong  bool     // only long tests need it, so the gate neither needs nor installs it
}

func tools() []tool {
	return []tool{
		{name: "aws", deb: "awscli"},
		{name: "boto3", deb: "python3-boto3", probe: []string{"/usr/bin/python3", "-c", "import boto3"}},
		{name: "pytest-3", deb: "python3-pytest"},
		{name: "node", deb: "nodejs"},
		{name: "s3cmd", deb: "s3cmd"},
		{name: "rclone", deb: "rclone"},
		{name: "restic", deb: "restic"},
		{name: "pgbackrest", deb: "pgbackrest"},
		{name: "postgres", deb: "postgresql", probe: []string{"sh", "-c", "ls /usr/lib/postgresql/*/bin/initdb"}},
		{name: "docker-registry", deb: "docker-registry"},
		{name: "curl", deb: "curl"},
		{name: "openssl", deb: "openssl"},
		{name: "s3fs", deb: "s3fs"},
		{name: "fusermount3", deb: "fuse3"},
		{name: "chromium", deb: "chromium"},
		{name: "tsc", deb: "node-typescript"},
		// Debian's eslint does not depend on all of the modules that it loads.
		{name: "eslint", deb: "eslint node-chalk node-js-yaml node-resolve-from node-strip-ansi node-text-table"},
		{name: "ip", deb: "iproute2"},
		{name: "iptables", deb: "iptables"},
		{name: "mkfs.ext4", deb: "e2fsprogs"},
		{name: "gcc", deb: "gcc libc6-dev"}, // for the race detector
		{name: "nginx", deb: "nginx-light"},
		{name: "caddy", deb: "caddy"},
		{name: "haproxy", deb: "haproxy"},
		{name: "prometheus", deb: "prometheus"},
		{name: "docker", deb: "docker.io", probe: []string{"docker", "info"}},
		{name: "docker-compose", deb: "docker-compose"},
		{name: "dpkg-deb", deb: "dpkg"},
		{name: "nats-server", deb: "nats-server", onlyLong: true},
		// The rabbitmq-server in PATH is a wrapper for the system's service, which tests must not use.
		{name: "rabbitmq-server", deb: "rabbitmq-server", probe: []string{"test", "-x", RabbitMQ}, onlyLong: true},
	}
}

func (t tool) works() bool {
	if t.probe != nil {
		return exec.Command(t.probe[0], t.probe[1:]...).Run() == nil
	}
	_, err := exec.LookPath(t.name)
	return err == nil
}

// Missing returns the tools that this machine lacks and the Debian packages that contain them. Those that only long
// tests need are included only if all is set.
func Missing(all bool) (names, packages []string) {
	for _, t := range tools() {
		isNeeded := all || !t.onlyLong
		if isNeeded && !t.works() {
			names = append(names, t.name)
			packages = append(packages, strings.Fields(t.deb)...)
		}
	}
	return names, packages
}

// Need skips the test unless all the named tools work.
func Need(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		all := tools()
		i := slices.IndexFunc(all, func(known tool) bool { return known.name == name })
		if i < 0 {
			t.Fatalf("testenv has no tool named %q", name)
		}
		if !all[i].works() {
			Unavailable(t, name+" is missing: apt-get install "+all[i].deb)
		}
	}
}

// NeedRoot skips the test unless it runs as root, which mounts, loop devices and network
// namespaces require.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Unavailable(t, "this test must run as root")
	}
}

// NeedPatch skips the test unless badger has our patch. The argument is the result of table.Patched, which this
// package cannot import.
func NeedPatch(t testing.TB, patched bool) {
	t.Helper()
	if !patched {
		Unavailable(t, "this test needs our patch of badger: make patched")
	}
}

// Unavailable skips the test because the machine lacks something; with CI=true it fails.
func Unavailable(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf("%s (with CI=true, that is a failure)", reason)
	}
	t.Skip(reason)
}

package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Machine is a host for `ozone server`, with its own network namespace, boot id and file systems. Several machines form
// a cluster from one command line.
type Machine struct {
	*Process        // the server
	Host     string // its IP address
	Disks    []*PowerDisk

	t *testing.T
}

// ownMounts prepares the mount namespace of a machine. A file system stays alive while any namespace has it, so the
// machine drops the disks of the others.
const ownMounts = `for disk in "${HOME%/*}"/*/disk?; do [ "${disk%/*}" = "$HOME" ] || umount "$disk"; done
	mount --bind "$HOME/boot_id" /proc/sys/kernel/random/boot_id && exec "$@"`

// NewMachine creates a machine in the new folder home, which must lie beside those of the other machines. The test must
// run InOwnMounts.
func NewMachine(t *testing.T, network *Network, home string, disks int, diskBytes int64) *Machine {
	name := filepath.Base(home)
	host, err := network.Node(name)
	check(t, err)
	m := &Machine{Process: NewProcess(name, home, Programs(t)+"/ozone"), Host: host, t: t}
	m.Home, m.ReadyText, m.ownGroup = home, serverIsReady, true
	m.Wrapper = network.Command(name, "sh", "-c", ownMounts, "-")
	check(t, os.Mkdir(home, 0o700))
	check(t, os.WriteFile(m.Path("boot_id"), []byte(name), 0o600))
	for i := range disks {
		m.Disks = append(m.Disks, powerDiskOfSize(t, m.Path(fmt.Sprint("disk", i+1)), diskBytes))
	}
	t.Cleanup(func() {
		m.Crash()
		m.showLogAfterFailure(t)
	})
	return m
}

// Path returns the path of a file of this machine, such as "disk1/om".
func (m *Machine) Path(name string) string { return filepath.Join(m.Home, name) }

// Folders returns the disks as an argument of `ozone server`.
func (m *Machine) Folders() string { return m.Path(fmt.Sprintf("disk{1...%d}", len(m.Disks))) }

// Files returns the entries in the roots of the disks.
func (m *Machine) Files() []string {
	names, err := filepath.Glob(m.Path("disk?/*"))
	check(m.t, err)
	return slices.DeleteFunc(names, func(name string) bool { return filepath.Base(name) == "lost+found" })
}

// Crash kills the server and its om at the same moment, and waits until their files are closed.
func (m *Machine) Crash() {
	if m.Running() {
		_ = syscall.Kill(-m.PID(), syscall.SIGKILL) // it may have exited
	}
	check(m.t, m.Close())
	testenv.Eventually(m.t, "om ends", func() bool { return !InUse(m.Home) })
}

// CutPower is a crash that loses everything that was not synced.
func (m *Machine) CutPower() {
	m.Crash()
	for _, d := range m.Disks {
		check(m.t, d.Cut())
		check(m.t, d.Restore(m.t.Context()))
	}
}

// Destroy is a crash that leaves the disks empty.
func (m *Machine) Destroy() {
	m.Crash()
	for _, name := range m.Files() {
		check(m.t, os.RemoveAll(name))
	}
}

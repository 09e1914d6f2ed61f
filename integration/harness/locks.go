package harness

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
)

// lockFile waits for a lock that holds among all processes of this machine.
func lockFile(path string, how int) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), how); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// ChangesInterfaces announces that the test adds network interfaces to this machine, as every container does. It waits
// until no test needs stable interfaces.
func ChangesInterfaces(t *testing.T) { lockInterfaces(t, syscall.LOCK_SH) }

// NeedsStableInterfaces keeps the tests of all packages from adding network interfaces until this test ends.
func NeedsStableInterfaces(t *testing.T) { lockInterfaces(t, syscall.LOCK_EX) }

func lockInterfaces(t *testing.T, how int) {
	unlock, err := lockFile(fmt.Sprintf("/tmp/mini-ozone-interfaces-%d.lock", os.Getuid()), how)
	check(t, err)
	t.Cleanup(unlock)
}

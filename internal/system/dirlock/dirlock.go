// Package dirlock ensures that only one process uses a directory. It uses flock(2): the kernel
// releases the lock when the process dies, so there are no stale locks. The lock also works
// between containers that share a volume on one host.
package dirlock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// name is the name of the lock file. It is not removed with the lock. Otherwise two processes
// could lock different files with this name.
const name = "in_use.lock"

// maxSlots is how many slots Claim tries at most. It prevents an endless loop.
const maxSlots = 1024

// ErrInUse is wrapped by the errors of Acquire and Claim if another process uses the directory.
var ErrInUse = errors.New("directory is in use")

// Lock is a locked directory.
type Lock struct {
	// Dir is the directory.
	Dir  string
	file *os.File
	stop func() // of Watch
}

// Acquire locks dir for this process, and creates it if necessary. If another process uses it,
// the error wraps ErrInUse and names that process.
func Acquire(dir string) (*Lock, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE|unix.O_CLOEXEC, 0o640)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		defer f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("%s: %w%s", dir, ErrInUse, holder(f))
		}
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	l := &Lock{Dir: dir, file: f, stop: func() {}}
	err = l.writeHolder()
	isDiskFull := errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
	if err != nil && !isDiskFull { // on a full disk, the lock holds without the name of its process
		return nil, errors.Join(err, l.Release())
	}
	return l, nil
}

// writeHolder writes the process that holds the lock to the lock file, for error messages.
func (l *Lock) writeHolder() error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	if err := l.file.Truncate(0); err != nil {
		return err
	}
	_, err = l.file.WriteAt(fmt.Appendf(nil, "process %d on %s\n", os.Getpid(), host), 0)
	return err
}

// holder returns the process that writeHolder has written, as a part of an error message.
func holder(f *os.File) string {
	text := make([]byte, 200)
	n, _ := f.ReadAt(text, 0) // a short file is the usual case
	if who := strings.TrimSpace(string(text[:n])); who != "" {
		return " by " + who
	}
	return ""
}

// Release releases the lock. Call it only once.
func (l *Lock) Release() error {
	l.stop()
	return Unlock(l.file)
}

// Unlock releases the flock of a file, and closes the file. Closing alone is not enough: a child process that is being
// started shares all open files until its exec, and would keep the lock for that long.
func Unlock(file *os.File) error {
	_ = unix.Flock(int(file.Fd()), unix.LOCK_UN) // if this fails, the lock still ends with the last descriptor
	return file.Close()
}

// Check returns an error if the lock file is no longer at its path, as after the loss of its disk.
func (l *Lock) Check() error {
	_, err := os.Stat(l.file.Name())
	return err
}

// Watch watches the lock file until Release, see the function Watch. Call it at most once.
func (l *Lock) Watch(lost func(error)) { l.stop = Watch(l.file, lost) }

// Watch checks every second, until stop is called, whether another file has taken the path of the open lock file, and
// then calls lost. This happens if a disk is mounted over the directory after the start. Further writes would damage
// the data on that disk, so lost must end the process, as End does.
func Watch(file *os.File, lost func(error)) (stop func()) {
	stopped := make(chan struct{})
	watching := sync.WaitGroup{}
	watching.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
			}
			if replaced(file) {
				lost(fmt.Errorf("%s is another directory now, perhaps because its disk was mounted late. "+
					"Start again to use what is there. What was written since the last start is in the folder below "+
					"the mount point", filepath.Dir(file.Name())))
				return
			}
		}
	})
	return func() {
		close(stopped)
		watching.Wait()
	}
}

// End ends the process at once, with err on standard error. See Watch.
func End(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// replaced reports whether another file is in place of an open one. A disk that fails or is removed does not count.
func replaced(file *os.File) bool {
	own, err := file.Stat()
	if err != nil {
		return false
	}
	atPath, err := os.Stat(file.Name())
	return err == nil && !os.SameFile(own, atPath)
}

// Claim locks the first free directory of parent/slot-0, parent/slot-1 and so on, and creates a
// new one if all are in use. So each container of a scaled service with a shared volume gets its
// own directory. After a restart they use the same directories again, in any order.
func Claim(parent string) (*Lock, error) {
	for i := range maxSlots {
		l, err := Acquire(filepath.Join(parent, fmt.Sprintf("slot-%d", i)))
		if !errors.Is(err, ErrInUse) {
			return l, err
		}
	}
	return nil, fmt.Errorf("%s: all %d slots are taken: %w", parent, maxSlots, ErrInUse)
}

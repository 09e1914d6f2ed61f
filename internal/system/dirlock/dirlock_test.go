package dirlock

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Between its fork and its exec, a child process has a duplicate of every descriptor.
func TestReleaseDoesNotWaitForAChildProcess(t *testing.T) {
	dir := t.TempDir()
	first, err := Acquire(dir)
	if err != nil {
		t.Fatal(err)
	}
	ofChild, err := unix.Dup(int(first.file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(ofChild)
	if err := first.Release(); err != nil {
		t.Fatal(err)
	}
	second, err := Acquire(dir)
	if err != nil {
		t.Fatalf("after the release: %v", err)
	}
	if err := second.Release(); err != nil {
		t.Fatal(err)
	}
}

func TestOnePerDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	l, err := Acquire(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Acquire(dir)
	switch {
	case !errors.Is(err, ErrInUse):
		t.Errorf("second Acquire: got %v, want %v", err, ErrInUse)
	case !strings.Contains(err.Error(), dir):
		t.Errorf("got %q, want it to contain %q", err.Error(), dir)
	case !strings.Contains(err.Error(), "by process "):
		t.Errorf("got %q, want it to contain %q", err.Error(), "by process ")
	}
	if err := l.Release(); err != nil {
		t.Fatal(err)
	}
	l, err = Acquire(dir)
	if err != nil {
		t.Fatalf("after release: %v", err)
	}
	if err := l.Release(); err != nil {
		t.Fatal(err)
	}
	if _, err := Acquire("/proc/nothing"); err == nil {
		t.Error("an impossible directory was acquired, want an error")
	} else if errors.Is(err, ErrInUse) {
		t.Errorf("impossible directory: got %v, want another error than ErrInUse", err)
	}
}

func TestClaim(t *testing.T) {
	parent := t.TempDir()
	const n = 8
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		locks = map[string]*Lock{}
	)
	for range n {
		wg.Go(func() {
			l, err := Claim(parent)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				t.Error(err)
				return
			}
			if locks[filepath.Base(l.Dir)] != nil {
				t.Errorf("%s was given twice", l.Dir)
			}
			locks[filepath.Base(l.Dir)] = l
		})
	}
	wg.Wait()
	for i := range n {
		if locks[fmt.Sprintf("slot-%d", i)] == nil {
			t.Errorf("slot %d was not given", i)
		}
	}
	if err := locks["slot-3"].Release(); err != nil {
		t.Fatal(err)
	}
	l, err := Claim(parent)
	if err != nil {
		t.Fatalf("Claim: got %v, want no error", err)
	}
	if filepath.Base(l.Dir) != "slot-3" {
		t.Fatalf("claimed %s, want the freed slot-3", l.Dir)
	}
	locks["slot-3"] = l
	for _, l := range locks {
		if err := l.Release(); err != nil {
			t.Error(err)
		}
	}
}

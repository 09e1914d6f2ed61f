package dirlock

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Only another lock at the same path counts. A disk that is gone harms no other data.
func TestWatch(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "disk")
	l, err := Acquire(dir)
	if err != nil {
		t.Fatal(err)
	}
	lost := make(chan error, 1)
	l.Watch(func(err error) { lost <- err })
	if err := os.Rename(dir, dir+"-below"); err != nil {
		t.Fatal(err)
	}
	if replaced(l.file) {
		t.Error("a missing directory counts as another one")
	}
	other, err := Acquire(dir)
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-lost:
	case <-time.After(time.Minute):
		t.Error("the other directory is not noticed")
	}
	for _, l := range []*Lock{l, other} {
		if err := l.Release(); err != nil {
			t.Error(err)
		}
	}
}

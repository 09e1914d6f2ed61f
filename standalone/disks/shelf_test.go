package disks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// shelf has the folders of a store, and the records that its journal has acknowledged. Disks are counted from 1.
type shelf struct {
	t       *testing.T
	o       Options
	set     *Set
	records []string
}

// newShelf starts a new store.
func newShelf(t *testing.T, disks int) *shelf {
	t.Parallel()
	s := emptyShelf(t, disks)
	s.starts()
	s.append(3, 10)
	return s
}

func emptyShelf(t *testing.T, disks int) *shelf {
	s, root := &shelf{t: t}, t.TempDir()
	for i := range disks {
		s.o.Paths = append(s.o.Paths, fmt.Sprintf("%s/disk%d", root, i+1))
	}
	s.o.Fstab = filepath.Join(root, "fstab")
	s.o.timeouts = diskTimeouts{short: time.Hour, long: time.Hour, staysAwake: time.Hour}
	s.o.Keys = func(keys map[string][]byte) error {
		if keys[SSEKey] == nil {
			keys[SSEKey] = []byte("the key\n")
		}
		return nil
	}
	t.Cleanup(s.stop)
	return s
}

func (s *shelf) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shelf) path(disk int, name ...string) string {
	return filepath.Join(append([]string{s.o.Paths[disk-1]}, name...)...)
}

func (s *shelf) stop() {
	if s.set != nil {
		s.must(s.set.Close())
		s.set = nil
	}
}

func (s *shelf) start(ctx context.Context) (err error) {
	s.stop()
	s.set, err = Open(ctx, s.o)
	return err
}

// starts restarts the store, and checks that the journal has exactly the acknowledged records.
func (s *shelf) starts() {
	s.t.Helper()
	s.must(s.start(s.t.Context()))
	s.check()
}

func (s *shelf) check() {
	s.t.Helper()
	j := s.set.Journal(s.t.Context())
	base, last, err := j.Bounds()
	s.must(err)
	var got []string
	for n := 0; base > 0; n++ {
		part, err := j.BasePart(false, n)
		s.must(err)
		if len(part) == 0 {
			break
		}
		got = append(got, string(part))
	}
	for uint64(len(got)) < last {
		records, err := j.Records(uint64(len(got) + 1))
		s.must(err)
		before := len(got)
		for _, r := range records {
			if strings.HasPrefix(string(r), fmt.Sprintf("%d:", len(got)+1)) {
				got = append(got, string(r))
			}
		}
		if len(got) == before {
			break
		}
	}
	if !slices.Equal(got, s.records) {
		s.t.Fatalf("the journal has %d records up to %d, want %d", len(got), last, len(s.records))
	}
}

func (s *shelf) refuses(why string) {
	s.t.Helper()
	if err := s.start(s.t.Context()); !strings.Contains(fmt.Sprint(err), why) {
		s.t.Fatalf("the start: %v, want %q", err, why)
	}
}

func (s *shelf) record(size int) string {
	return fmt.Sprintf("%d:%s", len(s.records)+1, strings.Repeat("x", size))
}

func (s *shelf) append(n, size int) (baseDue bool) {
	s.t.Helper()
	for range n {
		record := s.record(size)
		due, err := s.set.Journal(s.t.Context()).Append(uint64(len(s.records)+1), []byte(record))
		s.must(err)
		s.records, baseDue = append(s.records, record), baseDue || due
	}
	return baseDue
}

// writeBase writes a base with one part for each record.
func (s *shelf) writeBase(ctx context.Context) error {
	for n, r := range s.records {
		if err := s.set.Journal(ctx).AddBasePart(uint64(len(s.records)), n, []byte(r), n == len(s.records)-1); err != nil {
			return err
		}
	}
	return nil
}

// only stops the store, and mounts only these disks. A file in the place of a folder cannot be used or filled.
func (s *shelf) only(disks ...int) {
	s.t.Helper()
	s.stop()
	for i, path := range s.o.Paths {
		_, err := os.Stat(path + ".away")
		switch away, wanted := err == nil, slices.Contains(disks, i+1); {
		case away && wanted:
			s.must(os.RemoveAll(path), os.Rename(path+".away", path))
		case !away && !wanted:
			s.must(os.Rename(path, path+".away"), os.WriteFile(path, nil, 0o600))
		}
	}
}

func (s *shelf) disk(n int) *Disk { return s.set.diskAt(s.path(n)) }

// copies returns the disks with a copy of the journal.
func (s *shelf) copies() (disks []int) {
	for _, d := range s.set.Status().Disks {
		if d.Journal {
			disks = append(disks, slices.Index(s.o.Paths, d.Path)+1)
		}
	}
	return disks
}

// states returns a letter for each folder: + for a member that works, - for one that does not, and ? for no member.
func (s *shelf) states() string {
	letters := []byte(strings.Repeat("?", len(s.o.Paths)))
	for _, d := range s.set.Status().Disks {
		if i := slices.Index(s.o.Paths, d.Path); i >= 0 && d.ID != "" {
			letters[i] = map[bool]byte{true: '+', false: '-'}[d.Trouble == nil]
		}
	}
	return string(letters)
}

func (s *shelf) want(states string) {
	s.t.Helper()
	if got := s.states(); got != states {
		s.t.Fatalf("the disks are %s, want %s: %+v", got, states, s.set.Status())
	}
}

// await does what Run does until the disks are in these states.
func (s *shelf) await(states string) {
	s.t.Helper()
	testenv.EventuallyWithin(s.t, time.Minute, "the disks are "+states, func() (any, bool) {
		for _, d := range s.set.all() {
			d.watch()
		}
		err := s.set.reconcileDisks(s.t.Context())
		return []any{s.states(), err}, s.states() == states
	})
	s.want(states)
}

func (s *shelf) write(path, content string) {
	s.t.Helper()
	s.must(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(path, []byte(content), 0o600))
}

func (s *shelf) read(path string) string {
	s.t.Helper()
	content, err := os.ReadFile(path)
	s.must(err)
	return string(content)
}

// flip changes a bit of a file.
func (s *shelf) flip(path string, offset int) {
	s.t.Helper()
	content := []byte(s.read(path))
	content[offset] ^= 1
	s.write(path, string(content))
}

// interrupted is a context that ends when it has been asked a number of times, which is at every use of a disk.
type interrupted struct {
	context.Context
	cancel func()
	left   chan struct{}
}

func interruptAfter(ctx context.Context, calls int) interrupted {
	i := interrupted{left: make(chan struct{}, calls)}
	i.Context, i.cancel = context.WithCancel(ctx)
	return i
}

func (i interrupted) Done() <-chan struct{} {
	select {
	case i.left <- struct{}{}:
	default:
		i.cancel()
	}
	return i.Context.Done()
}

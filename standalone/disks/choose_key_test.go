package disks

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// validKey returns the content of a key file. Different digits give different keys.
func validKey(name, digit string) string {
	if name == SSEKey {
		return "k1:" + strings.Repeat(digit, 42) + "A=\n"
	}
	return strings.Repeat(digit, 64) + "\n"
}

func (s *shelf) putKey(name, content string, disks ...int) {
	for _, disk := range disks {
		s.write(s.path(disk, name), content)
	}
}

func (s *shelf) wantKey(name, want string, disks ...int) {
	s.t.Helper()
	for _, disk := range disks {
		if got := s.read(s.path(disk, name)); got != want {
			s.t.Fatalf("disk %d has the key %q, want %q", disk, got, want)
		}
	}
}

// shelfWithKey starts a store on three disks, and returns its key and another one.
func shelfWithKey(t *testing.T, name string) (s *shelf, old, next string) {
	s, old, next = newShelf(t, 3), validKey(name, "2"), validKey(name, "4")
	s.putKey(name, old, 1, 2, 3)
	s.starts()
	return s, old, next
}

func TestKeyIsChangedOnSomeDisks(t *testing.T) {
	testenv.Medium(t)
	for _, name := range []string{AdminKey, SecretKey, SSEKey} {
		for _, some := range [][]int{{1}, {1, 2}} {
			t.Run(fmt.Sprint(name, len(some)), func(t *testing.T) {
				s, old, next := shelfWithKey(t, name)
				s.putKey(name, next, some...)
				if damage, err := s.set.Journal(t.Context()).Scrub(); err != nil {
					t.Error(err)
				} else if len(damage) != len(some) {
					t.Errorf("the scrub finds %v, want %d findings", damage, len(some))
				}
				s.refuses(s.path(3, name) + ". Nothing was changed")
				s.wantKey(name, next, some...)
				s.wantKey(name, old, 3)
				s.putKey(name, next, 2, 3)
				s.starts()
				s.wantKey(name, next, 1, 2, 3)
			})
		}
	}
}

func TestKeyIsMistypedOrRemovedOnSomeDisks(t *testing.T) {
	s, _, _ := shelfWithKey(t, AdminKey)
	s.putKey(AdminKey, "too short", 1, 2)
	s.refuses("the last start, which is in " + s.path(3, AdminKey))
	s.must(os.Remove(s.path(1, AdminKey)), os.Remove(s.path(2, AdminKey)))
	s.refuses("were removed, but not " + s.path(3, AdminKey))
	s.must(os.Remove(s.path(3, AdminKey)))
	s.starts()
}

func TestFlippedDigitIsNoNewKey(t *testing.T) {
	s, old, _ := shelfWithKey(t, AdminKey)
	s.flip(s.path(1, AdminKey), 5)
	s.starts()
	s.wantKey(AdminKey, old, 1, 2, 3)
}

func TestReturningDiskKeepsItsNewKey(t *testing.T) {
	s, _, next := shelfWithKey(t, AdminKey)
	s.putKey(AdminKey, next, 3)
	s.only(1, 2)
	s.starts()
	s.must(os.Remove(s.path(3)), os.Rename(s.path(3)+".away", s.path(3)))
	if err := s.set.Add(t.Context(), s.path(3), false); !strings.Contains(fmt.Sprint(err), "admin.key was changed") {
		t.Error(err)
	}
	s.putKey(AdminKey, next, 1, 2)
	s.starts()
	s.want("+++")
	s.wantKey(AdminKey, next, 1, 2, 3)
}

func TestOutdatedKeyDoesNotStandInForALostOne(t *testing.T) {
	s, _, next := shelfWithKey(t, AdminKey)
	s.only(1, 2)
	s.putKey(AdminKey, next, 1, 2)
	s.starts()
	s.only(1, 2, 3)
	s.putKey(AdminKey, "\x00", 1, 2)
	s.refuses("damaged or outdated")
	s.putKey(AdminKey, next, 1)
	s.starts()
	s.wantKey(AdminKey, next, 1, 2, 3)
}

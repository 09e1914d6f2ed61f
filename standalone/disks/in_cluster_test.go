package disks

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

func TestSurveyFindsStoresNearEmptyFolders(t *testing.T) {
	s := newShelf(t, 2)
	s.stop()
	root, single := filepath.Dir(s.path(1)), t.TempDir()
	s.must(os.MkdirAll(filepath.Join(single, omDirName, "log"), 0o750))
	outer := t.TempDir()
	s.must(os.MkdirAll(filepath.Join(outer, "ozone/data", omDirName, "log"), 0o750))
	s.write(root+"/other/backup/packs/0/pack", "")
	for name, c := range map[string]struct{ paths, defaults, want []string }{
		"below":          {paths: []string{root}, want: s.o.Paths},
		"above":          {paths: []string{s.path(1, "data"), s.path(2, "data")}, want: s.o.Paths},
		"far below":      {paths: []string{outer}, want: []string{outer + "/ozone/data"}},
		"far above":      {paths: []string{s.path(1, "ozone/data")}, want: s.o.Paths[:1]},
		"default folder": {[]string{root + "/empty"}, []string{single, root + "/none"}, []string{single}},
		"beside":         {paths: []string{root + "/empty"}},
		"backup":         {paths: []string{root + "/other"}},
		"not empty":      {paths: s.o.Paths, defaults: []string{single}},
	} {
		o := s.o
		o.Paths, o.DefaultFolders = c.paths, c.defaults
		if found, err := Survey(t.Context(), o); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !slices.Equal(found.Nearby, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, found.Nearby, c.want)
		}
	}
}

func TestDiskOfAnotherMachineIsNamed(t *testing.T) {
	own, other := emptyShelf(t, 2), emptyShelf(t, 2)
	for host, s := range map[string]*shelf{"node2": own, "node3": other} {
		s.o.Role = &machines.Role{Cluster: "cluster", Host: host}
		s.must(s.start(t.Context()))
		s.stop()
	}
	own.must(os.RemoveAll(own.path(2)), os.Rename(other.path(2), own.path(2)))
	_, err := Survey(t.Context(), own.o)
	want := own.path(1) + " is a disk of node2, but " + own.path(2) + " is a disk of node3"
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestKeyIsChangedOnSomeDisksOfAMember(t *testing.T) {
	s := emptyShelf(t, 2)
	s.o.Role = &machines.Role{Cluster: "cluster", Host: "node1"}
	s.must(s.start(t.Context()))
	next := validKey(SSEKey, "4")
	s.putKey(SSEKey, next, 1)
	s.refuses("the last start, which is in " + s.path(2, SSEKey))
	s.putKey(SSEKey, next, 2)
	s.must(s.start(t.Context()))
	s.wantKey(SSEKey, next, 1, 2)
}

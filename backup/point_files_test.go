package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

func TestLargePointIsReadInParts(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	repo, err := backend.Open(t.Context(), backend.Options{Address: dir, Password: "long enough"}, true)
	if err != nil {
		t.Fatal(err)
	}
	want := &backuppb.Point{Cluster: "c", KeepNs: -1, Supersedes: map[uint64]uint64{1: 2, 3: 4}, Secure: true}
	for i := range 30 {
		runs := []*backuppb.Run{{Pieces: make([]byte, 600_000), Crcs: []uint32{uint32(i)}}}
		want.Packs = append(want.Packs, &backuppb.Pack{Name: fmt.Sprint(i), Runs: runs})
	}
	name, size := pointsFolder+"chain/point", int64(proto.Size(want))
	if err := writePoint(t.Context(), repo, name, want, time.Time{}); err != nil {
		t.Fatal(err)
	}
	if got, err := readPoint(t.Context(), repo, name, size, withBlocks); !proto.Equal(got, want) {
		t.Error("the point differs:", err)
	}
	for _, pack := range want.Packs {
		pack.Runs = nil
	}
	if got, err := readPoint(t.Context(), repo, name, size, withoutBlocks); !proto.Equal(got, want) {
		t.Error("without its blocks, the point differs:", err)
	}
	const sealedSegment = backend.Segment + 16
	for _, length := range []int64{size, 16 * sealedSegment, 8 * sealedSegment} {
		if err := os.Truncate(filepath.Join(dir, name), length); err != nil {
			t.Fatal(err)
		}
		got, err := readPoint(t.Context(), repo, name, size, withBlocks)
		if got != nil {
			t.Errorf("a point that ends after %v bytes: got %v, want nil", length, got)
		}
		if !errors.Is(err, backend.ErrDamaged) {
			t.Errorf("a point that ends after %v bytes: got error %v, want %v", length, err, backend.ErrDamaged)
		}
	}
}

package store_test

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

const sector = 4096

func writeAt(t *testing.T, fsys vfs.FS, name string, off int64, content []byte) {
	t.Helper()
	f, err := fsys.OpenWrite(name)
	must(t, err)
	_, err = f.WriteAt(content, off)
	must(t, errors.Join(err, f.Sync(), f.Close()))
}

func failFirstSector(op vfstest.Op) error {
	if op.Kind == vfstest.OpRead && op.Off < sector && strings.HasSuffix(op.Name, ".log") {
		return syscall.EIO
	}
	return nil
}

// threeBlocks returns a disk with a log and its checkpoint. Block n has n times 100,000 bytes.
func threeBlocks(t *testing.T) (mem *vfstest.Mem, log, checkpoint string) {
	mem = vfstest.NewMem(0)
	s := memSet(t, mem)
	for local := uint64(1); local <= 3; local++ {
		keep(t, s, block(1, local), bytesFor(local, int(local)*100_000))
	}
	must(t, s.Close(ctx))
	log = onlyLog(t, mem)
	return mem, log, strings.TrimSuffix(log, ".log") + ".idx"
}

func TestLostFirstSectorCostsNoBlock(t *testing.T) {
	other, _, name := threeBlocks(t)
	stale, err := vfs.ReadFile(other, name, 1<<20)
	must(t, err)
	for _, fault := range []string{"zeroed", "unreadable"} {
		for _, checkpoint := range []string{"current", "no", "stale"} {
			t.Run(fault+", "+checkpoint+" checkpoint", func(t *testing.T) {
				mem, log, idx := threeBlocks(t)
				disk := vfstest.NewFault(mem, failFirstSector)
				if fault == "zeroed" {
					disk.SetHook(nil)
					writeAt(t, mem, log, 0, make([]byte, sector))
				}
				switch checkpoint {
				case "no":
					must(t, mem.Remove(idx))
				case "stale":
					must(t, vfs.WriteFile(mem, idx, stale))
				}
				survivesLostHeader(t, disk)
			})
		}
	}
}

// survivesLostHeader reads and deletes in the damaged log, and then repairs the log from its own blocks.
func survivesLostHeader(t *testing.T, disk *vfstest.Fault) {
	s := memSet(t, disk)
	must(t, s.Delete(ctx, []*commonpb.BlockID{block(1, 2)}))
	restart := func(unhealthy bool) {
		must(t, s.Close(ctx))
		s = memSet(t, disk)
		holds(t, s, block(1, 1), bytesFor(1, 100_000))
		holds(t, s, block(1, 2), nil)
		holds(t, s, block(1, 3), bytesFor(3, 300_000))
		failed, _ := s.FailedDisks()
		if failed > 0 {
			t.Fatalf("failed disks: got %v, want 0", failed)
		}
		if got := isUnhealthy(s); got != unhealthy {
			t.Fatalf("unhealthy: got %v, want %v", got, unhealthy)
		}
	}
	restart(true)
	r := begin(t, s, 1)
	must(t, errors.Join(r.Keep(ctx, 1), r.Keep(ctx, 3), r.Finish(ctx)))
	disk.SetHook(nil) // the new log lies in other sectors
	restart(false)
}

func TestCheckpointSavesALogWithoutItsBeginning(t *testing.T) {
	mem, log, _ := threeBlocks(t)
	writeAt(t, mem, log, 0, make([]byte, 16*sector))
	holds(t, memSet(t, mem), block(1, 3), bytesFor(3, 300_000))
}

// A damaged first record yields a wrong salt, with which all later records look like a torn write.
func TestWrongSaltTruncatesNothing(t *testing.T) {
	mem, log, idx := threeBlocks(t)
	must(t, mem.Remove(idx))
	writeAt(t, mem, log, 0, append(make([]byte, sector), "mOzRxxxx"...))
	must(t, memSet(t, mem).Close(ctx))
	if content, err := vfs.ReadFile(mem, log, 1<<20); len(content) < 600_000 {
		t.Errorf("%d bytes of the log are left (%v), want all three blocks", len(content), err)
	}
}

func TestLogOfANewerFormatIsNotRecovered(t *testing.T) {
	mem, log, _ := threeBlocks(t)
	writeAt(t, mem, log, 8, []byte{2})
	writeAt(t, mem, log, 2048+8, []byte{2})
	if n := first(memSet(t, mem).Reports(0))[0].Blocks; n != 0 {
		t.Errorf("found %d blocks in a log of version 2, want none", n)
	}
}

func TestGoldenLogsSurviveWithoutHeaders(t *testing.T) {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/v1")))
	for _, name := range []string{"/containers/0000000000000001", "/containers/0000000000000002"} {
		writeAt(t, vfs.Disk{}, dir+name+".log", 0, make([]byte, sector))
		must(t, os.Remove(dir+name+".idx"))
	}
	s := openFolder(t, dir)
	for local := uint64(1); local <= 5; local++ {
		holds(t, s, sessionBlock(local), bytesFor(local, int(local)*1000))
	}
	must(t, s.Close(ctx))
}

package store_test

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// firstLog is the name of the files of container 1 on a soleDisk, without the suffix.
const firstLog = "/d/containers/0000000000000001"

// soleDisk is a Set with one disk, which can fail.
type soleDisk struct {
	*store.Set
	t     *testing.T
	mem   *vfstest.Mem
	fault *vfstest.Fault
}

func startOn(t *testing.T, mem *vfstest.Mem) soleDisk {
	fault := vfstest.NewFault(mem, nil)
	return soleDisk{openOn(t, store.Disk{Dir: "/d", FS: fault}), t, mem, fault}
}

// filledDisk has the blocks of fillClosed.
func filledDisk(t *testing.T) soleDisk {
	d := startOn(t, vfstest.NewMem(0))
	fillClosed(t, d.Set)
	must(t, d.Maintain(ctx, time.Now())) // measures the log, which a compaction needs
	return d
}

func (d soleDisk) killed() soleDisk { return startOn(d.t, d.mem.Kill()) }

// afterPowerLoss calls check for several of the states that a power loss may leave now.
func (d soleDisk) afterPowerLoss(check func(soleDisk)) {
	for seed := range testenv.Seeds(d.t, 8) {
		check(startOn(d.t, d.mem.Crash(rand.New(rand.NewPCG(seed, 0)))))
	}
}

func (d soleDisk) put(locals ...uint64) {
	d.t.Helper()
	for _, local := range locals {
		keep(d.t, d.Set, block(1, local), bytesFor(local, 5000))
	}
}

func (d soleDisk) has(locals ...uint64) {
	d.t.Helper()
	for _, local := range locals {
		holds(d.t, d.Set, block(1, local), bytesFor(local, 5000))
	}
}

func (d soleDisk) drop(local uint64) error {
	return d.Delete(ctx, []*commonpb.BlockID{block(1, local)})
}

func (d soleDisk) file(name string) []byte {
	d.t.Helper()
	content, err := vfs.ReadFile(d.mem, name, 8<<20)
	must(d.t, err)
	return content
}

// change changes a file in place, at the first of these bytes.
func (d soleDisk) change(name string, at []byte, how func(f vfs.File, off int64) error) {
	d.t.Helper()
	f, err := d.mem.OpenWrite(name)
	must(d.t, err)
	must(d.t, errors.Join(how(f, int64(bytes.Index(d.file(name), at))), f.Close()))
}

func overwrite(f vfs.File, off int64) error {
	_, err := f.WriteAt([]byte("damage"), off)
	return err
}

func (d soleDisk) wantUnhealthy() {
	d.t.Helper()
	if r := reportOf(d.Set, 1); r.GetState() != dnpb.ContainerState_UNHEALTHY {
		d.t.Errorf("the report is %v", r)
	}
}

func (d soleDisk) compact() error {
	_, err := d.Compact(ctx, "/d", store.Compaction{MinDead: math.MinInt64, Ratio: -1}, unbounded)
	return err
}

func TestNoKindOfRecordHidesALostEnd(t *testing.T) {
	for name, appendRecord := range map[string]func(soleDisk) error{
		"mark":     func(d soleDisk) error { return d.Maintain(ctx, time.Now()) },
		"close":    func(d soleDisk) error { return d.CloseContainer(ctx, 1) },
		"deletion": func(d soleDisk) error { return d.drop(1) },
	} {
		t.Run(name, func(t *testing.T) {
			d := startOn(t, vfstest.NewMem(0))
			d.put(1, 2)
			d.change(firstLog+".log", bytesFor(2, 5000), vfs.File.Truncate)
			t.Log(appendRecord(d))
			d.wantUnhealthy()
		})
	}
}

func TestDamageBelowAMarkIsNoTornWrite(t *testing.T) {
	d := startOn(t, vfstest.NewMem(0))
	d.put(1, 2)
	must(t, d.Maintain(ctx, time.Now()))
	d.change(firstLog+".log", bytesFor(2, 5000), overwrite)
	if r := reportOf(d.killed().Set, 1); r.GetBlocks() != 2 {
		t.Errorf("the report is %v", r)
	}
}

func TestACheckpointDoesNotHideDamage(t *testing.T) {
	d := filledDisk(t)
	d.change(firstLog+".log", bytesFor(5, 5000), vfs.File.Truncate)
	d.killed().wantUnhealthy()
	for _, reason := range []string{"suspect: damage", "failed: sync", ""} {
		d = filledDisk(t)
		must(t, vfs.WriteFile(d.mem, firstLog+".bad", []byte(reason)))
		d.killed().wantUnhealthy()
	}
}

func TestTheCheckpointOfAReplacedLogIsIgnored(t *testing.T) {
	d := filledDisk(t)
	old := d.file(firstLog + ".idx")
	must(t, errors.Join(d.drop(1), d.compact(), vfs.WriteFile(d.mem, firstLog+".idx", old)))
	d.killed().has(2, 3, 4, 5)
}

func TestALogUnderTheNameOfAnotherShardIsNotServed(t *testing.T) {
	d := filledDisk(t)
	must(t, d.mem.Rename(firstLog+".log", firstLog+"-2-2-1.log"))
	d.killed().wantUnhealthy()
}

// The process is killed before each operation of a first write. What the next process acknowledges must not rest on
// anything that is only in the page cache.
func TestAPowerLossAfterAKillLosesNothing(t *testing.T) {
	d, states := startOn(t, vfstest.NewMem(0)), make(chan *vfstest.Mem, 1000)
	d.fault.SetHook(func(vfstest.Op) error {
		states <- d.mem.Kill()
		return nil
	})
	d.put(1)
	d.fault.SetHook(nil)
	for range len(states) {
		next := startOn(t, <-states)
		next.put(1)
		next.afterPowerLoss(func(d soleDisk) { d.has(1) })
	}
}

// duringSync runs second while first waits for a sync. Neither may return before the sync has ended.
func (d soleDisk) duringSync(first, second func() error) {
	thawed, results := make(chan struct{}), make(chan error, 2)
	d.fault.SetHook(func(op vfstest.Op) error {
		if op.Kind == vfstest.OpSync {
			<-thawed
		}
		return nil
	})
	for _, call := range []func() error{first, second} {
		go func() { results <- call() }()
		synctest.Wait()
	}
	if returned := len(results); returned > 0 {
		d.t.Errorf("calls that have returned before the sync: got %v, want 0", returned)
	}
	close(thawed)
	must(d.t, errors.Join(<-results, <-results))
}

func TestCallsWaitForTheSyncOfAnEarlierCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := startOn(t, vfstest.NewMem(0))
		commit := func(local uint64) func() error {
			data := bytesFor(local, 5000)
			return func() error { return d.Write(ctx, commitReq(block(1, local), 0, data, data), data) }
		}
		drop := func() error { return d.drop(1) }
		d.put(1)
		d.duringSync(commit(2), commit(2))
		d.duringSync(drop, drop)
		d.duringSync(commit(3), func() error { return d.CloseContainer(ctx, 1) })
		d.afterPowerLoss(func(d soleDisk) {
			d.has(2, 3)
			holds(t, d.Set, block(1, 1), nil)
		})
	})
}

// eachDiskFault lets each operation of a change fail in turn, on a new disk from prepare.
func eachDiskFault(prepare func() soleDisk, change func(soleDisk) error, check func(soleDisk, error)) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		for n, struck := 0, true; struck; n++ {
			d := prepare()
			at := d.fault.Count() + n
			d.fault.SetHook(vfstest.FailNth(at, cause))
			err := change(d)
			d.fault.SetHook(nil)
			if struck = d.fault.Count() > at; !struck {
				must(d.t, err)
			}
			check(d, err)
		}
	}
}

func TestNoFailedCompactionLosesABlock(t *testing.T) {
	eachDiskFault(func() soleDisk { return filledDisk(t) }, soleDisk.compact, func(d soleDisk, _ error) {
		d.afterPowerLoss(func(d soleDisk) { d.has(1, 2, 3, 4, 5) })
	})
}

func TestCompactionKeepsABlockThatWasMisread(t *testing.T) {
	d := filledDisk(t)
	d.fault.AfterRead(func(op vfstest.Op) {
		if at := bytes.Index(op.Data, bytesFor(3, 5000)); at >= 0 {
			op.Data[at] ^= 1
		}
	})
	if err := d.compact(); !errors.Is(err, ozerr.ChecksumMismatch) {
		t.Errorf("the compaction: %v", err)
	}
	d.killed().has(1, 2, 3, 4, 5)
}

// fetch stores a block by a repair.
func (d soleDisk) fetch(local uint64) error {
	r, err := d.Repair(ctx, store.LogID{Container: 1}, unbounded)
	if err != nil {
		return err
	}
	data := bytesFor(local, 5000)
	if err := r.Put(ctx, stored(local, data), source(data)); err != nil {
		r.Abort()
		return err
	}
	return r.Finish(ctx)
}

func TestAFinishedRepairIsDurable(t *testing.T) {
	for name, before := range map[string]func(soleDisk){
		"no replica":      func(soleDisk) {},
		"a missing block": func(d soleDisk) { fillClosed(d.t, d.Set) },
		"a wrong block":   func(d soleDisk) { keep(d.t, d.Set, block(1, 9), []byte("wrong")) },
		"a removed replica": func(d soleDisk) {
			d.put(1)
			must(d.t, d.DeleteContainer(ctx, store.LogID{Container: 1}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			prepare := func() soleDisk {
				d := startOn(t, vfstest.NewMem(0))
				before(d)
				return d
			}
			eachDiskFault(prepare, func(d soleDisk) error { return d.fetch(9) }, func(d soleDisk, err error) {
				if err == nil {
					d.has(9)
					d.afterPowerLoss(func(d soleDisk) { d.has(9) })
				}
			})
		})
	}
}

func TestOnlyTheLatestQuarantineExpires(t *testing.T) {
	all, d := []uint64{1, 2, 3, 4, 5}, filledDisk(t)
	for _, unknown := range [][]uint64{{1}, {2}, {2, 3}, {3}, nil, all, nil} {
		r := begin(t, d.Set, 1)
		for _, local := range all {
			r.EndQuarantine(local)
			if slices.Contains(unknown, local) {
				r.Quarantine(local)
			}
		}
		must(t, r.Finish(ctx))
		d.afterPowerLoss(func(d soleDisk) {
			must(t, d.Maintain(ctx, time.Now().AddDate(0, 0, 6)))
			d.has(all...)
			must(t, d.Maintain(ctx, time.Now().AddDate(0, 0, 8)))
			for _, local := range all {
				if slices.Contains(unknown, local) {
					holds(t, d.Set, block(1, local), nil)
				} else {
					d.has(local)
				}
			}
		})
	}
}

func TestTheBetterOfTwoLogsIsServed(t *testing.T) {
	for name, prepare := range map[string]func(better, worse soleDisk){
		"more blocks in fewer bytes": func(better, worse soleDisk) {
			better.put(1, 9)
			keep(worse.t, worse.Set, block(1, 1), pool[:unit])
		},
		"later with fewer blocks": func(better, worse soleDisk) {
			must(better.t, better.fetch(9))
			worse.put(1, 2)
		},
		"earlier but healthy": func(better, worse soleDisk) {
			better.put(9)
			must(worse.t, errors.Join(worse.fetch(1), vfs.WriteFile(worse.mem, firstLog+".bad", nil)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			better, worse := startOn(t, vfstest.NewMem(0)), startOn(t, vfstest.NewMem(0))
			prepare(better, worse)
			servedTogether(t, better.mem, worse.mem, 9)
		})
	}
}

// servedTogether checks that a Set with both disks has a block, whichever disk comes first.
func servedTogether(t *testing.T, a, b *vfstest.Mem, local uint64) {
	t.Helper()
	for _, pair := range [][2]*vfstest.Mem{{a, b}, {b, a}} {
		s := openOn(t, store.Disk{Dir: "/d", FS: pair[0].Kill()}, store.Disk{Dir: "/d", FS: pair[1].Kill()})
		holds(t, s, block(1, local), bytesFor(local, 5000))
	}
}

func TestANewLogIsLaterAlthoughTheClockWentBack(t *testing.T) {
	old := startOn(t, vfstest.NewMem(0))
	must(t, old.fetch(1))
	image := old.mem.Kill()
	synctest.Test(t, func(t *testing.T) { // its clock begins in the year 2000
		d := startOn(t, image.Kill())
		must(t, errors.Join(d.compact(), d.fetch(9)))
		servedTogether(t, d.mem, image, 9)
	})
}

func TestOnlyTheSameCommitCanBeRepeated(t *testing.T) {
	d, data := filledDisk(t), bytesFor(1, 5000)
	for _, other := range [][]byte{nil, data[:4999], slices.Concat(data, data), bytesFor(2, 5000)} {
		for _, truncate := range []bool{false, true} {
			req := commitReq(block(1, 1), len(other), nil, other)
			req.Truncate = truncate
			if err := d.Write(ctx, req, nil); !errors.Is(err, ozerr.BlockConflict) {
				t.Errorf("%v: %v", req, err)
			}
		}
	}
}

func TestHolesSpareWhatARewoundBlockKeeps(t *testing.T) {
	d, data := startOn(t, vfstest.NewMem(0)), pool[:unit+10]
	for _, off := range []int{0, unit} {
		must(t, d.Write(ctx, chunkReq(block(1, 1), off, data[:unit]), data[:unit]))
	}
	req := commitReq(block(1, 1), unit, data[unit:], data)
	req.Truncate = true
	must(t, errors.Join(d.Write(ctx, req, data[unit:]), d.CloseContainer(ctx, 1), d.Maintain(ctx, time.Now())))
	holds(t, d.Set, block(1, 1), data)
}

// A block is deleted before its commit is durable, so no later record vouches for the bytes that are erased.
func TestAHoleInTheTailIsNoTornWrite(t *testing.T) {
	for _, begun := range []int{0, unit} {
		synctest.Test(t, func(t *testing.T) {
			d, data := startOn(t, vfstest.NewMem(0)), pool[:unit+10]
			d.put(1)
			if begun > 0 {
				must(t, d.Write(ctx, chunkReq(block(1, 2), 0, data[:begun]), data[:begun]))
			}
			commit := commitReq(block(1, 2), begun, data[begun:], data)
			d.duringSync(func() error { return d.Write(ctx, commit, data[begun:]) }, func() error {
				return d.Delete(ctx, []*commonpb.BlockID{block(1, 1), block(1, 2)})
			})
			if r := reportOf(d.killed().Set, 1); r.GetBlocks() != 0 {
				t.Errorf("the deletion was cut off: %v", r)
			}
		})
	}
}

func TestTheReportAfterARemovalIsFull(t *testing.T) {
	d := filledDisk(t)
	_, before, _ := d.Reports(0)
	must(t, d.DeleteContainer(ctx, store.LogID{Container: 1}))
	reports, _, full := d.Reports(before)
	if !full {
		t.Error("got a partial report, want a full one")
	}
	if len(reports) > 0 {
		t.Errorf("reports: got %v, want none", reports)
	}
}

// The pass is interrupted in the replica. Its position says nothing about the shard of the same container.
func TestAResumedScrubVerifiesAllOfTheNextLog(t *testing.T) {
	d, data := startOn(t, vfstest.NewMem(0)), bytesFor(1, 5000)
	d.put(1, 2)
	keep(t, d.Set, block(1, 3), pool)
	req := commitReq(block(1, 1), 0, data, data)
	req.Shard = uint32(dnpb.NewShard(2, 2, 1))
	must(t, d.Write(ctx, req, data))
	d.change(firstLog+"-2-2-1.log", data, overwrite)
	var first *store.Scrubber
	first = d.Scrubber("/d", func(context.Context, int) error {
		if first.State().Offset > 0 {
			return context.Canceled
		}
		return nil
	})
	if first.Pass(ctx) == nil {
		t.Fatal("the pass was not interrupted")
	}
	resumed := d.Scrubber("/d", unbounded)
	must(t, resumed.Pass(ctx))
	if resumed.State().Bad != 1 {
		t.Errorf("the pass ends with %+v", resumed.State())
	}
}

// The power fails when the disk has the holes of a maintenance run, but not its mark.
func TestAnAbandonedChunkStaysUntilACheckpoint(t *testing.T) {
	d := startOn(t, vfstest.NewMem(0))
	must(t, d.Write(ctx, chunkReq(block(1, 1), 0, pool[:unit]), pool[:unit]))
	d.put(2)
	synced := len(d.file(firstLog + ".log"))
	must(t, d.Maintain(ctx, time.Now().AddDate(0, 0, 1)))
	must(t, vfs.WriteFile(d.mem, firstLog+".log", d.file(firstLog + ".log")[:synced]))
	d.killed().has(2)
}

func TestAnAbandonedChunkIsFreedAfterACheckpoint(t *testing.T) {
	d := startOn(t, vfstest.NewMem(0))
	abandoned := pool[:unit]
	must(t, d.Write(ctx, chunkReq(block(1, 1), 0, abandoned), abandoned))
	d.put(2)
	isInLog := func() bool { return bytes.Contains(d.file(firstLog+".log"), abandoned[unit/2:][:100]) }
	if !isInLog() {
		t.Fatal("the chunk has not reached the log")
	}
	must(t, d.Maintain(ctx, time.Now().AddDate(0, 0, 1))) // gives the block up
	must(t, d.CloseContainer(ctx, 1))                     // writes a checkpoint
	must(t, d.Maintain(ctx, time.Now()))
	if isInLog() {
		t.Error("the log still has the chunk")
	}
	d.killed().has(2)
}

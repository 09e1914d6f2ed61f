package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestPointRecordsWhatARestoreAndTheNextWriterNeed(t *testing.T) {
	f := newFixture(t)
	f.secretKey = []byte("secret.key")
	f.w.store.EncryptionKeys = []byte("sse.key")
	f.w.exclude = []string{"cache"}
	f.w.keep = 90 * day
	f.w.interval = time.Hour
	must(t, f.round(1))
	f.w.finalRound = true
	must(t, f.round(2))

	files := f.newest().Files
	wantEqual(t, "points in the chain", len(files), 2)
	base := files[0]
	wantEqual(t, "secret key", string(base.SecretKey), "secret.key")
	wantEqual(t, "encryption keys", string(base.EncryptionKeys), "sse.key")
	wantEqual(t, "excluded buckets", strings.Join(base.ExcludedBuckets, " "), "cache")
	wantEqual(t, "retention", time.Duration(base.KeepNs), 90*day)
	wantEqual(t, "interval", time.Duration(base.IntervalNs), time.Hour)
	wantEqual(t, "the first point says that the store has stopped", base.Stopped, false)
	wantEqual(t, "the last point says that the store has stopped", files[1].Stopped, true)

	f.recovery = 7
	lastOfOriginal := f.w.Last()
	f.restart()
	must(t, f.round(3))
	must(t, f.round(4))
	wantEqual(t, "where the recovered store took over", f.newest().lastFile().Supersedes[0], lastOfOriginal.serial)
}

func TestLocksAreRenewedByACheckAndAfterACopy(t *testing.T) {
	f := newFixture(t)
	must(t, f.round(1))
	pack := f.w.catalog.packs[0]
	unlock := func() {
		file := f.files[pack.Name]
		file.lockedUntil = ""
		f.files[pack.Name] = file
	}
	isLocked := func() bool { return f.files[pack.Name].lockedUntil != "" }
	dailyCheck := func() error {
		running := f.w.startBackgroundCheck(t.Context())
		defer running.stop()
		<-running.done
		_, err := f.w.endCheck(running.check)
		return err
	}

	unlock()
	pack.LockedUntilNs = 1
	f.failOn(http.MethodPut, pack.Name, http.StatusConflict)
	wantRefusal(t, dailyCheck(), pack.Name)
	wantEqual(t, "a check with a failed lock has passed", !f.w.verifiedAt.IsZero(), false)
	f.w.forceFullPoint()
	wantRefusal(t, f.round(), pack.Name)
	wantEqual(t, "points after a failed lock", len(f.points()), 1)

	unlock()
	f.failure = nil
	must(t, dailyCheck())
	wantEqual(t, "locked by the check", isLocked(), true)
	wantEqual(t, "the lock is recorded", pack.LockedUntilNs > 1, true)
	wantEqual(t, "the check has passed", !f.w.verifiedAt.IsZero(), true)

	unlock()
	f.version = "2" // as in a copy of the bucket, which has no locks
	f.repo.Expect("key")
	must(t, f.w.renewLocks(t.Context(), []*backuppb.Pack{pack}))
	wantEqual(t, "locked in the copy", isLocked(), true)
}

// blockPages lists the blocks 1 to count of container 1, as om does.
func blockPages(t *testing.T, count uint64) []ombackup.BlockPage {
	f := &fixture{index: 1, blocks: map[uint64]uint64{}}
	for id := range count {
		f.blocks[id+1] = 1
	}
	w := &Writer{store: Store{OMs: []ombackup.Source{f}}, catalog: NewCatalog(nil)}
	var pages []ombackup.BlockPage
	must(t, w.withChanges(t.Context(), func(_ ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
		pages = blocks
		return nil
	}))
	return pages
}

func TestWhenDeletedDataLeavesAPack(t *testing.T) {
	const keep = 30 * day
	now := time.Now()
	for name, c := range map[string]struct {
		liveOfSix      uint64
		deadFor        time.Duration // 0: no deletion was noticed before
		purged, failed bool
		retired        bool
	}{
		"nothing is deleted":              {liveOfSix: 6, purged: true},
		"a little is deleted":             {liveOfSix: 5},
		"deleted for the whole retention": {liveOfSix: 5, deadFor: keep},
		"deleted for longer":              {liveOfSix: 5, deadFor: keep + 1, retired: true},
		"purged":                          {liveOfSix: 5, purged: true, retired: true},
		"a third is deleted":              {liveOfSix: 4, retired: true},
		"the store may have lost a block": {liveOfSix: 4, purged: true, failed: true},
		"all is deleted":                  {liveOfSix: 0, failed: true, retired: true},
	} {
		pack := &backuppb.Pack{}
		for i := range 6 {
			appendPiece(pack, wanted{container: 1, local: uint64(i + 1), blockLength: madeUpBlock}, i)
		}
		if c.deadFor != 0 {
			pack.DeadSinceNs = now.Add(-c.deadFor).UnixNano()
		}
		w := &Writer{catalog: NewCatalog([]*backuppb.Pack{pack}), keep: keep, packSize: packSize, lastRoundFailed: c.failed}
		retired := w.choosePacksToRetire(blockPages(t, c.liveOfSix), now, c.purged)
		wantEqual(t, name+": retired", retired[pack], c.retired)
		wantEqual(t, name+": the deletion is dated", pack.DeadSinceNs != 0, c.liveOfSix < 6)
	}
}

func TestRestoreWarnsOnlyOfDamageThatCostsABetterPoint(t *testing.T) {
	f := newFixture(t)
	hoursAgo := func(hours time.Duration) time.Time { return time.Now().Add(-hours * time.Hour) }
	for name, c := range map[string]struct {
		damaged Point
		wish    Wish
		warns   bool
	}{
		"an older point":                 {baseAt(hoursAgo(9), 0, 1), Wish{}, false},
		"a later point":                  {baseAt(hoursAgo(3), 0, 9), Wish{}, true},
		"a later point with an old date": {baseAt(hoursAgo(9), 0, 9), Wish{}, true},
		"an older point with a new date": {baseAt(hoursAgo(3), 0, 1), Wish{}, true},
		"a point before the wished time": {baseAt(hoursAgo(3), 0, 9), Wish{At: hoursAgo(2)}, true},
		"a point after the wished time":  {baseAt(hoursAgo(3), 0, 9), Wish{At: hoursAgo(4)}, false},
	} {
		f.row(name, func(t *testing.T) {
			intact := baseAt(hoursAgo(5), 0, 5)
			f.putPoint(intact, &backuppb.Point{Cluster: "c"})
			f.files[c.damaged.Name()] = f.files["key"]
			chosen, warnings, err := Choose(t.Context(), f.repo, f.points(), c.wish)
			must(t, err)
			wantEqual(t, "chosen point", chosen.Name(), intact.Name())
			wantEqual(t, "warns", len(warnings) > 0, c.warns)

			verdict, err := Verify(t.Context(), f.repo, f.points(), func(int) {})
			must(t, err)
			wantEqual(t, "broken points", len(verdict.Broken), 1)
			wantEqual(t, "foreign files", len(verdict.Junk), 0)
		})
	}
}

func TestFullRepositoryKeepsPacksThatTheNextPointCanUse(t *testing.T) {
	f := newFixture(t)
	f.w.hasLocks = false
	f.w.packSize = 1 // a pack for each block
	f.limitPacks(2)
	if err := f.round(1, 2, 3); !backend.IsFull(err) {
		t.Fatalf("got error %v, want one about the space", err)
	}
	wantEqual(t, "packs for the next point", len(f.w.catalog.packs), 2)

	clear(f.blocks)
	freed, err := f.w.freeUnneeded(t.Context())
	must(t, err)
	wantEqual(t, "freed after the deletion of all objects", freed, true)
	wantEqual(t, "deleted packs that the next point would use", len(f.w.catalog.packs), 0)
}

// largeBlock is a datanode with one block of several pieces.
type largeBlock struct {
	client.Blocks
	content []byte
}

func (b largeBlock) Node(*commonpb.Node) client.Blocks { return b }

func (b largeBlock) Read(_ context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	length := uint64(len(b.content))
	response := &dnpb.ReadResponse{BlockLength: length, Unit: checksumUnit, PayloadOffset: req.Offset,
		Checksums: crc32c.Units(nil, b.content, checksumUnit)}
	return response, append(buf[:0], b.content[req.Offset:min(req.Offset+req.Length, length)]...), nil
}

func TestRestoreReadsABlockOfSeveralPieces(t *testing.T) {
	f := newFixture(t)
	const length = pieceSize + 5
	content := bytes.Repeat([]byte("abc"), length)[:length]
	store := client.New(f, largeBlock{content: content}, client.DefaultConfig())
	defer func() { must(t, store.Close()) }()
	container, err := store.ReadContainer(t.Context(), 1)
	must(t, err)
	var packs []*backuppb.Pack
	for number := range uint64(2) {
		p := wanted{piece{container: 1, local: 1, blockLength: length, number: number}, crc32c.Sum(content)}
		pack := &backuppb.Pack{Name: newName(packsFolder, Point{})}
		appendPiece(pack, p, 0)
		stored := make([]byte, p.storedSize())
		must(t, readPiece(t.Context(), container, p, stored))
		must(t, f.repo.Write(t.Context(), pack.Name, stored, time.Time{}))
		packs = append(packs, pack)
	}
	const offset = pieceSize - checksumUnit
	for name, c := range map[string]struct {
		packs []*backuppb.Pack
		shard uint32
		want  error
	}{
		"both pieces":           {packs, 0, nil},
		"the first is missing":  {packs[1:], 0, ozerr.BlockNotFound},
		"the second is missing": {packs[:1], 0, ozerr.BlockNotFound},
		"a shard is wanted":     {packs, 1, ozerr.BlockNotFound},
	} {
		d := newDatanode(t.Context(), f.repo, NewCatalog(c.packs), f.cfg.buffers())
		request := &dnpb.ReadRequest{Block: &commonpb.BlockID{Container: 1, Local: 1}, Offset: offset,
			Length: length - offset, Shard: c.shard, WantChecksums: true}
		response, data, err := d.read(t.Context(), request, nil)
		d.downloads.Wait()
		wantEqual(t, fmt.Sprintf("%s: the error %v is the expected one", name, err), errors.Is(err, c.want), true)
		wantEqual(t, name+": returns the bytes", bytes.Equal(data, content[offset:]), c.want == nil)
		hasChecksums := slices.Equal(response.GetChecksums(), crc32c.Units(nil, content, checksumUnit))
		wantEqual(t, name+": returns the checksums", hasChecksums, c.want == nil)
	}
}

// pausedOM is the om of a restored store that is still a trial. It relays one question to the gateways.
type pausedOM struct {
	mu       sync.Mutex
	restored *ompb.RestoreInfo
	inquiry  *ompb.OriginalInquiry
}

func (om *pausedOM) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	om.mu.Lock()
	defer om.mu.Unlock()
	if inquiry := req.GetGetBackupState().GetInquiry(); om.inquiry == nil || inquiry.GetAnswered() {
		om.inquiry = inquiry
	}
	state := &ompb.BackupState{Cluster: "c", Restore: om.restored, Inquiry: om.inquiry}
	return &ompb.Response{Result: &ompb.Response_BackupState{BackupState: state}}, nil
}

func TestTrialNeitherWritesNorResumesWhileItsOriginalMay(t *testing.T) {
	for name, c := range map[string]struct {
		stopped, noGateway bool
		laterPointIn       string // "source", or "destination" for the repository that the new store will write to
		refusal            string
	}{
		"the original has stopped":  {stopped: true},
		"it may still run":          {refusal: "may still write"},
		"it has gone on":            {stopped: true, laterPointIn: "source", refusal: "has added"},
		"it has gone on elsewhere":  {stopped: true, laterPointIn: "destination", refusal: "has added"},
		"no gateway reads anything": {stopped: true, noGateway: true, refusal: "no gateway"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			file := &backuppb.Point{Cluster: "c", IntervalNs: int64(time.Hour), Stopped: c.stopped}
			last := baseAt(time.Now(), 0, 1)
			f.putPoint(last, file)
			om := &pausedOM{restored: &ompb.RestoreInfo{Paused: true, LastPoints: []string{last.Name()}}}
			trial := Store{Client: client.New(om, nil, client.DefaultConfig())}
			defer func() { must(t, trial.Client.Close()) }()
			_, err := NewWriter(t.Context(), trial, f.repo, f.cfg)
			wantRefusal(t, err, "makes no backups")

			s := &Service{cfg: f.cfg, store: trial, began: time.Now()}
			switch later := baseAt(time.Now(), 0, 2); c.laterPointIn {
			case "source":
				f.putPoint(later, file)
			case "destination":
				s.cfg.To = t.TempDir()
				destination, err := backend.Open(t.Context(), s.cfg.BackendOptions(s.cfg.To), true)
				must(t, err)
				must(t, writePoint(t.Context(), destination, later.Name(), file, time.Time{}))
			}
			if !c.noGateway {
				defer ticks.Go(t.Context(), s.answerInquiries)()
			}
			t.Log(name)
			wantRefusal(t, CheckOriginalStopped(t.Context(), trial.Client), c.refusal)
		})
	}
}

func TestLateStoreShowsThatItIsAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		s := f.service()
		s.completeUpTo = time.Now()
		stop := s.startHeartbeats(t.Context())
		watch := progressWatch{}
		seemsAlive := func() bool {
			synctest.Wait()
			left, err := watch.timeUntilAbandoned(t.Context(), f.repo)
			must(t, err)
			return left > 0
		}
		time.Sleep(s.cfg.Interval)
		wantEqual(t, "has a heartbeat while it is on time", seemsAlive(), false)
		for range 2 * heartbeatSilence / s.cfg.Interval {
			time.Sleep(s.cfg.Interval)
			wantEqual(t, "seems alive while it is late", seemsAlive(), true)
		}
		stop()
		wantEqual(t, "seems alive after its stop", seemsAlive(), false)
	})
}

// heartbeatOM shows one heartbeat of the gateway with the lease after the other, and then repeats the last one.
type heartbeatOM struct{ heartbeats []uint64 }

func (om *heartbeatOM) Submit(context.Context, *ompb.Request) (*ompb.Response, error) {
	job := &ompb.JobStatus{Job: client.BackupJob, Report: &ompb.JobReport{Heartbeat: om.heartbeats[0]}}
	if len(om.heartbeats) > 1 {
		om.heartbeats = om.heartbeats[1:]
	}
	otherJob := &ompb.JobStatus{Job: "replication", Report: &ompb.JobReport{Heartbeat: uint64(time.Now().UnixNano())}}
	status := &ompb.ClusterStatus{Jobs: []*ompb.JobStatus{job, otherJob}}
	return &ompb.Response{Result: &ompb.Response_Status{Status: status}}, nil
}

func TestStopLeavesTheBackupOnlyToAGatewayThatRuns(t *testing.T) {
	for name, c := range map[string]struct {
		heartbeats []uint64
		runs       bool
	}{
		"it runs":                         {[]uint64{1, 2, 3}, true},
		"its last report was on the way":  {[]uint64{1, 2}, false},
		"it says that it is stopping too": {[]uint64{1, 2, 0}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Service{store: Store{Client: client.New(&heartbeatOM{c.heartbeats}, nil, client.DefaultConfig())}}
			defer func() { must(t, s.store.Client.Close()) }()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			wantEqual(t, name, s.awaitLeaseOrOtherGateway(ctx) != nil, c.runs)
		})
	}
}

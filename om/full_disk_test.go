package om

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// aDisk has 100 GiB, of which free bytes are free.
type aDisk struct{ free atomic.Uint64 }

func (d *aDisk) space() (capacity, free uint64, err error) { return 100 << 30, d.free.Load(), nil }

// An om whose disk is full refuses requests that make the state grow, and carries out those that
// make it smaller. It accepts all requests again when there is space.
func TestFullDiskOfOM(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	var disk aDisk
	disk.free.Store(50 << 30)
	cfg.DiskSpace, cfg.MinDisk = disk.space, 1<<30
	s := openServer(t, cfg)
	defer closeServer(t, s)
	for _, id := range []string{"dn1", "dn2", "dn3"} {
		newNode(t, s, id).heartbeat()
	}
	ref := makeBucket(t, s)
	l := leaseBlocks(t, s, 2, "THREE")
	commit(t, s, ref, "a", l[0], 10)
	commit(t, s, ref, "b", l[1], 10)
	setUser := func(name, content string) *ompb.Request {
		return ompb.New(&ompb.ChangeIAM{IfVersion: submit(t, s, ompb.New(&ompb.GetIAM{})).GetIam().GetVersion(),
			Documents: []*ompb.IAMDocument{{Name: "user/" + name, Content: []byte(content)}}})
	}
	submit(t, s, setUser("mallory", "{}"))

	disk.free.Store(1<<30 - 1)
	s.handOverIfDiskFull()
	submit(t, s, setUser("mallory", `{"disabled":true}`))
	if err := s.checkSpace(ompb.New(&ompb.SetUser{Name: "mallory", SealedSecret: []byte{}})); err != nil {
		t.Errorf("revoking a secret: %v", err)
	}
	createVolume := &ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: "volume"}}}
	for _, req := range []*ompb.Request{allocate(1, "THREE"), createVolume, setUser("new", "{}")} {
		if _, err := s.Submit(testContext(t), req); !errors.Is(err, ozerr.DiskFull) {
			t.Errorf("%T: %v", req.Op, err)
		}
	}
	get := func(key string) error {
		_, err := s.Submit(testContext(t), &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref, Key: key}}})
		return err
	}
	if err := get("a"); err != nil {
		t.Errorf("read: %v", err)
	}
	if err := s.history.Configure(testContext(t)); err != nil {
		t.Fatal(err)
	}
	setWindow := func(d time.Duration) {
		submit(t, s, ompb.New(&ompb.SetBucket{Ref: ref,
			Change: &ompb.SetBucket_UndoWindowNs{UndoWindowNs: int64(d)}}))
	}
	setWindow(time.Hour)
	deletion := ompb.New(&ompb.DeleteKeys{Ref: ref, Keys: []*ompb.KeyToDelete{{Key: "a"}}})
	for _, req := range []*ompb.Request{
		deletion, ompb.New(&ompb.RenameKey{Ref: ref, Key: "b", To: "a"}),
		ompb.New(&ompb.CompleteUpload{Ref: ref, Key: "a"}),
	} {
		if _, err := s.Submit(testContext(t), req); !errors.Is(err, ozerr.DiskFull) {
			t.Errorf("%T, which could not be undone: %v", req.Op, err)
		}
	}
	setWindow(0)
	submit(t, s, deletion)
	if err := get("a"); !errors.Is(err, ozerr.KeyNotFound) {
		t.Errorf("deleted: %v", err)
	}
	if err := s.node.Checkpoint(); err != nil {
		t.Errorf("the log is not cut: %v", err)
	}

	policy := ompb.New(&ompb.SetBucket{Ref: ref,
		Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: "policy", Content: []byte("{}")}}})
	if _, err := s.Submit(testContext(t), policy); !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("a document in the reserve: %v", err)
	}
	undo := func(deletes bool) error {
		return s.checkSpace(ompb.New(&ompb.RestoreKeys{Ref: ref, ByAdministrator: true, Keys: []*ompb.KeyToRestore{{Delete: deletes}}}))
	}
	if err := undo(false); err != nil {
		t.Errorf("an undo in the reserve: got %v, want no error", err)
	}
	if undo(true) == nil {
		t.Error("an undo that deletes is accepted in the reserve, want an error")
	}
	for _, free := range []uint64{3<<28 - 1, 3<<28 + 1} {
		disk.free.Store(free)
		if err := s.checkSpace(ompb.New(&ompb.ReplaceLocks{})); (err == nil) != (free > 3<<28) {
			t.Errorf("a release of locks with %d free bytes: %v", free, err)
		}
	}
	disk.free.Store(1<<29 - 1)
	if undo(false) == nil {
		t.Error("an undo does not notice at once that it has used half of the reserve")
	}
	s.handOverIfDiskFull()
	if _, err := s.Submit(testContext(t), deletion); !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("a deletion in the second half of the reserve: %v", err)
	}
	submit(t, s, ompb.New(&ompb.PurgeHistory{Ref: ref}))

	disk.free.Store(1<<30 + 1) // slightly more than the reserve is not enough, or the status would flap
	s.handOverIfDiskFull()
	if _, err := s.Submit(testContext(t), createVolume); !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("with a little space: %v", err)
	}
	disk.free.Store(2 << 30)
	s.handOverIfDiskFull()
	submit(t, s, createVolume)
	leaseBlocks(t, s, 1, "THREE")
	if err := get("b"); err != nil {
		t.Errorf("at the end: %v", err)
	}
}

// The reserve is no more than a twentieth of a small disk.
func TestReserveOfASmallDisk(t *testing.T) {
	d := space{min: 1 << 30}
	for _, tc := range []struct {
		capacity, free uint64
		low            bool
	}{{1 << 30, 60 << 20, false}, {1 << 30, 50 << 20, true}, {100 << 30, 1<<30 - 1, true}, {100 << 30, 2 << 30, false}} {
		if _, low := d.recordSpace(tc.capacity, tc.free); low != tc.low {
			t.Errorf("%d of %d free: low is %v", tc.free, tc.capacity, low)
		}
	}
}

// Leadership moves once, to an om with space. Meanwhile, clients get only errors that they can retry.
func TestFullDiskMovesLeadership(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		disks := map[string]*aDisk{}
		servers := threeServers(t, func(c *Config) {
			d := &aDisk{}
			d.free.Store(50 << 30)
			disks[c.ID], c.DiskSpace = d, d.space
		})
		create := &ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: "volume"}}}
		leading := func() *Server {
			for _, s := range servers {
				if _, ok := s.node.Leading(); ok {
					return s
				}
			}
			return nil
		}
		var first *Server
		testenv.Eventually(t, "a leader", func() bool { first = leading(); return first != nil })
		disks[first.cfg.ID].free.Store(1)
		answered := false
		testenv.Eventually(t, "another leader takes it", func() bool {
			s := leading()
			if s == nil {
				return false
			}
			_, err := s.Submit(testContext(t), create)
			switch c := ozerr.CodeOf(err); {
			case err == nil || c == ozerr.VolumeAlreadyExists:
				answered = true
			case s == first && c == ozerr.DiskFull:
				t.Fatal("the client gets the error of a full cluster")
			}
			return answered && s != first
		})
		if first.space.claimHandOverAttempt(time.Now()) {
			t.Error("the full om would transfer leadership again at once, want a pause")
		}
	})
}

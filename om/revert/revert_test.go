package revert

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A lock that is renewed all the time still becomes final, and a release leaves what was there a day ago.
func TestOnlyTheLastDayIsReleased(t *testing.T) {
	v, now := &ompb.KeyInfo{}, time.Now()
	for i := range 100 {
		now = now.Add(time.Hour)
		by := &ompb.Author{User: "app", TimeNs: now.UnixNano(), Position: table.PositionKey(uint64(i+1), 0)}
		retention := &ompb.Retention{Mode: "COMPLIANCE", UntilNs: int64(i)}
		v.AddLockChange(&ompb.LockChange{By: by, Retention: retention}, now.Add(-state.Guarded).UnixNano())
	}
	r := &releasePlanner{request: &ompb.ReleaseLocks{User: "app"}, now: now.Add(-30 * time.Hour)}
	if left := r.remainingChanges(v); len(left) != 26 {
		t.Errorf("%d changes from the future are left", len(left))
	}
	r.now = now
	v.SetLocks(r.remainingChanges(v))
	if v.Retention.GetUntilNs() != 74 {
		t.Errorf("the release leaves %v", v)
	}
}

func TestFloodOfSettingsEnds(t *testing.T) {
	for fullDisk, want := range map[bool]int{false: 127, true: 1} {
		var budgets Budgets
		req := ompb.New(&ompb.SetBucket{Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: "website", Content: make([]byte, 1<<20)}}})
		accepted, now := 0, time.Now()
		for accepted < 1000 && budgets.Charge(req, now, fullDisk) == nil {
			accepted++
		}
		req.User = "another"
		err := budgets.Charge(req, now, fullDisk)
		if err != nil {
			t.Errorf("the change of another user: %v", err)
		}
		if accepted != want {
			t.Errorf("accepted changes: got %v, want %v", accepted, want)
		}
	}
}

// withHeldVersion returns a service whose store has one version, which the access key "stolen" holds.
func withHeldVersion(t *testing.T, ref *ompb.BucketRef) *Service {
	return afterWrite(t, ref, ompb.New(&ompb.CommitKey{Ref: ref, Key: "held", LegalHold: true}))
}

// afterWrite returns a service whose store has a bucket with object lock, and one write of the access key "stolen".
func afterWrite(t *testing.T, ref *ompb.BucketRef, write *ompb.Request) *Service {
	db, err := table.Open(t.TempDir(), table.Options{})
	if err != nil {
		t.Fatal(err)
	}
	tx, now := db.Update(), time.Now()
	t.Cleanup(func() {
		tx.Discard()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	for i, req := range []*ompb.Request{
		ompb.New(&ompb.SetFeatureLevel{Level: ompb.FeatureLevel}),
		ompb.New(&ompb.CreateBucket{Volume: ref.Volume, Bucket: ref.Bucket, S3: true, ObjectLock: true}),
		write,
	} {
		req.User, req.AccessKey, req.TimeNs, req.Entropy = "app", "stolen", now.UnixNano(), make([]byte, 16)
		req.EarliestNs = now.Add(-time.Hour).UnixNano() // as after a restart
		if resp := state.Apply(tx, uint64(i+1), req); resp.Error != nil {
			t.Fatal(resp.Error)
		}
	}
	return &Service{
		Now:  func() truetime.Reading { return truetime.Reading{Earliest: now, Latest: now} },
		View: func(read func(*table.Txn) error) error { return read(tx) },
	}
}

// After a restart, om's earliest possible time lags behind the date. People name changes by their date.
func TestChangesHaveTheirDateAfterARestart(t *testing.T) {
	ref, began := &ompb.BucketRef{Volume: "vol", Bucket: "photos"}, time.Now()
	s, released := withHeldVersion(t, ref), false
	s.MayRelease, s.Log = true, zerolog.Nop()
	s.Write = func(context.Context, *ompb.Request) (*ompb.Response, error) {
		released = true
		return &ompb.Response{}, nil
	}
	req := ompb.New(&ompb.ReleaseLocks{Ref: ref, AccessKey: "stolen", SinceNs: began.UnixNano()})
	if _, err := s.ReleaseLocks(t.Context(), req); err != nil {
		t.Error(err)
	} else if !released {
		t.Error("a lock of the last minute is not released")
	}
}

// The record is written at every log level, and also if the outcome of the release is unknown.
func TestReleaseIsAudited(t *testing.T) {
	ref := &ompb.BucketRef{Volume: "vol", Bucket: "photos"}
	s, req := withHeldVersion(t, ref), ompb.New(&ompb.ReleaseLocks{Ref: ref, AccessKey: "stolen"})
	req.User = "kim"
	s.Write = func(context.Context, *ompb.Request) (*ompb.Response, error) { return nil, context.Canceled }
	for may, texts := range map[bool][]string{true: {`"allowed"`, `"held?versionId=`}, false: {`"denied"`}} {
		var log strings.Builder
		s.MayRelease, s.Log = may, zerolog.New(&log).Level(zerolog.ErrorLevel)
		_, err := s.ReleaseLocks(t.Context(), req)
		for _, want := range append(texts, `"log":"audit"`, `"user":"kim"`, `"photos"`, `"locked_by_key":"stolen"`) {
			if err == nil {
				t.Error("ReleaseLocks: got no error, want one")
			}
			if got := log.String(); !strings.Contains(got, want) {
				t.Errorf("log: got %q, want it to contain %q", got, want)
			}
		}
	}
}

func TestEveryLockKeepsObjectLockOn(t *testing.T) {
	ref := &ompb.BucketRef{Volume: "vol", Bucket: "photos"}
	retention := &ompb.Retention{Mode: "GOVERNANCE", UntilNs: time.Now().Add(time.Hour).UnixNano()}
	for name, c := range map[string]struct {
		write *ompb.Request
		want  error
	}{
		"a version":          {ompb.New(&ompb.CommitKey{Ref: ref, Key: "k"}), nil},
		"a held version":     {ompb.New(&ompb.CommitKey{Ref: ref, Key: "k", LegalHold: true}), ozerr.KeyLocked},
		"a retained version": {ompb.New(&ompb.CommitKey{Ref: ref, Key: "k", Retention: retention}), ozerr.KeyLocked},
		"an upload":          {ompb.New(&ompb.CreateUpload{Ref: ref, Key: "k"}), nil},
		"a held upload":      {ompb.New(&ompb.CreateUpload{Ref: ref, Key: "k", LegalHold: true}), ozerr.KeyLocked},
		"a retained upload":  {ompb.New(&ompb.CreateUpload{Ref: ref, Key: "k", Retention: retention}), ozerr.KeyLocked},
	} {
		t.Run(name, func(t *testing.T) {
			if err := afterWrite(t, ref, c.write).checkNothingLocked(ref); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

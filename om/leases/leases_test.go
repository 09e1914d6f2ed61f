package leases

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var start = time.Unix(1e9, 0)

func wantLease(t *testing.T, b *Board, second int, r *ompb.LeaseJob, want bool) {
	t.Helper()
	r.Job = "backup"
	lease, err := b.Lease(start.Add(time.Duration(second)*time.Second), r)
	got := lease.GetPeriodNs() > 0
	if err != nil {
		t.Fatalf("after %d s, {%v}: got %v, want no error", second, r, err)
	}
	if got != want {
		t.Fatalf("after %d s, {%v} gets the lease: %t, want %t", second, r, got, want)
	}
}

func TestOneHolderAtATime(t *testing.T) {
	b := New(start, "")
	wantLease(t, b, 0, &ompb.LeaseJob{Holder: "a", OwnProcess: true}, false) // another om may have given it out
	wantLease(t, b, 14, &ompb.LeaseJob{Holder: "a"}, false)
	wantLease(t, b, 14, &ompb.LeaseJob{Holder: "b", Held: true}, true)
	wantLease(t, b, 28, &ompb.LeaseJob{Holder: "a"}, false)
	wantLease(t, b, 29, &ompb.LeaseJob{Holder: "a"}, true)
	wantLease(t, b, 30, &ompb.LeaseJob{Holder: "b", Held: true}, false)
	wantLease(t, b, 30, &ompb.LeaseJob{Holder: "b", Held: true, Release: true}, false)
	wantLease(t, b, 30, &ompb.LeaseJob{Holder: "c"}, false)
	wantLease(t, b, 31, &ompb.LeaseJob{Holder: "a", Held: true, Release: true}, false)
	wantLease(t, b, 31, &ompb.LeaseJob{Holder: "c"}, true)
}

func TestOwnProcessWaitsOnlyAfterGuests(t *testing.T) {
	file := filepath.Join(t.TempDir(), "guests")
	own := &ompb.LeaseJob{Holder: "own", OwnProcess: true}
	wantLease(t, New(start, file), 0, own, true)
	b := New(start, file)
	wantLease(t, b, 0, &ompb.LeaseJob{Holder: "guest"}, false)
	wantLease(t, b, 15, &ompb.LeaseJob{Holder: "guest"}, true)
	wantLease(t, New(start, file), 14, own, false)
	wantLease(t, New(start, file), 16, own, true)
	wantLease(t, New(start, file), 0, own, true)
}

func TestAgeGrowsWithoutRenewals(t *testing.T) {
	b := New(start, "")
	report := &ompb.JobReport{AgeNs: new(int64(10 * time.Second)), LateAfterNs: int64(time.Minute)}
	wantLease(t, b, 0, &ompb.LeaseJob{Holder: "a", Held: true, Report: report}, true)
	if s := b.Status(start.Add(time.Second))[0]; s.Late {
		t.Errorf("after a second: got %v, want it not late", s)
	} else if !s.Running {
		t.Errorf("after a second: got %v, want it running", s)
	}
	// The next holder does not know yet how far the job is.
	wantLease(t, b, 20, &ompb.LeaseJob{Holder: "b", Report: &ompb.JobReport{LateAfterNs: int64(time.Minute)}}, true)
	s := b.Status(start.Add(51 * time.Second))[0]
	if !s.Late {
		t.Errorf("after 51 seconds, the job is not late: %v", s)
	}
	if s.Running {
		t.Errorf("after 51 seconds, the job still runs: %v", s)
	}
	if age := time.Duration(s.Report.GetAgeNs()); age != 61*time.Second {
		t.Errorf("the age is %v, want 61 seconds", age)
	}
}

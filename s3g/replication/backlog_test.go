package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/failcall"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// lists is om with one target, and with its failed and waiting changes.
type lists struct {
	Store
	calls           failcall.Calls
	target          client.Target
	failed, waiting []client.Unsent
}

func (l *lists) ListTargets(context.Context, client.BucketRef) ([]client.Target, error) {
	return []client.Target{l.target}, nil
}

func (l *lists) ListUnsent(_ context.Context, _ *client.Target, failed bool,
	after []byte) (client.Target, []client.Unsent, error) {
	page, err := failcall.Do(&l.calls, "ListUnsent", func() (page []client.Unsent, _ error) {
		all := l.waiting
		if failed {
			all = l.failed
		}
		for i, row := range all {
			row.Position = binary.BigEndian.AppendUint32(nil, uint32(i))
			if string(row.Position) > string(after) && len(page) < pageSize {
				page = append(page, row)
			}
		}
		return page, nil
	})
	return l.target, page, err
}

func TestBacklogIsCompleteOrFails(t *testing.T) {
	om := &lists{failed: make([]client.Unsent, pageSize+1), waiting: make([]client.Unsent, pageSize)}
	for withWaiting, want := range map[bool]int{false: pageSize + 1, true: 2*pageSize + 1} {
		for fault := range om.calls.Faults(failcall.Refused) {
			var got int
			var failure error
			fault.During(func() {
				for _, err := range Backlog(t.Context(), om, om.target, withWaiting) {
					got++
					failure = errors.Join(failure, err)
				}
			})
			if fault.Happened() && !errors.Is(failure, ozerr.Unavailable) {
				t.Errorf("when %v: got the error %v, want %v", fault, failure, ozerr.Unavailable)
			} else if !fault.Happened() && got != want {
				t.Errorf("with waiting changes: %t: got %d changes, want %d", withWaiting, got, want)
			}
		}
	}
}

// waitingChanges is a source of which only the waiting changes are asked for.
type waitingChanges struct {
	Source
	om *lists
}

func (w waitingChanges) ListUnsent(ctx context.Context, t *client.Target, failed bool,
	after []byte) (client.Target, []client.Unsent, error) {
	return w.om.ListUnsent(ctx, t, failed, after)
}

func TestOnlyANewChangeOfTheVersionExcusesADifference(t *testing.T) {
	for change, want := range map[*client.Unsent]bool{
		{Key: "key", VersionID: "1"}:                true,
		{Key: "key", VersionID: "1", Scanned: true}: false,
		{Key: "key", VersionID: "2"}:                false,
		{Key: "other", VersionID: "1"}:              false,
	} {
		om := &lists{waiting: append(make([]client.Unsent, pageSize), *change)}
		v := &verifier{source: waitingChanges{om: om}}
		if got := v.changedDuringVerify(t.Context(), client.KeyRef{Key: "key", VersionID: "1"}); got != want {
			t.Errorf("%+v: got %t, want %t", *change, got, want)
		}
	}
}

// What mc shows never looks healthier than the target is.
func TestMetricsAndResyncStatusForMC(t *testing.T) {
	now := time.Now()
	troubled := client.Target{Enabled: true, Waiting: 3, Failed: 2, Oldest: now, ScanEnded: now.Add(time.Second)}
	failed := troubled
	failed.Waiting = 0
	for _, c := range []struct {
		target      client.Target
		query, want string
	}{
		{troubled, "replication-metrics", `"pendingReplicationCount":3`},
		{troubled, "replication-metrics", `"failedReplicationCount":2`},
		{troubled, "replication-metrics=2", `"totals":{"count":2,`},
		{client.Target{Enabled: true, WhyUnverified: "restored"}, "replication-metrics", "restored"},
		{troubled, "replication-reset-status", `"resyncStatus":"Ongoing"`},
		{failed, "replication-reset-status", `"resyncStatus":"Failed"`},
		{failed, "replication-reset-status", `"failedReplicationCount":2`},
	} {
		operations := Operations{Store: &lists{target: c.target}}
		handle := operations.Resync
		if strings.HasPrefix(c.query, "replication-metrics") {
			handle = operations.GetMetrics
		}
		r := &request.Request{Request: httptest.NewRequest(http.MethodGet, "/bucket?"+c.query, nil)}
		r.Query, _ = url.ParseQuery(c.query)
		w := httptest.NewRecorder()
		err := handle(w, r, client.Bucket{})
		if got := fmt.Sprint(w.Body, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want it to contain %s", c.query, got, c.want)
		}
	}
}

package history

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newRigWithBudget returns a rig with plenty of space, and a budget for three objects. The bucket "one" has a protected
// past version, and what is written from now on has no protection.
func newRigWithBudget(t *testing.T) *rig {
	r := newRig(t)
	r.space.Capacity = 1200
	r.space.Free = 1200
	r.churn("one", 1)
	return r
}

// deleteCopies makes n past versions that share the blocks of the key "live".
func (r *rig) deleteCopies(n int) {
	for range n {
		r.copy("one", "live", "one", "copy")
		r.remove("one", "copy")
	}
}

// measurePage measures one page, which has one bucket's history if that is small.
func (r *rig) measurePage(wantMore bool) {
	r.t.Helper()
	more, err := r.MeasureSharing(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	if more != wantMore {
		r.t.Fatalf("more pages: got %v, want %v", more, wantMore)
	}
}

func TestMeasuredExcessIsEvictedOnce(t *testing.T) {
	r := newRigWithBudget(t)
	r.put("one", "live")
	r.churn("one", 5)
	r.wantPastWithoutMeasuring("before the first measurement", 6, 0)
	r.wantPast("after the measurement", 4, 0)
	r.deleteCopies(5)
	r.wantPastWithoutMeasuring("when shared bytes have taken the place of the evicted ones", 9, 0)
	r.wantPast("after the next measurement", 9, 0)
}

func TestEvictionDuringAMeasurementIsNotRepeated(t *testing.T) {
	r := newRigWithBudget(t)
	r.put("one", "live")
	r.churn("one", 5)
	r.churn("two", 1)
	r.measure()
	r.measuring = measurement{}
	r.measurePage(true /* more */)
	r.wantPastWithoutMeasuring("between the pages", 4, 1)
	r.deleteCopies(5)
	r.measurePage(false /* more */)
	r.wantPastWithoutMeasuring("after the last page", 9, 1)
}

func TestExpiryDuringAMeasurementChargesNoBlockTwice(t *testing.T) {
	r := newRigWithBudget(t)
	r.churn("two", 1)
	for range 3 {
		r.put("one", "k")
		r.copy("one", "k", "two", "k")
		r.remove("one", "k")
		r.remove("two", "k")
	}
	r.measurePage(true /* more */)
	one := r.read(ompb.New(&ompb.GetBucket{Ref: ref("one")})).GetBucket().Id
	if _, err := r.expireDue(t.Context(), bucket{id: one, windowStartIndex: r.node.Applied()}); err != nil {
		t.Fatal(err)
	}
	r.put("one", "photo")
	r.remove("one", "photo")
	r.put("one", "live")
	r.deleteCopies(3)
	r.measurePage(false /* more */)
	r.wantPastWithoutMeasuring("after the last page", 4, 4)
}

func TestPurgeAfterAMeasurementPaysTheExcess(t *testing.T) {
	r := newRigWithBudget(t)
	r.put("one", "photo")
	r.remove("one", "photo")
	for range 5 {
		r.put("one", "cache")
		r.remove("one", "cache")
	}
	r.measure()
	r.change(ompb.New(&ompb.PurgeHistory{Ref: ref("one"), Prefix: "cache"}))
	r.wantPastWithoutMeasuring("after the purge", 2, 0)
}

func TestOriginalsDeletedDuringAMeasurementAreNotCharged(t *testing.T) {
	r := newRigInThePast(t, 30*time.Hour)
	r.set("two", &ompb.SetBucket{Change: &ompb.SetBucket_UndoWindowNs{UndoWindowNs: int64(3 * oneDay)}})
	r.churn("two", 1)
	r.catchUp()
	r.churn("one", 1)
	r.space.Capacity = 1200
	r.space.Free = 1200
	r.measurePage(true /* more */)
	for i := range 5 {
		r.put("two", fmt.Sprint(i))
	}
	for i := range 5 {
		r.remove("two", fmt.Sprint(i))
	}
	r.measurePage(false /* more */)
	r.wantPastWithoutMeasuring("after the last page", 1, 6)
}

// laterTerm is a log on which this om has lost the leadership, and has won it again.
type laterTerm struct{ Log }

func (l laterTerm) Leading() (uint64, bool) {
	term, leads := l.Log.Leading()
	return term + 2, leads
}

// Another leader may have evicted the excess in between.
func TestMeasurementOfAnEarlierTermEvictsNothing(t *testing.T) {
	r := newRigWithBudget(t)
	r.churn("one", 5)
	r.measure()
	r.Service.node = laterTerm{r.node}
	r.wantPastWithoutMeasuring("in the new term", 6, 0)
	r.wantPast("after its first measurement", 4, 0)
}

// answerlessLog is a log that applies each change, but loses the response.
type answerlessLog struct{ Log }

func (l answerlessLog) Change(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if _, err := l.Log.Change(ctx, req); err != nil {
		return nil, err
	}
	return nil, ozerr.New(ozerr.Timeout, "the outcome is unknown")
}

func TestEvictionWithAnUnknownOutcomeIsNotRepeated(t *testing.T) {
	r := newRigWithBudget(t)
	r.put("one", "live")
	r.churn("one", 5)
	r.measure()
	r.Service.node = answerlessLog{r.node}
	if _, err := r.Round(t.Context()); err == nil {
		t.Fatal("got no error, want that of the eviction")
	}
	r.Service.node = r.node
	r.deleteCopies(5)
	r.wantPastWithoutMeasuring("in the next round", 9, 0)
}

// No eviction can free the blocks of a snapshot, so the deleted photo must not pay for them.
func TestBlocksOfProtectedVersionsAreOutsideTheBudget(t *testing.T) {
	for _, order := range [][]string{{"copy", "original"}, {"original", "copy"}} {
		r := newRigWithBudget(t)
		for i := range 5 {
			r.put("two", fmt.Sprint("original", i))
		}
		r.change(ompb.New(&ompb.CreateSnapshot{Ref: ref("two")}))
		r.put("one", "photo")
		r.remove("one", "photo")
		for i := range 5 {
			r.copy("two", fmt.Sprint("original", i), "one", fmt.Sprint("copy", i))
			r.copy("two", fmt.Sprint("original", i), "two", fmt.Sprint("copy", i))
			r.remove("one", fmt.Sprint("copy", i))
			for _, name := range order {
				r.remove("two", fmt.Sprint(name, i))
			}
		}
		r.wantPast(fmt.Sprint("after deleting ", order), 7, 10)
	}
}

func TestOnlyTheAppendsOfAnOriginalAreInTheBudget(t *testing.T) {
	const etag = "0123456789abcdef0123456789abcdef"
	r := newRig(t)
	write := func(offset, size uint64) {
		r.blocks++
		block := &commonpb.Block{Id: &commonpb.BlockID{Container: 1, Local: r.blocks}, BlockLength: size, Length: size}
		r.change(ompb.New(&ompb.CommitKey{
			Ref: ref("one"), Key: "log", Etag: etag, WriteOffset: &offset, Size: size, Blocks: []*commonpb.Block{block},
		}))
	}
	write(0, 1000)
	r.churn("one", 1)
	write(1000, 200)
	r.remove("one", "log")
	r.space.Free = 800
	for _, c := range []struct{ budget, want uint64 }{{200, 0}, {199, 200}} {
		r.space.Capacity = 4 * c.budget
		r.wantPast("with an original", 2, 0)
		if got := r.freeSpace().AwaitingDeletion; got != c.want {
			t.Errorf("freed bytes with a budget of %d: got %d, want %d", c.budget, got, c.want)
		}
	}
}

// Until a peer has answered, yesterday's deletion seems to be the first of the day, so today's originals look unprotected.
func TestNoMeasurementBeforeTheClockIsCompared(t *testing.T) {
	r := newRigInThePast(t, 30*time.Hour)
	r.set("one", &ompb.SetBucket{Change: &ompb.SetBucket_UndoWindowNs{UndoWindowNs: int64(3 * oneDay)}})
	r.churn("one", 1)
	r.catchUp()
	for i := range 5 {
		r.put("one", fmt.Sprint(i))
	}
	for i := range 5 {
		r.remove("one", fmt.Sprint(i))
	}
	r.space.Capacity = 1200
	r.space.Free = 1200
	r.reading.Earliest = time.Unix(0, 0)
	r.measure()
	r.reading.Earliest = r.reading.Date
	r.wantPastWithoutMeasuring("once the peer has answered", 6, 0)
}

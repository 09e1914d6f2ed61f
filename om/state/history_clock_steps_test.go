package state

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// tryFutureDates lets a version expire 60 days ahead, evicts another, and sets the clock back.
func tryFutureDates(m *machine) {
	const ahead = int64(60 * 24 * time.Hour)
	m.put("bkt", "trial", 1)
	m.now += ahead
	m.put("bkt", "trial", 2)
	m.must(expireHistory(m.bucketInfo("bkt").Id, m.index))
	m.must(ompb.New(&ompb.ExpireMoments{BeforeNs: m.thisState().GetTimeNs()}))
	m.must(remove("bkt", "trial"))
	m.thin("bkt", 1)
	m.now -= ahead
}

func TestHistoryReturnsFromTheFutureOnlyFromLevel5(t *testing.T) {
	for level, want := range map[uint32]bool{4: false, 5: true} {
		m := testMachineAtLevel(t, level)
		m.must(configureHistory(time.Hour))
		tryFutureDates(m)
		m.put("bkt", "k", 3)
		wantEqual(t, "the history begins in the past", m.bucketInfo("bkt").History.OldestNs <= m.now, want)
	}
}

func TestUndoRestoresWhatEvictionHasLeftAfterFutureDates(t *testing.T) {
	m := undoMachine(t)
	tryFutureDates(m)
	m.put("bkt", "old", 3)
	young := m.index + 1
	m.put("bkt", "young", 4)
	at := m.thisState()
	m.put("bkt", "old", 5)
	m.must(remove("bkt", "young"))
	m.thin("bkt", young)
	m.undo(&ompb.PlanUndo{Ref: ref("bkt"), At: at, AcceptIncomplete: true})
	m.wantKeys("bkt", nil, "old 3")
}

func TestDatesStayRightWhenAFutureDateArrives(t *testing.T) {
	m := undoMachine(t)
	m.now += int64(time.Hour)
	m.put("bkt", "k", 1)
	m.now -= int64(time.Hour)
	m.put("bkt", "k", 2)
	at := m.thisState()
	m.now += int64(2 * time.Hour)
	m.put("bkt", "k", 3)
	m.wantKeys("bkt", at, "k 2")
}

func TestDatesStayRightAfterChangesIn1970(t *testing.T) {
	m := undoMachine(t)
	expired := m.thisState()
	m.put("bkt", "k", 1)
	at := m.thisState()
	m.must(ompb.New(&ompb.ExpireMoments{BeforeNs: m.now}))
	m.put("bkt", "k", 2)
	behind := m.now - int64(time.Hour)
	m.now -= behind
	m.put("bkt", "k", 3)
	m.now += behind + int64(time.Minute)
	m.put("bkt", "k", 4)
	m.wantKeys("bkt", at, "k 1")
	m.wants(getAt("bkt", "k", expired), ozerr.HistoryExpired)
}

func TestDatesStayRightAfterASecondTrial(t *testing.T) {
	m := undoMachine(t)
	tryFutureDates(m)
	m.put("bkt", "k", 3)
	at := m.thisState()
	m.now += int64(90 * 24 * time.Hour)
	m.put("bkt", "k", 4)
	m.wantKeys("bkt", at, "k 3")
}

func TestExpiryGoesOnAfterTwoStepsBackFromTheFuture(t *testing.T) {
	m := undoMachine(t)
	for i, hours := range []int64{200, -100, -100} {
		m.now += hours * int64(time.Hour)
		m.put("bkt", "k", uint64(i+1))
	}
	cutoff := m.thisState().GetTimeNs()
	want := m.index
	m.put("bkt", "k", 4)
	tx, end := m.view()
	defer end()
	wantEqual(t, "the last index that may expire", IndexAt(tx, cutoff), want)
}

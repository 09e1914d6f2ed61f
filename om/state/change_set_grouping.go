package state

import (
	"cmp"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The list of change sets has two rules:
//
//  1. The removals of one user are a series, until the user pauses.
//  2. Many deletions within a second begin a burst, and so do many overwrites. A burst is listed beside its series, so
//     that it shows even if the user never pauses.
//
// The rules only suggest periods. No rule influences what the undo of a period does.

const (
	seriesPause   = time.Minute     // a longer pause ends a series
	burstRate     = 10              // removals within one second
	burstPause    = 5 * time.Second // a burst ends if it does not reach that rate again within this time
	maxOpenSeries = 100
	maxChangeSets = 200 // the limit while a list is being built
)

// addToSeries adds a removal to the series of its user.
func addToSeries(list *ompb.ChangeSetList, r removal) {
	change := r.asChangeSet()
	endIdleSeries(list, change.FirstNs)
	// The user's series moves to the end of the list. So the first series is the one that has been idle longest, and
	// ends early if the list is full.
	s := &ompb.Series{}
	if i := slices.IndexFunc(list.Open, func(s *ompb.Series) bool { return s.Whole.User == change.User }); i >= 0 {
		s = list.Open[i]
		list.Open = slices.Delete(list.Open, i, i+1)
	} else if len(list.Open) == maxOpenSeries {
		endSeries(list, list.Open[0])
		list.Open = list.Open[1:]
	}
	list.Open = append(list.Open, s)
	s.Whole = extended(s.Whole, change)
	addToBurst(list, s, change)
}

// endIdleSeries ends each open series that has paused for longer than seriesPause, and takes it out of list.Open.
func endIdleSeries(list *ompb.ChangeSetList, nowNs int64) {
	list.Open = slices.DeleteFunc(list.Open, func(s *ompb.Series) bool {
		hasEnded := nowNs-s.Whole.LastNs > int64(seriesPause)
		if hasEnded {
			endSeries(list, s)
		}
		return hasEnded
	})
}

// addToBurst detects bursts: burstRate deletions, or as many overwrites, within one second. A change waits in s.Waiting
// until that rate is reached. The waiting changes of both kinds then join the burst, because the undo of its period
// reverts them all.
func addToBurst(list *ompb.ChangeSetList, s *ompb.Series, change *ompb.ChangeSet) {
	dropWaitingBefore := func(ns int64) {
		s.Waiting = slices.DeleteFunc(s.Waiting, func(a *ompb.ChangeSet) bool { return a.FirstNs < ns })
	}
	secondAgo := change.FirstNs - int64(time.Second)
	// If no burst is going on, only the changes of the last second can become part of the next one.
	if s.Burst == nil || change.FirstNs-s.Burst.LastNs > int64(burstPause) {
		endBurst(list, s)
		dropWaitingBefore(secondAgo)
	}
	s.Waiting = append(s.Waiting, change)
	began := slideWindow(s, change)
	if began <= secondAgo { // the last burstRate changes took a second or more, which is too slow
		return
	}
	// A new burst begins with the first of the changes that have reached the rate.
	if s.Burst == nil {
		dropWaitingBefore(began)
	}
	for _, waiting := range s.Waiting {
		s.Burst = extended(s.Burst, waiting)
	}
	s.Waiting = nil
}

// slideWindow adds a single deletion or overwrite to the series' sliding window for that kind of change. It returns the
// time of the oldest among the last burstRate changes, from which the caller sees how fast they came. With fewer
// changes, it returns math.MinInt64, which stands for "too slow".
func slideWindow(s *ompb.Series, change *ompb.ChangeSet) int64 {
	times := &s.DeletionsNs
	if change.Overwritten > 0 {
		times = &s.OverwritesNs
	}
	*times = append(*times, change.FirstNs)
	if len(*times) < burstRate {
		return math.MinInt64
	}
	began := (*times)[0]
	*times = (*times)[1:]
	return began
}

func endBurst(list *ompb.ChangeSetList, s *ompb.Series) {
	if s.Burst != nil {
		s.Burst.IsBurst = true
		s.Burst.IsPart = true
		addChangeSet(list, s.Burst)
		s.Burst = nil
	}
}

// endSeries lists a series and its last burst. If their periods differ by less than a second, only one is listed.
func endSeries(list *ompb.ChangeSetList, s *ompb.Series) {
	s.Whole.IsBurst = s.Burst != nil &&
		max(s.Burst.FirstNs-s.Whole.FirstNs, s.Whole.LastNs-s.Burst.LastNs) < int64(time.Second)
	if !s.Whole.IsBurst {
		endBurst(list, s)
	}
	addChangeSet(list, s.Whole)
}

// addChangeSet inserts a change set into the list, which is sorted by the first raft index. Of two that begin together,
// the larger comes first, so a series precedes its bursts.
func addChangeSet(list *ompb.ChangeSetList, a *ompb.ChangeSet) {
	if a.Objects() == 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(list.ChangeSets, a, func(a, b *ompb.ChangeSet) int {
		return cmp.Or(cmp.Compare(a.FirstIndex, b.FirstIndex), cmp.Compare(b.Objects(), a.Objects()))
	})
	list.ChangeSets = slices.Insert(list.ChangeSets, i, a)
	forgetSmallChangeSets(list, maxChangeSets)
}

// asChangeSet returns a change set with only this removal. An erased delete marker counts as no object, but extends the
// period. Otherwise an undo would bring back versions without the markers that hid them.
func (r removal) asChangeSet() *ompb.ChangeSet {
	a := &ompb.ChangeSet{
		User: ompb.UserName(r.User), Prefix: r.Key, Bytes: r.Size,
		FirstIndex: r.removed.index, LastIndex: r.removed.index, FirstNs: r.TimeNs, LastNs: r.TimeNs,
	}
	switch {
	case r.Unlisted: // an erased delete marker
	case r.Overwritten:
		a.Overwritten = 1
	default:
		a.Deleted = 1
	}
	return a
}

// extended adds later changes to a change set, which may be nil, and returns the change set.
func extended(a, later *ompb.ChangeSet) *ompb.ChangeSet {
	if a == nil {
		return proto.CloneOf(later)
	}
	a.LastIndex = later.LastIndex
	a.LastNs = later.LastNs
	a.Deleted += later.Deleted
	a.Overwritten += later.Overwritten
	a.Bytes += later.Bytes
	a.Prefix = ompb.CommonFolder(a.Prefix, later.Prefix)
	return a
}

package state

import (
	"cmp"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The list of accidents has two rules:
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
	maxAccidents  = 200 // the limit while a list is being built
)

// addToSeries adds a removal to the series of its user.
func addToSeries(list *ompb.AccidentList, r removal) {
	change := r.asAccident()
	list.Open = slices.DeleteFunc(list.Open, func(s *ompb.Series) bool {
		hasEnded := change.FirstNs-s.Whole.LastNs > int64(seriesPause)
		if hasEnded {
			endSeries(list, s)
		}
		return hasEnded
	})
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

// addToBurst holds a change back until deletions or overwrites reach the rate of a burst. The waiting changes of both
// kinds then join the burst, because the undo of its period reverts them all.
func addToBurst(list *ompb.AccidentList, s *ompb.Series, change *ompb.Accident) {
	dropWaitingBefore := func(ns int64) {
		s.Waiting = slices.DeleteFunc(s.Waiting, func(a *ompb.Accident) bool { return a.FirstNs < ns })
	}
	secondAgo := change.FirstNs - int64(time.Second)
	if s.Burst == nil || change.FirstNs-s.Burst.LastNs > int64(burstPause) {
		endBurst(list, s)
		dropWaitingBefore(secondAgo)
	}
	s.Waiting = append(s.Waiting, change)
	began := noteTime(s, change)
	if began <= secondAgo {
		return
	}
	if s.Burst == nil {
		dropWaitingBefore(began)
	}
	for _, waiting := range s.Waiting {
		s.Burst = extended(s.Burst, waiting)
	}
	s.Waiting = nil
}

// noteTime records the time of a change. It returns when the last burstRate changes of that kind began, or
// math.MinInt64 if the series has fewer.
func noteTime(s *ompb.Series, change *ompb.Accident) int64 {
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

func endBurst(list *ompb.AccidentList, s *ompb.Series) {
	if s.Burst != nil {
		s.Burst.IsBurst, s.Burst.IsPart = true, true
		addAccident(list, s.Burst)
		s.Burst = nil
	}
}

// endSeries lists a series and its last burst. If their periods differ by less than a second, they are one line.
func endSeries(list *ompb.AccidentList, s *ompb.Series) {
	s.Whole.IsBurst = s.Burst != nil &&
		max(s.Burst.FirstNs-s.Whole.FirstNs, s.Whole.LastNs-s.Burst.LastNs) < int64(time.Second)
	if !s.Whole.IsBurst {
		endBurst(list, s)
	}
	addAccident(list, s.Whole)
}

// addAccident inserts an accident by its beginning. A series precedes its parts.
func addAccident(list *ompb.AccidentList, a *ompb.Accident) {
	if a.Objects() == 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(list.Accidents, a, func(a, b *ompb.Accident) int {
		return cmp.Or(cmp.Compare(a.FirstIndex, b.FirstIndex), cmp.Compare(b.Objects(), a.Objects()))
	})
	list.Accidents = slices.Insert(list.Accidents, i, a)
	forgetSmallAccidents(list, maxAccidents)
}

// asAccident returns an accident with only this removal. An erased delete marker counts as no object, but extends the
// period. Otherwise an undo would bring back versions without the markers that hid them.
func (r removal) asAccident() *ompb.Accident {
	a := &ompb.Accident{
		User: ompb.UserName(r.User), Prefix: r.Key, Bytes: r.Size,
		FirstIndex: r.removed.index, LastIndex: r.removed.index, FirstNs: r.TimeNs, LastNs: r.TimeNs,
	}
	switch {
	case r.Unlisted:
	case r.Overwritten:
		a.Overwritten = 1
	default:
		a.Deleted = 1
	}
	return a
}

// extended adds later changes to an accident, which may be nil, and returns the accident.
func extended(a, later *ompb.Accident) *ompb.Accident {
	if a == nil {
		return proto.CloneOf(later)
	}
	a.LastIndex, a.LastNs = later.LastIndex, later.LastNs
	a.Deleted += later.Deleted
	a.Overwritten += later.Overwritten
	a.Bytes += later.Bytes
	a.Prefix = ompb.CommonFolder(a.Prefix, later.Prefix)
	return a
}

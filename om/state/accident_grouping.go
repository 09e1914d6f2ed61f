package state

import (
	"cmp"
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
	s := &ompb.Series{Deletions: &ompb.Burst{}, Overwrites: &ompb.Burst{}}
	if i := slices.IndexFunc(list.Open, func(s *ompb.Series) bool { return s.Whole.User == change.User }); i >= 0 {
		s = list.Open[i]
		list.Open = slices.Delete(list.Open, i, i+1)
	} else if len(list.Open) == maxOpenSeries {
		endSeries(list, list.Open[0])
		list.Open = list.Open[1:]
	}
	list.Open = append(list.Open, s)
	s.Whole = extended(s.Whole, change)
	alike, other := s.Deletions, s.Overwrites
	if r.Overwritten {
		alike, other = other, alike
	}
	addToBurst(list, alike, change)
	countInBurst(other, change)
}

// countInBurst lets a change of the other kind wait too. It does not sustain the burst, but the undo of the burst's
// period reverts it, and the list must not hide that.
func countInBurst(b *ompb.Burst, change *ompb.Accident) {
	if len(b.Waiting) > 0 {
		extended(b.Waiting[len(b.Waiting)-1], change)
	} else if b.Found != nil {
		b.Waiting = append(b.Waiting, proto.CloneOf(change))
	}
}

// addToBurst holds a change back until the rate of a burst is reached. All changes that still wait then join the burst.
func addToBurst(list *ompb.AccidentList, b *ompb.Burst, change *ompb.Accident) {
	secondAgo := change.FirstNs - int64(time.Second)
	if b.Found == nil || change.FirstNs-b.Found.LastNs > int64(burstPause) {
		endBurst(list, b)
		b.Waiting = slices.DeleteFunc(b.Waiting, func(a *ompb.Accident) bool { return a.FirstNs <= secondAgo })
	}
	b.Waiting = append(b.Waiting, change)
	b.LatestNs = append(b.LatestNs[max(0, len(b.LatestNs)+1-burstRate):], change.FirstNs)
	if len(b.LatestNs) == burstRate && b.LatestNs[0] > secondAgo {
		for _, waiting := range b.Waiting {
			b.Found = extended(b.Found, waiting)
		}
		b.Waiting = nil
	}
}

func endBurst(list *ompb.AccidentList, b *ompb.Burst) {
	if b.Found != nil {
		b.Found.IsBurst, b.Found.IsPart = true, true
		addAccident(list, b.Found)
		b.Found = nil
	}
}

// endSeries lists a series and its last bursts. A burst that has all objects of its series is not listed twice.
func endSeries(list *ompb.AccidentList, s *ompb.Series) {
	for _, b := range []*ompb.Burst{s.Deletions, s.Overwrites} {
		if b.Found != nil && b.Found.Objects() == s.Whole.Objects() {
			s.Whole.IsBurst = true
		} else {
			endBurst(list, b)
		}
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
	a.Prefix = commonFolder(a.Prefix, later.Prefix)
	return a
}

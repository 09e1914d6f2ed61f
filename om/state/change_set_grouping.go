package state

import (
	"cmp"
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
	seriesPause    = time.Minute     // a longer pause ends a series
	burstThreshold = 10              // removals within one second
	burstPause     = 5 * time.Second // a burst ends if it does not reach that rate again within this time
	maxOpenSeries  = 100
	maxChangeSets  = 200 // the limit while a list is being built
)

// addToSeries adds a deletion or overwrite to the series of the user who made it. A series is a run of one user's
// removals with no pause longer than seriesPause. list.Open holds the series that may still continue.
func addToSeries(list *ompb.ChangeSetList, rm removal) {
	change := rm.asChangeSet()
	endIdleSeries(list, change.FirstNs)

	series := continueOrStartSeries(list, change.User)
	series.Whole = extended(series.Whole, change) // Whole sums up all removals of the series
	addToBurst(list, series, change)
}

// continueOrStartSeries returns the user's open series of removals, or a new, empty series if the user has none. Either
// way the series ends up last in list.Open, which keeps that list sorted from least to most recently active.
func continueOrStartSeries(list *ompb.ChangeSetList, user string) *ompb.Series {
	series := &ompb.Series{}
	belongsToUser := func(open *ompb.Series) bool { return open.Whole.User == user }
	if i := slices.IndexFunc(list.Open, belongsToUser); i >= 0 {
		series = list.Open[i]
		list.Open = slices.Delete(list.Open, i, i+1)
	} else if len(list.Open) == maxOpenSeries {
		// The list is full, so the series that has been idle longest ends early.
		endSeries(list, list.Open[0])
		list.Open = list.Open[1:]
	}
	list.Open = append(list.Open, series)
	return series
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

// addToBurst looks for a burst in one user's series of removals, given the latest change of the series. A burst starts
// with burstThreshold deletions, or as many overwrites, within one second. It ends when that rate has not been reached
// again for burstPause.
//
// Only later changes reveal whether a change belongs to a burst. Each change is therefore held in series.Waiting, and
// moves to series.Burst once the rate is reached.
func addToBurst(list *ompb.ChangeSetList, series *ompb.Series, change *ompb.ChangeSet) {
	nowNs := change.FirstNs
	secondAgoNs := nowNs - int64(time.Second)

	inBurst := series.Burst != nil && nowNs-series.Burst.LastNs <= int64(burstPause)
	if !inBurst {
		endBurst(list, series)
		dropWaitingBefore(series, secondAgoNs) // too old to be part of the next burst
	}
	series.Waiting = append(series.Waiting, change)

	// The window holds the last burstThreshold deletions, or overwrites if this change is an overwrite.
	windowStartNs, windowIsFull := slideWindow(series, change)
	rateIsReached := windowIsFull && windowStartNs > secondAgoNs
	if !rateIsReached {
		return
	}

	if !inBurst {
		dropWaitingBefore(series, windowStartNs) // a new burst starts where the window starts
	}
	// Deletions and overwrites both join, whichever reached the rate: undoing a burst reverts all of the user's changes
	// between its start and its end.
	for _, waiting := range series.Waiting {
		series.Burst = extended(series.Burst, waiting)
	}
	series.Waiting = nil
}

// dropWaitingBefore removes the changes made before cutoffNs from those that are waiting to join a burst.
func dropWaitingBefore(series *ompb.Series, cutoffNs int64) {
	series.Waiting = slices.DeleteFunc(series.Waiting, func(change *ompb.ChangeSet) bool {
		return change.FirstNs < cutoffNs
	})
}

// slideWindow adds the time of a change to a sliding window over a user's last burstThreshold changes. Deletions and
// overwrites have separate windows. If the window is now full, startNs is the time of its oldest change.
func slideWindow(series *ompb.Series, change *ompb.ChangeSet) (startNs int64, isFull bool) {
	window := &series.DeletionsNs
	if change.Overwritten > 0 {
		window = &series.OverwritesNs
	}

	*window = append(*window, change.FirstNs)
	if len(*window) < burstThreshold {
		return 0, false
	}
	startNs = (*window)[0]
	*window = (*window)[1:] // frees a slot for the next change
	return startNs, true
}

// endBurst moves the ongoing burst of a series, if there is one, to the finished change sets in list. A burst is a
// stretch of very rapid removals within one user's longer series of removals.
func endBurst(list *ompb.ChangeSetList, series *ompb.Series) {
	burst := series.Burst
	if burst == nil {
		return
	}
	burst.IsBurst = true
	burst.IsPart = true // tells clients that the change set of the enclosing series counts these removals too
	addChangeSet(list, burst)
	series.Burst = nil
}

// endSeries adds a series, one user's uninterrupted run of removals, to the finished change sets in list. If the series
// has an unfinished burst (a stretch of very rapid removals), the burst normally becomes a change set of its own.
func endSeries(list *ompb.ChangeSetList, series *ompb.Series) {
	// A burst that spans the whole series would be a near duplicate, so the series itself is marked as a burst instead.
	series.Whole.IsBurst = burstSpansSeries(series)
	if !series.Whole.IsBurst {
		endBurst(list, series)
	}
	addChangeSet(list, series.Whole)
}

// burstSpansSeries reports whether a series of removals has an ongoing burst that covers the whole series, except for
// less than a second at either end.
func burstSpansSeries(series *ompb.Series) bool {
	if series.Burst == nil {
		return false
	}
	beforeBurst := time.Duration(series.Burst.FirstNs - series.Whole.FirstNs)
	afterBurst := time.Duration(series.Whole.LastNs - series.Burst.LastNs)
	return beforeBurst < time.Second && afterBurst < time.Second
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

// asChangeSet returns a change set that consists of this removal alone, ready to be merged into a larger one.
func (r removal) asChangeSet() *ompb.ChangeSet {
	set := &ompb.ChangeSet{
		User: ompb.UserName(r.User), Prefix: r.Key, Bytes: r.Size,
		FirstIndex: r.removed.index, LastIndex: r.removed.index, FirstNs: r.TimeNs, LastNs: r.TimeNs,
	}

	removesDeleteMarker := r.Unlisted // FindChangeSets filters out all other removals with this flag
	switch {
	case removesDeleteMarker:
		// No object is lost, so nothing is counted. The removal only widens the time range of the larger change set, so
		// that undoing that range restores the marker along with the versions that it hid.
	case r.Overwritten:
		set.Overwritten = 1
	default:
		set.Deleted = 1
	}
	return set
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

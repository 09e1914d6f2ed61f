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
// removals with no long pause.
func addToSeries(list *ompb.ChangeSetList, rm removal) {
	change := rm.asChangeSet()
	endIdleSeries(list, change.FirstNs)

	series := continueOrStartSeries(list, change.User)
	series.Whole = extended(series.Whole, change) // Whole sums up all removals of the series

	// A stretch of very rapid removals within the series, a burst, is also listed on its own.
	trackBurst(list, series, change)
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

// trackBurst detects bursts, stretches of very rapid removals, within one user's series of removals. It is called with
// each change of the series in turn.
//
// Only later changes reveal whether a change belongs to a burst, so the undecided ones are held in series.Waiting.
func trackBurst(list *ompb.ChangeSetList, series *ompb.Series, change *ompb.ChangeSet) {
	burstIsOngoing := series.Burst != nil && change.FirstNs-series.Burst.LastNs <= int64(burstPause)
	if !burstIsOngoing {
		flushBurst(list, series) // lists the previous burst, if there was one
		startBurstIfRapid(series, change)
		return
	}

	// Each time the user reaches the rate again, the burst grows to include all changes up to this one.
	series.Waiting = append(series.Waiting, change)
	if _, isRapid := measureRate(series, change); isRapid {
		moveWaitingToBurst(series)
	}
}

// startBurstIfRapid starts a burst in a user's series of removals, if change completes a run of burstThreshold removals
// within one second. Until that happens, series.Waiting collects the candidates: the changes of the last second.
func startBurstIfRapid(series *ompb.Series, change *ompb.ChangeSet) {
	secondAgoNs := change.FirstNs - int64(time.Second)
	dropWaitingBefore(series, secondAgoNs)
	series.Waiting = append(series.Waiting, change)

	runStartNs, isRapid := measureRate(series, change)
	if !isRapid {
		return
	}
	// The run may have taken less than the full second. Candidates from before the run are not part of the burst.
	dropWaitingBefore(series, runStartNs)
	moveWaitingToBurst(series)
}

// measureRate counts a deletion, and reports whether the user's last burstThreshold deletions all fall within one
// second. If so, runStartNs is the time of the first of them. Overwrites are measured in the same way, but separately.
func measureRate(series *ompb.Series, change *ompb.ChangeSet) (runStartNs int64, isRapid bool) {
	runStartNs, hasEnoughChanges := slideWindow(series, change)
	secondAgoNs := change.FirstNs - int64(time.Second)
	return runStartNs, hasEnoughChanges && runStartNs > secondAgoNs
}

// moveWaitingToBurst merges all waiting changes of a series into its burst, which it creates if necessary. Deletions
// and overwrites both join, because undoing a burst reverts everything that the user did between its start and its end.
func moveWaitingToBurst(series *ompb.Series) {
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

// flushBurst moves the ongoing burst of a series, if there is one, to the finished change sets in list. A burst is a
// stretch of very rapid removals within one user's longer series of removals.
func flushBurst(list *ompb.ChangeSetList, series *ompb.Series) {
	burst := series.Burst
	if burst == nil {
		return
	}
	burst.IsBurst = true
	burst.IsPart = true // tells clients that the change set of the enclosing series counts these removals too
	addChangeSet(list, burst)
	series.Burst = nil
}

// endSeries adds the entries for a finished series, one user's uninterrupted run of removals, to the list. One entry,
// series.Whole, sums up the entire series. A burst of very rapid removals within it gets an entry of its own.
func endSeries(list *ompb.ChangeSetList, series *ompb.Series) {
	if burstSpansSeries(series) {
		// The two entries would be nearly identical, so list only the series, and label it as a burst.
		series.Whole.IsBurst = true
	} else {
		series.Whole.IsBurst = false
		flushBurst(list, series)
	}
	addChangeSet(list, series.Whole)
}

// burstSpansSeries reports whether a user's series of removals (series.Whole) consists of practically nothing but its
// latest burst, a stretch in which the removals came very rapidly. Bursts are detected by the number of removals per
// second, so a margin of less than a second at either end is ignored.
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

	switch {
	case r.Unlisted:
		// An unlisted removal, such as that of a delete marker, counts as no lost object. It only widens the time range
		// of the larger change set, so that undoing that range restores the marker too.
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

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

// continueOrStartSeries returns the series to which a user's next removal belongs. A series groups the deletions and
// overwrites that one user makes without a long pause, and its field Whole holds the user's name and the totals.
//
// If the user has no series in list.Open, the result is a new series, whose Whole the caller must set.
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

	// Putting the series last keeps list.Open sorted from least to most recently active.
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

// trackBurst is called with each deletion or overwrite in one user's series of changes, and looks for bursts. A burst
// begins when the user makes burstThreshold deletions, or as many overwrites, within a second. It ends once the user
// has not been that fast for burstPause.
func trackBurst(list *ompb.ChangeSetList, series *ompb.Series, change *ompb.ChangeSet) {
	burstIsOngoing := series.Burst != nil && change.FirstNs-series.Burst.LastNs <= int64(burstPause)
	if !burstIsOngoing {
		flushBurst(list, series)          // lists the previous burst, if there was one
		startBurstIfRapid(series, change) // otherwise keeps the change as a possible start of the next burst
		return
	}

	// The user may have slowed down for good, so the change waits outside the burst. If the user is fast enough again,
	// all waiting changes join the burst.
	series.Waiting = append(series.Waiting, change)
	if _, isRapid := measureRate(series, change); isRapid {
		moveWaitingToBurst(series)
	}
}

// startBurstIfRapid starts a burst if the user has now made burstThreshold deletions, or as many overwrites, within one
// second. change describes the latest deletion or overwrite, and series tracks the user's earlier ones.
func startBurstIfRapid(series *ompb.Series, change *ompb.ChangeSet) {
	// A burst is recognized only up to a second after its start, so keep the last second's changes in series.Waiting.
	secondAgoNs := change.FirstNs - int64(time.Second)
	dropWaitingBefore(series, secondAgoNs)
	series.Waiting = append(series.Waiting, change)

	burstStartNs, isRapid := measureRate(series, change)
	if !isRapid {
		return
	}
	// The burst may have begun less than a second ago. Changes from before its start do not belong to it.
	dropWaitingBefore(series, burstStartNs)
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

// endSeries adds a finished series, one user's uninterrupted run of removals, to the list. series.Whole is the entry
// that sums up the series. series.Burst, if set, is an entry for its latest stretch of very rapid removals, which has
// not been listed yet.
func endSeries(list *ompb.ChangeSetList, series *ompb.Series) {
	if burstSpansSeries(series) {
		// The two entries would be nearly identical, so list only the series, and label it as a burst.
		series.Whole.IsBurst = true
	} else {
		// List the series as an ordinary entry, and its burst, if any, separately.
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

// addChangeSet inserts a change set, the summary of a group of deletions and overwrites, into the sorted list. If the
// list then exceeds maxChangeSets, a small entry is dropped.
func addChangeSet(list *ompb.ChangeSetList, set *ompb.ChangeSet) {
	if set.Objects() == 0 { // only delete markers were removed, so there is no loss to show
		return
	}

	// Sort by start. One change set can be part of another that starts with it, so on a tie the larger comes first.
	i, _ := slices.BinarySearchFunc(list.ChangeSets, set, func(a, b *ompb.ChangeSet) int {
		return cmp.Or(cmp.Compare(a.FirstIndex, b.FirstIndex), cmp.Compare(b.Objects(), a.Objects()))
	})
	list.ChangeSets = slices.Insert(list.ChangeSets, i, set)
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
		// A delete marker was removed, so no object counts as lost. The set still has its period, so that an undo of
		// the merged set restores the marker too.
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

package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Removals are grouped in three stages, and no stage splits what an earlier one has joined: the removals of a request,
// the requests of a burst of deletions or of overwrites, and the bursts and single overwrites of an accident.
//
// Erased delete markers count as no objects, but extend a burst of deletions. Otherwise its undo would bring back the
// versions without the markers that hid them.

const (
	burstPause     = time.Second           // a pause of this length ends a burst,
	pausePerObject = 10 * time.Millisecond // plus the time in which a client lists the keys for its next request
	accidentPause  = time.Minute           // the longest pause between two changes of an accident
	rampUp         = 3 * time.Second       // in which a client reaches its full speed
	speedUp        = 5                     // changes whose pace differs by this factor have different causes
	maxAccidents   = 200                   // the limit while a list is being built
)

// addEntry adds the removals of one raft entry to a list. The removals of each user count as one request.
func addEntry(list *ompb.AccidentList, entry []removal) {
	slices.SortStableFunc(entry, func(a, b removal) int { return cmp.Compare(a.User, b.User) })
	for len(entry) > 0 {
		n := 1
		for n < len(entry) && entry[n].User == entry[0].User {
			n++
		}
		addRequest(list, entry[:n])
		entry = entry[n:]
	}
}

func addRequest(list *ompb.AccidentList, removals []removal) {
	request := removals[0].asAccident()
	for _, r := range removals[1:] {
		mergeAccident(request, r.asAccident())
	}
	request.Peak = request.Objects()
	endBursts(list, func(burst *ompb.Accident) bool {
		return len(list.Bursts) > maxAccidents || endsBurst(request, removals, burst)
	})
	request.Rewrites = onlyOverwrites(request) && rewrites(list, request)
	switch i := slices.IndexFunc(list.Bursts, func(b *ompb.Accident) bool { return areAlike(b, request) }); {
	case i < 0:
		list.Bursts = append(list.Bursts, request)
	case request.Objects() == 0 || list.Bursts[i].Objects() == 0:
		mergeAccident(cmp.Or(list.Bursts[i].Tail, list.Bursts[i]), request)
	case request.Deleted > 0 || request.NewestIndex < list.Bursts[i].FirstIndex:
		list.Bursts[i] = extendBurst(list, list.Bursts[i], request)
	default: // the undo of the burst would not bring this object back
		addToAccident(list, request)
	}
}

// rewrites reports whether a request overwrites an object that its user has just written over another one.
func rewrites(list *ompb.AccidentList, request *ompb.Accident) bool {
	wroteIt := func(a *ompb.Accident) bool {
		last := cmp.Or(a.Tail, a)
		return a.Overwritten > 0 && a.FirstIndex <= request.NewestIndex && request.NewestIndex <= last.LastIndex &&
			follows(request, last)
	}
	return slices.ContainsFunc(list.Accidents, wroteIt) || slices.ContainsFunc(list.Bursts, wroteIt)
}

// areAlike reports whether two groups of changes can be one burst: one user has made them, and both or neither delete.
func areAlike(a, b *ompb.Accident) bool {
	return a.User == b.User && onlyOverwrites(a) == onlyOverwrites(b)
}

func onlyOverwrites(a *ompb.Accident) bool { return a.Overwritten > 0 && a.Deleted == 0 }

// endsBurst reports whether a request with these removals shows that a burst is over.
func endsBurst(request *ompb.Accident, removals []removal, burst *ompb.Accident) bool {
	last := cmp.Or(burst.Tail, burst)
	pause := min(burstPause+time.Duration(max(burst.Peak, last.Peak))*pausePerObject, accidentPause)
	switch {
	case request.FirstNs-last.LastNs >= int64(pause):
		return true
	case !areAlike(burst, request) || request.Objects() == 0 || burst.Objects() == 0:
		return false
	}
	burst = withTail(burst)
	return outpaces(request, burst) || countNewer(removals, burst) >= burst.Objects()
}

// extendBurst adds a request to a burst, and returns the burst that goes on. Requests that follow each other unusually
// fast collect in the tail, which becomes a burst of its own once it outpaces the others.
func extendBurst(list *ompb.AccidentList, burst, request *ompb.Accident) *ompb.Accident {
	tail, usualPause := burst.Tail, (burst.LastNs-burst.FirstNs)/int64(max(burst.Objects(), 1))
	if tail == nil || request.FirstNs-tail.LastNs >= usualPause/2 {
		burst = withTail(burst)
		burst.Tail = request
		return burst
	}
	if mergeAccident(tail, request); !outpaces(tail, burst) {
		return burst
	}
	burst.Tail = nil
	addToAccident(list, burst)
	return tail
}

// withTail returns a burst that counts its tail, without changing the original.
func withTail(burst *ompb.Accident) *ompb.Accident {
	if burst.Tail == nil {
		return burst
	}
	whole := &ompb.Accident{
		User: burst.User, Prefix: burst.Prefix, FirstIndex: burst.FirstIndex, FirstNs: burst.FirstNs,
		Rewrites: burst.Rewrites,
	}
	mergeAccident(whole, burst)
	mergeAccident(whole, burst.Tail)
	return whole
}

// countNewer returns how many of the removed objects were written after a burst began. A few of them belong to the
// burst, because an application goes on writing while its bucket is emptied.
func countNewer(removals []removal, burst *ompb.Accident) (n uint64) {
	for _, r := range removals {
		if r.AddedIndex >= burst.FirstIndex && !r.Unlisted {
			n++
		}
	}
	return n
}

// endBursts moves the bursts that have ended to the accidents.
func endBursts(list *ompb.AccidentList, hasEnded func(*ompb.Accident) bool) {
	var open []*ompb.Accident
	for _, burst := range list.Bursts {
		if !hasEnded(burst) {
			open = append(open, burst)
		} else if burst.Objects() > 0 {
			addToAccident(list, withTail(burst))
		}
	}
	list.Bursts = open
}

// addToAccident adds a burst or an overwrite to the fastest accident that it continues, or else begins an accident.
func addToAccident(list *ompb.AccidentList, part *ompb.Accident) {
	part.Peak = pace(part)
	var best *ompb.Accident
	for _, a := range list.Accidents {
		if a.Peak > best.GetPeak() && belongTogether(a, part) {
			best = a
		}
	}
	if best != nil {
		mergeAccident(best, part)
		return
	}
	forgetSmallAccidents(list, maxAccidents-1, maxAccidents/2)
	list.Accidents = append(list.Accidents, part)
}

// belongTogether reports whether two groups of changes are one accident. An undo returns to the start of the earlier
// group, so all that the later one has removed must have existed then. The undo of other changes must not revert a
// key that the application rewrites all the time, such as a manifest.
func belongTogether(a, b *ompb.Accident) bool {
	if b.FirstIndex < a.FirstIndex {
		a, b = b, a
	}
	routine := (a.Rewrites && !b.Rewrites) || (b.Rewrites && a.Deleted > 0)
	return b.NewestIndex < a.FirstIndex && follows(b, a) && !routine && !outpaces(b, a) && !trails(b, a)
}

// trails reports whether changes are so much slower than earlier deletions that they must have another cause. The same
// does not hold for earlier overwrites, whose pace depends on the sizes of the objects.
func trails(later, earlier *ompb.Accident) bool {
	return earlier.Deleted > earlier.Overwritten && pace(earlier) >= speedUp*pace(later)
}

func follows(later, earlier *ompb.Accident) bool {
	return later.FirstNs-earlier.LastNs <= int64(accidentPause) && later.User == earlier.User
}

// outpaces reports whether changes are so much faster than earlier ones that they must have another cause. A client
// takes a moment to reach its full speed, but overwrites are not the slow start of deletions.
func outpaces(later, earlier *ompb.Accident) bool {
	isStarting := later.FirstNs-earlier.FirstNs < int64(rampUp) && (earlier.Deleted > 0 || later.Deleted == 0)
	return !isStarting && pace(later) >= speedUp*pace(earlier)
}

// pace returns the objects per second, on average or at the peak, whichever is more.
func pace(a *ompb.Accident) uint64 {
	seconds := max(time.Duration(a.LastNs-a.FirstNs).Seconds(), 1)
	return max(a.Peak, uint64(float64(a.Objects())/seconds))
}

func (r removal) asAccident() *ompb.Accident {
	a := &ompb.Accident{
		User: r.User, Prefix: r.Key, Bytes: r.Size,
		FirstIndex: r.removed.index, LastIndex: r.removed.index, FirstNs: r.TimeNs, LastNs: r.TimeNs,
	}
	if r.Unlisted { // a delete marker
		return a
	}
	if r.CurrentSince < r.removed.index {
		a.NewestIndex = r.AddedIndex
	}
	if r.Overwritten {
		a.Overwritten = 1
	} else {
		a.Deleted = 1
	}
	return a
}

// mergeAccident adds the changes of b to a.
func mergeAccident(a, b *ompb.Accident) {
	a.FirstIndex, a.FirstNs = min(a.FirstIndex, b.FirstIndex), min(a.FirstNs, b.FirstNs)
	a.LastIndex, a.LastNs = max(a.LastIndex, b.LastIndex), max(a.LastNs, b.LastNs)
	a.Deleted, a.Overwritten, a.Bytes = a.Deleted+b.Deleted, a.Overwritten+b.Overwritten, a.Bytes+b.Bytes
	a.NewestIndex, a.Peak = max(a.NewestIndex, b.NewestIndex), max(a.Peak, b.Peak)
	a.Prefix, a.Rewrites = commonFolder(a.Prefix, b.Prefix), a.Rewrites && b.Rewrites
}

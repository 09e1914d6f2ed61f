// Package snapshotschedule decides whether a bucket's schedule of snapshots may be changed. om applies these rules to
// logged requests, so their results must never change.
package snapshotschedule

import "github.com/mini-ozone/mini-ozone/internal/ozerr"

// maxScheduled is how many snapshots a schedule can keep.
const maxScheduled = 900

// Counts are numbers of hourly and daily snapshots.
type Counts struct{ Hourly, Daily uint32 }

// Add counts a snapshot of the kind "hourly" or "daily", and ignores any other.
func (c *Counts) Add(kind string) {
	switch kind {
	case "hourly":
		c.Hourly++
	case "daily":
		c.Daily++
	}
}

// CheckSize returns InvalidArgument if a schedule keeps too many snapshots.
func CheckSize(limits Counts) error {
	if uint64(limits.Hourly)+uint64(limits.Daily) > maxScheduled {
		return ozerr.New(ozerr.InvalidArgument, "a schedule can keep at most %d snapshots", maxScheduled)
	}
	return nil
}

// CheckKeepsHistory returns InvalidRequest if a change of the schedule weakens the protection of a bucket, which has
// the existing snapshots. bucketPath is its name in commands.
func CheckKeepsHistory(bucketPath string, newLimits, oldLimits, existing Counts) error {
	if keepsFewer(newLimits.Hourly, oldLimits.Hourly, existing.Hourly) ||
		keepsFewer(newLimits.Daily, oldLimits.Daily, existing.Daily) {
		return ozerr.New(ozerr.InvalidRequest, "Fewer snapshots would erase history, so this needs the admin key: "+
			"ozone sh snapshot schedule %s", bucketPath)
	}
	return nil
}

// keepsFewer reports whether changing a schedule's limit for one kind of snapshots weakens the protection: the schedule
// stops taking such snapshots, or will delete them sooner. existing is their present number. A limit of 0 turns the
// schedule off, so that it neither takes nor deletes any.
func keepsFewer(newLimit, oldLimit, existing uint32) bool {
	switch {
	case newLimit == oldLimit:
		return false
	case newLimit == 0: // no more snapshots will be taken
		return true
	case oldLimit == 0:
		// Snapshots left over from an earlier schedule would have stayed forever. Now they will be rotated out sooner
		// or later, however high the new limit is.
		return existing > 0
	default:
		// Even a raised limit can be too low: going from 3 to 5 does not cover 8 existing snapshots.
		return newLimit < max(oldLimit, existing)
	}
}

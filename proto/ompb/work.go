package ompb

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// The kinds of Work.
const (
	WorkRebuild    = "rebuild"
	WorkRemoval    = "removal"
	WorkConversion = "conversion"
	WorkRestore    = "restore"
	WorkResync     = "resync"
)

// namedSubjects is how many subjects a title names.
const namedSubjects = 4

// Key identifies the work from one status to the next.
func (x *Work) Key() string { return x.Kind + " " + x.Job }

// Title says what is being done, as in "Rebuild of the data of /mnt/disk3".
func (x *Work) Title() string {
	names := slices.Compact(slices.Sorted(maps.Values(x.Subjects)))
	if more := len(names) - namedSubjects; more > 0 {
		names = append(names[:namedSubjects], fmt.Sprintf("%d more", more))
	}
	subjects := english.WordSeries(names, "and")
	switch x.Kind {
	case WorkRebuild:
		if subjects == "" {
			return "Rebuild of missing copies"
		}
		return "Rebuild of the data of " + subjects
	case WorkRemoval:
		return "Removal of " + subjects
	case WorkConversion:
		return "Conversion to another scheme"
	case WorkRestore:
		return "Restore from the backup"
	case WorkResync:
		return "Resync of " + subjects
	}
	return x.Kind // of a later release
}

// Unit returns what Done, Total and Rate count.
func (x *Work) Unit() string {
	if x.Kind == WorkResync {
		return "versions"
	}
	return "bytes"
}

// TimeLeft returns how long the rest takes at the present rate, in whole seconds, or 0 if that is unknown.
func (x *Work) TimeLeft() time.Duration {
	if x.Rate <= 0 || x.Done >= x.Total {
		return 0
	}
	seconds := math.Ceil(float64(x.Total-x.Done) / x.Rate)
	return time.Duration(min(seconds, math.MaxInt32)) * time.Second
}

// Summary says what is done, and either the rate and the time left, or what the work waits for.
func (x *Work) Summary() string {
	amount := humanize.IBytes(x.Done) + " of " + humanize.IBytes(x.Total)
	rate := humanize.IBytes(uint64(x.Rate))
	if x.Kind == WorkResync {
		amount = humanize.Comma(int64(x.Done)) + " of " + humanize.Comma(int64(x.Total)) + " versions"
		rate = humanize.FtoaWithDigits(x.Rate, 2)
	}
	state := "the rate is not known yet"
	switch {
	case x.WaitsFor != "":
		state = "waits for " + x.WaitsFor
	case x.StalledNs > 0:
		state = "no progress for " + RoughDuration(time.Duration(x.StalledNs))
	case x.TimeLeft() > 0 && x.TimeLeft() < 30*time.Second: // the pauses between orders outweigh so short a time
		state = rate + "/s, less than a minute left"
	case x.TimeLeft() > 0:
		state = fmt.Sprintf("%s/s, about %s left", rate, RoughDuration(x.TimeLeft()))
	}
	if x.Total == 0 {
		return state
	}
	return fmt.Sprintf("%s (%d%%), %s", amount, 100*x.Done/x.Total, state)
}

// RoughDuration formats an estimate, as in "45s" or "2h10m".
func RoughDuration(d time.Duration) string {
	if d < 2*time.Minute {
		return fmt.Sprintf("%.0fs", max(d.Seconds(), 1))
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

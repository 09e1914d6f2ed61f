package lin

import (
	"fmt"
	"slices"
	"strings"
)

// checkListing checks all pages of a listing together. Names must be in order and occur once. Every key
// that existed all the time must be listed, and no key that never existed meanwhile. (The keys of each
// page are also checked together with the other reads.)
func checkListing(l Listing, keys map[string][]Op) []Violation {
	var all []Violation
	wrong := func(key, problem string, args ...any) {
		all = append(all, Violation{Key: key, Problem: fmt.Sprintf(problem, args...) +
			fmt.Sprintf(" (listing of client %d with %d keys, %s)", l.Client, len(l.Keys), l.Note), Ops: keys[key]})
	}
	listed := map[string]bool{}
	for i, key := range l.Keys {
		switch {
		case listed[key]:
			wrong(key, "listed twice")
		case i > 0 && key < l.Keys[i-1]:
			wrong(key, "listed after %s", l.Keys[i-1])
		case !strings.HasPrefix(key, l.Prefix):
			wrong(key, "listed under the prefix %s", l.Prefix)
		}
		listed[key] = true
	}
	for key, ops := range keys {
		if !strings.HasPrefix(key, l.Prefix) {
			continue
		}
		if !listed[key] && stablyPresent(ops, l.Call, l.Return) {
			wrong(key, "there all the time, and not listed")
		}
	}
	for key := range listed {
		if stablyAbsent(keys[key], l.Call, l.Return) {
			wrong(key, "listed, and not there at any time")
		}
	}
	return all
}

// stablyPresent reports whether a key existed all the time: a write was acknowledged before from, and
// everything that could delete the key had returned before that write was called, or was called after
// to.
func stablyPresent(ops []Op, from, to int64) bool {
	for _, w := range ops {
		if w.writes() && w.Outcome == Done && w.Return < from && !anyOp(ops, func(d Op) bool {
			return d.deletes() && d.Return >= w.Call && d.Call <= to
		}) {
			return true
		}
	}
	return false
}

// stablyAbsent reports whether a key never existed in that time: nothing wrote it before to, or a
// delete was acknowledged before from, and everything that could write the key had returned before that
// delete was called, or was called after to.
func stablyAbsent(ops []Op, from, to int64) bool {
	if !anyOp(ops, func(w Op) bool { return w.mayWrite() && w.Call <= to }) {
		return true
	}
	for _, d := range ops {
		if d.deletes() && d.Outcome == Done && d.Return < from && !anyOp(ops, func(w Op) bool {
			return w.mayWrite() && w.Return >= d.Call && w.Call <= to
		}) {
			return true
		}
	}
	return false
}

// writes reports whether the key existed right after the request if it was acknowledged. A repeated
// Complete has no effect, so its success proves nothing.
func (o Op) writes() bool { return o.Kind == Put }

// mayWrite reports whether the request may have written the key.
func (o Op) mayWrite() bool {
	return (o.Kind == Put || o.Kind == Complete) && (o.Outcome == Done || o.Outcome == Unknown)
}

// deletes reports whether the request has deleted the key, or may have.
func (o Op) deletes() bool {
	return o.Kind == Delete && (o.Outcome == Done || o.Outcome == Unknown)
}

func anyOp(ops []Op, f func(Op) bool) bool {
	return slices.ContainsFunc(ops, f)
}

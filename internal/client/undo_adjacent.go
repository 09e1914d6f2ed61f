package client

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// adjacentPause is the longest pause between two accidents that may be parts of one wipe.
const adjacentPause = time.Minute

// routineOverwrites is how many overwritten keys are no further damage if the undo restores them, because many
// applications keep rewriting a manifest. An overwritten key that the undo leaves alone always causes a warning.
const routineOverwrites = 1

// AccidentScope describes an accident to its undo, which also looks for further damage around that place and time.
type AccidentScope struct {
	Folder       string // the prefix for which the accident was listed
	Began, Ended time.Time
	OnlyDeleted  bool // the accident has overwritten nothing, so its undo leaves the user's overwrites of that time
}

// adjacentAccidents warns if o undoes one accident, and its user has caused another one at about the same time that
// is not undone. The history cannot tell a wipe that changes its pace from a wipe among routine work.
func (c *Client) adjacentAccidents(ctx context.Context, ref BucketRef, o UndoOptions) (undowarning.List, error) {
	if o.Scope.Began.IsZero() {
		return nil, nil
	}
	s := surroundings{
		c: c, ref: ref, undo: o, from: o.Scope.Began.Add(-adjacentPause), to: o.Scope.Ended.Add(adjacentPause),
	}
	o.Prefix = o.Scope.Folder // the parts of a wipe are often in different subfolders
	all, err := c.accidents(ctx, ref, o)
	if err != nil {
		return nil, err
	}
	remains, err := s.hasListedDamage(ctx, all)
	if !remains && err == nil && len(all) >= ompb.LatestAccidents+ompb.LargestAccidents {
		remains, err = s.hasUnlistedDamage(ctx)
	}
	if remains || errors.Is(err, ozerr.HistoryExpired) {
		return undowarning.List{{Kind: undowarning.Adjacent}}, nil
	}
	return nil, err
}

// surroundings are the changes of a user from shortly before until shortly after the accident that an undo reverts.
type surroundings struct {
	c        *Client
	ref      BucketRef
	undo     UndoOptions
	from, to time.Time
}

// covers reports whether the undo selects a change of a key or folder at a raft index.
func (s surroundings) covers(name string, index uint64, isOverwrite bool) bool {
	if isOverwrite && s.undo.Scope.OnlyDeleted && !s.undo.Exact {
		return false
	}
	inPeriod := s.undo.At.Index < index && (s.undo.Until.IsZero() || index <= s.undo.Until.Index)
	return inPeriod && strings.HasPrefix(name, s.undo.Prefix)
}

// coversAccident reports whether the undo reverts all of an accident in a folder. It does not reach objects that were
// both written and overwritten after its point in time.
func (s surroundings) coversAccident(a *ompb.Accident, folder string) bool {
	overwrites := a.Overwritten > 0
	missesObjects := a.Deleted == 0 && a.Overwritten > routineOverwrites && a.NewestIndex > s.undo.At.Index &&
		!s.undo.Exact
	return s.covers(folder, a.FirstIndex, overwrites) && s.covers(folder, a.LastIndex, overwrites) && !missesObjects
}

// hasListedDamage reports whether the undo of an adjacent accident would restore something.
func (s surroundings) hasListedDamage(ctx context.Context, all []*ompb.Accident) (bool, error) {
	for _, a := range all {
		other := undoOf(a, s.undo.Scope.Folder)
		adjacent := a.User == s.undo.By && !other.Scope.Ended.Before(s.from) && !other.Scope.Began.After(s.to)
		if !adjacent || s.coversAccident(a, other.Prefix) {
			continue
		}
		for step, err := range s.steps(ctx, other) {
			if err != nil || !rewritesManifest(a, all) {
				return err == nil, err
			}
			if returns, err := s.undoRestores(ctx, step.GetRestore().GetKey()); !returns {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// rewritesManifest reports whether an accident of a list only overwrites a key that its user overwrites repeatedly.
func rewritesManifest(a *ompb.Accident, all []*ompb.Accident) bool {
	recurs := slices.ContainsFunc(all, func(b *ompb.Accident) bool {
		return b != a && b.User == a.User && b.Prefix == a.Prefix && b.Deleted == 0
	})
	return a.Deleted == 0 && a.Overwritten <= routineOverwrites && (a.Rewrites || recurs)
}

// hasUnlistedDamage reports whether adjacent deletions or overwrites remain after the undo, even if the list of
// accidents has no room for them.
func (s surroundings) hasUnlistedDamage(ctx context.Context) (bool, error) {
	overwritten := map[string]bool{}
	for _, period := range [][2]Moment{{{Time: s.from}, s.undo.At}, {s.undo.At, {Time: s.to}}} {
		for step, err := range s.steps(ctx, UndoOptions{Prefix: s.undo.Scope.Folder, At: period[0], Until: period[1]}) {
			if err != nil {
				return false, err
			}
			r := step.Restore
			if r.Noncurrent || s.covers(r.Key, r.RemovedIndex, step.Replaces) || fromNS(step.RemovedNs).After(s.to) {
				continue
			}
			if returns, err := s.undoRestores(ctx, r.Key); !returns {
				return err == nil, err
			}
			if overwritten[r.Key] = true; len(overwritten) > routineOverwrites {
				return true, nil
			}
		}
	}
	return false, nil
}

// undoRestores reports whether the undo of the chosen accident brings a key back, or has done so already.
func (s surroundings) undoRestores(ctx context.Context, key string) (bool, error) {
	if !strings.HasPrefix(key, s.undo.Prefix) {
		return false, nil
	}
	ofKey := s.undo
	ofKey.Prefix = key
	for step, err := range s.steps(ctx, ofKey) {
		if err != nil || step.GetRestore().GetKey() == key {
			return err == nil, err
		}
		break // a key is the first one with its prefix
	}
	return s.accidentDeleted(ctx, key)
}

// accidentDeleted reports whether a key of the present bucket existed before the chosen accident, but not after it.
func (s surroundings) accidentDeleted(ctx context.Context, key string) (bool, error) {
	if s.undo.DeletedID != 0 {
		return false, nil
	}
	resp, err := s.c.submit(ctx, ompb.New(&ompb.DiffKeys{
		Ref: bucketRefTo(s.ref), From: momentTo(s.undo.At), To: momentTo(s.undo.Until), Prefix: key, Limit: 1,
	}))
	changes := resp.GetDiff().GetChanges()
	return len(changes) > 0 && changes[0].GetFrom().GetKey() == key && changes[0].To == nil, err
}

// steps yields the steps that would undo the user's changes in the period, prefix and scope of o, and
// ends after an error.
func (s surroundings) steps(ctx context.Context, o UndoOptions) iter.Seq2[*ompb.UndoStep, error] {
	return func(yield func(*ompb.UndoStep, error) bool) {
		op := &ompb.PlanUndo{
			Ref: bucketRefTo(s.ref), ExpectedOwner: s.undo.ExpectedOwner, DeletedId: s.undo.DeletedID, By: s.undo.By,
			Prefix: o.Prefix, At: momentTo(o.At), Until: momentTo(o.Until), AcceptIncomplete: true,
			OnlyDeleted: o.Scope.OnlyDeleted && !o.Exact,
		}
		for more := true; more; more = len(op.After) > 0 {
			resp, err := s.c.submit(ctx, ompb.New(op))
			if err != nil {
				yield(nil, err)
				return
			}
			for _, step := range resp.GetUndoPlan().GetSteps() {
				if !yield(step, nil) {
					return
				}
			}
			op.After = resp.GetUndoPlan().GetNext()
		}
	}
}

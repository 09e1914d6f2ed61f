package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/script"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestUndoScenarios runs the rules of an undo in testdata/undo. A version is known by its size. The commands are:
//
//	USER put|append KEY SIZE      USER delete KEY...      USER tag KEY      USER rename KEY NEW
//	USER import KEY SIZE          writes a copy from another store, dated in the future
//	USER import-old KEY SIZE      the same, dated an hour ago
//	USER erase KEY N              deletes the key's Nth newest version by its id
//	USER recreate                 deletes the bucket, and creates another with its name
//	versioning STATUS, snapshot NAME, wait DURATION
//	at, until                     set these points in time of the undo to the present
//	evict                         drops the whole history, as for lack of space
//	undo [exact] [all] [merge] [from-deleted] [from-start] [from-until] [to-now] [by=USER] [last=KEY]
//	newer [OPTIONS OF UNDO]       counts the newer objects that this undo keeps, before and after carrying it out
//
// An undo prints all versions afterwards, with noncurrent ones in brackets, and then its warnings.
func TestUndoScenarios(t *testing.T) {
	script.Run(t, "testdata/undo/*.txt", func(t *testing.T) script.Interpreter {
		m := undoMachine(t)
		return (&undoScenario{machine: m, start: atIndex(m.index)}).run
	})
}

type undoScenario struct {
	interpreter
	start, at, until *ompb.At
}

func (s *undoScenario) run(command, arguments string) string {
	words := strings.Fields(arguments)
	switch command {
	case "versioning":
		s.must(setVersions("bkt", arguments))
	case "snapshot":
		s.must(createSnapshot("bkt", arguments))
	case "wait":
		span, err := time.ParseDuration(arguments)
		if err != nil {
			return err.Error()
		}
		s.now += int64(span)
	case "at":
		s.at = atIndex(s.index)
	case "until":
		s.until = atIndex(s.index)
	case "evict":
		s.thin("bkt", 1)
	case "undo":
		return s.runUndo(s.undoRequest(words))
	case "newer":
		began := s.index
		before := s.countNewer(s.undoRequest(words), began)
		s.runUndo(s.undoRequest(words))
		return fmt.Sprintf("%s, then %s", before, s.countNewer(s.undoRequest(words), began))
	default:
		user := strings.Replace(command, "lifecycle", ompb.LifecycleActor, 1)
		return s.do(by(user, s.change(user, words[0], words[1:]))).GetError().GetCode()
	}
	return ""
}

func (s *undoScenario) change(user, verb string, words []string) *ompb.Request {
	switch verb {
	case "put", "import", "import-old":
		req := commit("bkt", words[0], nil, block(s.index, s.number(words[1])))
		if words[1] == "0" {
			req = commit("bkt", words[0], nil)
		}
		switch verb {
		case "import":
			req.GetCommitKey().ModifiedNs = s.now + int64(time.Minute)
		case "import-old":
			req.GetCommitKey().ModifiedNs = s.now - int64(time.Hour)
		}
		return req
	case "append":
		size := s.do(get("bkt", words[0])).GetKey().GetKey().GetSize()
		return appendAt("bkt", words[0], size, block(s.index, s.number(words[1])))
	case "delete":
		return remove("bkt", words...)
	case "erase":
		return removeVersion("bkt", words[0], versionName(s.allVersions(words[0])[s.number(words[1])-1]))
	case "tag":
		return tag(words[0])
	case "rename":
		return rename("bkt", words[0], words[1])
	case "recreate":
		s.must(by(user, deleteBucket(ref("bkt"))))
		return createBucket("vol", "bkt", "alice", true)
	}
	s.t.Fatalf("unknown change %q", verb)
	return nil
}

func (s *undoScenario) allVersions(prefix string) []*ompb.KeyInfo {
	return s.must(listVersions(&ompb.ListVersions{Ref: ref("bkt"), Prefix: prefix})).GetVersions().Versions
}

func (s *undoScenario) undoRequest(options []string) *ompb.PlanUndo {
	r := &ompb.PlanUndo{Ref: ref("bkt"), At: s.at, Until: s.until, AcceptIncomplete: true, Limit: 1}
	for _, option := range options {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "exact":
			r.Exact = true
		case "last":
			find := &ompb.FindUndoScope{Ref: r.Ref, Prefix: value, SingleKey: true}
			r.Prefix, r.SingleKey, r.At = value, true, atIndex(s.must(ompb.New(find)).GetUndoScope().BeforeLastLoss)
		case "to-now":
			r.Until = nil
		case "all":
			r.LockFiles = true
		case "from-start":
			r.At = s.start
		case "from-until":
			r.At, r.Until = s.until, nil
		case "by":
			r.By = value
		case "merge":
			deleted := s.must(listDeleted()).GetBuckets().Buckets[0]
			r.DeletedId, r.At, r.LastVersions = deleted.Id, atIndex(deleted.History.EmptiedIndex), true
		case "from-deleted":
			r.DeletedId = s.must(listDeleted()).GetBuckets().Buckets[0].Id
		default:
			s.t.Fatalf("unknown option %q", option)
		}
	}
	return r
}

func (s *undoScenario) countNewer(r *ompb.PlanUndo, began uint64) string {
	r.CountNewer = began
	plan := s.plan(r)
	return strings.TrimSpace(fmt.Sprint(plan.Newer, " ", plan.FirstNewer))
}

func (s *undoScenario) runUndo(r *ompb.PlanUndo) string {
	var versions, warnings []string
	incomplete := false
	for more := true; more; more = len(r.After) > 0 {
		plan := s.plan(r)
		restore := by("admin", restoreKeys(r.Ref, plan.Steps))
		restore.GetRestoreKeys().ByAdministrator = true
		for _, e := range s.must(restore).GetRestores().Errors {
			warnings = append(warnings, strings.Fields(e.Code)...)
		}
		for _, w := range plan.Warnings {
			if w.Count > 0 {
				warnings = append(warnings, fmt.Sprintf("%d %s: %s", w.Count, w.Kind, w.First))
			} else if !slices.Contains(warnings, w.Kind) {
				warnings = append(warnings, w.Kind)
			}
		}
		r.After, incomplete = plan.Next, incomplete || plan.Incomplete
	}
	if incomplete {
		warnings = append(warnings, "incomplete")
	}
	for _, v := range s.allVersions("") {
		text := fmt.Sprint(v.Key, "=", v.Size)
		if v.DeleteMarker {
			text = v.Key + "=marker"
		}
		if !v.Latest {
			text = "(" + text + ")"
		}
		versions = append(versions, text)
	}
	return strings.Join(slices.Insert(warnings, 0, cmp.Or(strings.Join(versions, " "), "empty")), "; ")
}

package lin

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// maxUploads is the number of uploads of one key that the model distinguishes.
const maxUploads = 64

// state is the state of a key: its current ETag ("": it does not exist) and the result of its uploads,
// with one bit for each. An upload that is in no set is open.
type state struct {
	current   string
	aborted   uint64
	completed [2]uint64 // by the part list that won
}

// apply returns the response that S3 promises to a request, and the state after it.
func (s state) apply(o Op) (Outcome, state) {
	switch o.Kind {
	case Get:
		if s.current == "" {
			return Absent, s
		}
		return Done, s
	case Put:
		if found := s.condition(o); found != Done {
			return found, s
		}
		s.current = o.Value
		return Done, s
	case Delete:
		if found := s.condition(o); found != Done {
			return found, s
		}
		s.current = ""
		return Done, s
	case Complete:
		return s.complete(o)
	case Abort:
		bit := uint64(1) << o.Upload
		hasEnded := (s.aborted|s.completed[0]|s.completed[1])&bit != 0
		if hasEnded && o.Outcome == Done { // the gateway that remembers the end succeeds, and changes nothing
			return Done, s
		}
		if hasEnded {
			return Absent, s
		}
		s.aborted |= bit
		return Done, s
	}
	panic("unknown kind " + string(o.Kind))
}

// complete completes an upload. The first Complete or Abort decides: a repetition gets the same
// response and changes nothing, whatever has happened to the key since. Other part lists and aborts are
// too late.
func (s state) complete(o Op) (Outcome, state) {
	bit := uint64(1) << o.Upload
	switch {
	case s.completed[o.Variant]&bit != 0:
		return Done, s
	case (s.aborted|s.completed[1-o.Variant])&bit != 0:
		return Absent, s
	}
	if found := s.condition(o); found != Done {
		return found, s
	}
	s.current = o.Value
	s.completed[o.Variant] |= bit
	return Done, s
}

// condition evaluates the condition of a write. If-Match on a missing key is 404, as on AWS.
func (s state) condition(o Op) Outcome {
	switch {
	case o.IfNoneMatch && s.current != "":
		return Refused
	case o.IfMatch != "" && s.current == "":
		return Absent
	case o.IfMatch != "" && s.current != o.IfMatch:
		return Refused
	}
	return Done
}

// model returns the model of one key. The input is an Op with its response, and the output is not used.
// A request with an unknown outcome takes effect at some moment. Its interval never ends, so this
// moment can be after everything else, where the effect is not observed.
func model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return state{} },
		Step: func(st, input, _ any) (bool, any) {
			s, o := st.(state), input.(Op)
			outcome, next := s.apply(o)
			switch {
			case o.Outcome == Unknown:
				return true, next
			case outcome != o.Outcome:
				return false, s
			case o.ByCopy:
				return isCopyOf(o.Value, s.current), s
			case o.Kind == Get && o.Outcome == Done && o.Value != s.current:
				return false, s
			}
			return true, next
		},
	}
}

// isCopyOf reports whether a copy with this ETag has the content of its source. As on AWS, the copy of a multipart
// object may get the plain MD5 of the content. Our uploads have one part, so the source's ETag follows from that MD5.
func isCopyOf(etag, sourceETag string) bool {
	sum, err := hex.DecodeString(etag)
	isRewritten := err == nil && etagOf(sum)+"-1" == sourceETag
	return etag == sourceETag || isRewritten
}

// CheckTimeout limits the check of a key. A check that takes longer has no result, which counts as a
// failure.
const CheckTimeout = 60 * time.Second

// Violation is a key whose history cannot be explained, or a wrong listing.
type Violation struct {
	Key     string
	Problem string
	Ops     []Op // of the key
}

func (v Violation) Error() string { return v.Key + ": " + v.Problem }

// Check checks the whole history and returns all violations. It checks each key separately, which is
// sufficient because linearizability is local.
func (h *History) Check() []Violation {
	ops, listings := h.Ops()
	keys, buckets := byKey(ops)
	for key := range keys {
		keys[key] = resolveCopies(keys[key], keys)
	}
	var all []Violation
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if problem := checkKey(keys[key], CheckTimeout); problem != "" {
			all = append(all, Violation{Key: key, Problem: problem, Ops: keys[key]})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		if problem := checkKey(buckets[name], CheckTimeout); problem != "" {
			all = append(all, Violation{Key: name, Problem: problem, Ops: buckets[name]})
		}
	}
	for _, l := range listings {
		all = append(all, checkListing(l, keys)...)
	}
	return all
}

// byKey returns the requests for each key, and for each contested bucket.
func byKey(ops []Op) (keys, buckets map[string][]Op) {
	keys, buckets = map[string][]Op{}, map[string][]Op{}
	for _, o := range ops {
		if o.Bucket != "" {
			buckets[o.Bucket] = append(buckets[o.Bucket], o)
		} else {
			keys[o.Key] = append(keys[o.Key], o)
		}
	}
	return keys, buckets
}

// resolveCopies finds the content of copies without a response. It is content that the key had, that no
// other request wrote to it, and that the source had; or content that the key had again while the source may still
// have had it; or content that was not observed. One copy can thus become several writes, which can hide a violation.
func resolveCopies(ops []Op, keys map[string][]Op) []Op {
	written := map[string]bool{}
	for _, o := range ops {
		if o.mayWrite() {
			written[o.Value] = true
		}
	}
	var out []Op
	for i, o := range ops {
		if o.Source == "" {
			out = append(out, o)
			continue
		}
		candidates := map[string]bool{fmt.Sprintf("unseen %d", i): true}
		for _, r := range ops {
			if r.Kind != Get || r.Outcome != Done || candidates[r.Value] || r.Return < o.Call {
				continue
			}
			source := keys[o.Source]
			if anyOp(source, func(s Op) bool {
				return isCopyOf(r.Value, s.Value) && (!written[r.Value] || !replacedBefore(source, s, o.Call))
			}) {
				candidates[r.Value] = true
			}
		}
		for _, o.Value = range slices.Sorted(maps.Keys(candidates)) {
			out = append(out, o)
		}
	}
	return out
}

// replacedBefore reports whether the content that s has written or read was certainly replaced before pointInTime.
func replacedBefore(ops []Op, s Op, pointInTime int64) bool {
	return anyOp(ops, func(w Op) bool {
		return (w.Kind == Put || w.Kind == Delete) && w.Outcome == Done && w.Call > s.Return && w.Return < pointInTime
	})
}

// checkKey returns what is wrong with the history of one key or one bucket, or "".
func checkKey(ops []Op, timeout time.Duration) string {
	history := make([]porcupine.Operation, len(ops))
	for i, o := range ops {
		history[i] = porcupine.Operation{ClientId: o.Client, Input: o, Call: o.Call, Return: o.Return}
	}
	m := model()
	if len(ops) > 0 && ops[0].Bucket != "" {
		m = bucketModel()
	}
	switch porcupine.CheckOperationsTimeout(m, history, timeout) {
	case porcupine.Ok:
		return ""
	case porcupine.Unknown:
		return fmt.Sprintf("not checked: its %d requests took longer than %s", len(ops), timeout)
	}
	return fmt.Sprintf("not linearizable (%d requests)", len(ops))
}

// Explain returns the part of the history that cannot be explained: the requests up to the return of
// the one that makes it impossible, but only the last few of them.
func (v Violation) Explain(most int) []Op {
	ops := slices.Clone(v.Ops)
	slices.SortFunc(ops, func(a, b Op) int { return compare(a.Return, b.Return) })
	known := slices.IndexFunc(ops, func(o Op) bool { return o.Return == never })
	if known < 0 {
		known = len(ops)
	}
	unknown := ops[known:]
	// Find the shortest impossible prefix, in the order of returns. Requests that were called before
	// its end and returned later may have had an effect, so they are kept with an open end.
	low, high := 0, known
	for low < high {
		mid := (low + high) / 2
		if checkKey(prefix(ops, mid+1, unknown), CheckTimeout) == "" {
			low = mid + 1
		} else {
			high = mid
		}
	}
	if low >= known {
		return ops[max(0, len(ops)-most):]
	}
	culprit := ops[low]
	out := slices.DeleteFunc(ops, func(o Op) bool { return o.Call > culprit.Return })
	slices.SortFunc(out, func(a, b Op) int { return compare(a.Call, b.Call) })
	return append(out[max(0, len(out)-most):], culprit)
}

// prefix returns the history as it was known when ops[n-1] had returned.
func prefix(ops []Op, n int, unknown []Op) []Op {
	end := ops[n-1].Return
	out := slices.Clone(ops[:n])
	for _, o := range ops[n : len(ops)-len(unknown)] {
		if o.Call <= end && o.Kind != Get && o.Kind != List {
			o.Outcome, o.Return = Unknown, never
			out = append(out, o)
		}
	}
	for _, o := range unknown {
		if o.Call <= end {
			out = append(out, o)
		}
	}
	return out
}

func compare(a, b int64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

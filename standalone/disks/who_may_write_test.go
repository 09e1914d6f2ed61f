package disks

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// world is the labels of all disks, and the server if one runs. Disks are named a, b, c and so on.
type world struct {
	labels    []label
	server    *consensus
	committed uint64 // generation of the last commit
	history   string
}

// search tries everything that can happen to a store: a start with any set of disks, a change to any set of disks and
// of one member, and any set of label writes that take effect before a crash or before the server gives up the change.
type search struct {
	disks   int
	members bool                     // try changes of the members too
	mutate  func(*consensus, *state) // breaks the rule before a proposal
	forget  bool                     // generations are not reserved
	seen    map[string]bool
	next    []world
	flaw    string
}

func (s *search) name(i int) string { return string(rune('a' + i)) }

func (s *search) subset(mask int) (ids []string) {
	for i := range s.disks {
		if mask&(1<<i) != 0 {
			ids = append(ids, s.name(i))
		}
	}
	return ids
}

// run returns the first history with up to depth proposals that breaks the invariant of consensus, "" if there is none.
func (s *search) run(members, depth int) string {
	first := state{Generation: 1, InUse: s.subset(1<<members - 1)}
	for _, id := range first.InUse {
		first.Members = append(first.Members, Member{ID: id})
	}
	w := world{committed: 1}
	for i := range s.disks {
		w.labels = append(w.labels, label{Disk: s.name(i)})
		if i < members {
			w.labels[i].state, w.labels[i].Reserved = first, 1
		}
	}
	s.seen, s.next = map[string]bool{}, []world{w}
	for round := 0; round <= depth && s.flaw == ""; round++ {
		worlds := s.next
		s.next = nil
		for _, w := range worlds {
			s.expand(w, round < depth)
		}
	}
	return s.flaw
}

func (s *search) expand(w world, goOn bool) {
	for mask := 1; mask < 1<<s.disks; mask++ {
		var found []label
		for i, l := range w.labels {
			if mask&(1<<i) != 0 {
				found = append(found, l)
			}
		}
		if a := newConsensus(found); a.state.Generation > 0 {
			s.propose(w, a, a.draft(), mask, goOn, "start")
		}
		if w.server == nil {
			continue
		}
		a := *w.server
		if a.labelsAtStart != nil && slices.ContainsFunc(found, func(l label) bool {
			return !slices.ContainsFunc(a.labelsAtStart, func(f label) bool { return f.Disk == l.Disk })
		}) {
			continue // disks are admitted only after the start
		}
		for _, l := range found {
			a.noteReserved(l)
		}
		s.propose(w, a, a.draft(), mask, goOn, "change")
		if s.members && a.settled() {
			s.changeMembers(w, a, mask, goOn)
		}
	}
}

// changeMembers adds a disk that was never used, removes a member, or does both.
func (s *search) changeMembers(w world, a consensus, mask int, goOn bool) {
	unused := slices.IndexFunc(w.labels, func(l label) bool { return l.Reserved == 0 })
	for _, old := range append(a.state.voters(), "") {
		next := a.draft()
		next.drop(old)
		if old != "" && len(next.Members) >= MinDisks {
			s.propose(w, a, next, mask, goOn, "remove "+old)
		}
		if unused >= 0 && mask&(1<<unused) != 0 {
			next.Members = append(slices.Clone(next.Members), Member{ID: s.name(unused)})
			s.propose(w, a, next, mask, goOn, "add in place of "+old)
		}
	}
}

func (s *search) propose(w world, a consensus, next state, mask int, goOn bool, what string) {
	next.InUse = s.subset(mask)
	if len(common(next.InUse, slices.Concat(next.voters(), next.Before, a.state.voters()))) < len(next.InUse) {
		return
	}
	if s.mutate != nil {
		s.mutate(&a, &next)
	}
	if !a.propose(&next) {
		return
	}
	history := fmt.Sprintf("%s%s with %v as %d", w.history, what, next.InUse, next.Generation)
	if a.state.Generation < w.committed && s.flaw == "" {
		s.flaw = history + ": the server does not know the last commit"
	}
	for _, l := range w.labels {
		if l.Generation >= next.Generation && s.flaw == "" {
			s.flaw = fmt.Sprintf("%s: disk %s would overrule this commit", history, l.Disk)
		}
	}
	if !goOn {
		return
	}
	s.write(w, a, next, mask, history)
	for late := range s.disks { // once its write has arrived, the world is the same as if it had not been late
		if mask&(1<<late) != 0 && next.canCommitWithoutOneDisk() {
			s.write(w, a, next, mask&^(1<<late), history)
		}
	}
}

// write adds every outcome of writing a proposal to a set of disks.
func (s *search) write(w world, a consensus, next state, mask int, history string) {
	for written, goOn := mask, true; goOn; written = (written - 1) & mask {
		reserved, labelled := w, w
		reserved.labels, labelled.labels = slices.Clone(w.labels), slices.Clone(w.labels)
		for i := range w.labels {
			if mask&(1<<i) != 0 && !s.forget {
				labelled.labels[i].Reserved = next.Generation
			}
			if written&(1<<i) != 0 {
				reserved.labels[i].Reserved = labelled.labels[i].Reserved
				labelled.labels[i].state, labelled.labels[i].Reserved = next, next.Generation
			}
		}
		s.add(reserved, a, fmt.Sprintf("%s, reserved on %v; ", history, s.subset(written)))
		s.add(labelled, a, fmt.Sprintf("%s, written to %v; ", history, s.subset(written)))
		if written == mask {
			done := a
			done.commit(next)
			labelled.committed = next.Generation
			s.add(labelled, done, history+", committed; ")
		}
		goOn = written != 0
	}
}

// add notes a world. Its server may go on, and expand also tries starts after its crash.
func (s *search) add(w world, a consensus, history string) {
	var key strings.Builder
	write := func(st state, reserved uint64) {
		key.WriteString(strings.Join(slices.Concat(st.voters(), []string{"/"}, st.Before, []string{"/"}, st.InUse), ""))
		key.Write([]byte{byte(st.Generation), byte(reserved)})
	}
	for _, l := range w.labels {
		write(l.state, l.Reserved)
	}
	w.server, w.history = &a, history
	write(a.state, a.highestGeneration)
	key.WriteString(strings.Join(a.inUseSinceCommit, ""))
	for _, l := range a.labelsAtStart {
		key.WriteString("/" + l.Disk + strings.Join(l.InUse, ""))
	}
	key.WriteByte(byte(w.committed))
	if !s.seen[key.String()] {
		s.seen[key.String()], s.next = true, append(s.next, w)
	}
}

var deeper = flag.Int("deeper", 0, "further changes in each history of TestWhoMayWrite; each takes much longer")

func TestWhoMayWrite(t *testing.T) {
	testenv.Medium(t)
	for _, c := range []struct {
		members, spare, depth int
	}{{2, 0, 5}, {3, 0, 2}, {4, 0, 2}, {5, 0, 1}, {2, 1, 3}, {3, 1, 2}} {
		s := &search{disks: c.members + c.spare, members: c.spare > 0}
		if flaw := s.run(c.members, c.depth+*deeper); flaw != "" {
			t.Errorf("%+v: %s", c, flaw)
		}
		t.Logf("%+v: %d states", c, len(s.seen))
	}
}

// The search finds the flaw of each simpler rule.
func TestSimplerRulesFail(t *testing.T) {
	testenv.Medium(t)
	for name, c := range map[string]struct {
		search
		members int
	}{
		"any half may start": {search{disks: 2, mutate: func(a *consensus, next *state) {
			a.labelsAtStart, a.inUseSinceCommit = nil, next.InUse
		}}, 2},
		"any half may go on":  {search{disks: 2, mutate: func(a *consensus, next *state) { a.inUseSinceCommit = next.InUse }}, 2},
		"nothing is reserved": {search{disks: 3, forget: true}, 3},
		"only the new members agree": {search{disks: 3, members: true, mutate: func(a *consensus, next *state) {
			a.state.Members = next.Members
		}}, 2},
	} {
		if flaw := c.run(c.members, 5); flaw == "" {
			t.Errorf("%s: no flaw", name)
		} else {
			t.Logf("%s: %s", name, flaw)
		}
	}
}

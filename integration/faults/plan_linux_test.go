package faults

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// kind is a kind of call, or damage, on a kind of file, with its faults in all steps.
type kind struct {
	name          string
	left          []fault
	begun, missed int // trials, and those of them in which the fault has not struck
}

func (k *kind) struck() int { return k.begun - k.missed }

func kindOf(f fault) string { return f.call + " " + f.file }

// plan orders the faults of a layout so that a run which ends early has covered as many kinds as possible: a fault of
// every kind strikes before any kind gets a second one.
type plan struct {
	mu     sync.Mutex
	kinds  []*kind
	faults int
}

// newPlan returns the plan for all faults, of which some have struck in earlier runs.
func newPlan(all, done []fault) *plan {
	p, isDone := &plan{faults: len(all)}, map[fault]bool{}
	for _, f := range done {
		isDone[f] = true
	}
	slices.SortFunc(all, func(a, b fault) int { return cmp.Or(a.rank()-b.rank(), cmp.Compare(a.hash(), b.hash())) })
	for _, f := range all {
		if k := p.kind(f); !isDone[f] {
			k.left = append(k.left, f)
		}
	}
	for f := range isDone {
		p.kind(f).begun++
	}
	return p
}

// rank puts the first calls of the short steps first, because they are cheap and the most certain to be made. The
// store's very first start comes last, because it has nothing to lose.
func (f fault) rank() int {
	switch {
	case f.step == "create":
		return 3
	case f.n > 1 && !f.isDamage():
		return 2
	case f.step == "churn" || f.step == "rebuild" || f.step == "send":
		return 1
	}
	return 0
}

// hash shuffles faults, always in the same way.
func (f fault) hash() uint32 { return crc32.ChecksumIEEE([]byte(f.String())) }

// kind returns the kind of a fault, which it adds if necessary. The caller holds p.mu.
func (p *plan) kind(f fault) *kind {
	name := kindOf(f)
	i := slices.IndexFunc(p.kinds, func(k *kind) bool { return k.name == name })
	if i < 0 {
		i, p.kinds = len(p.kinds), append(p.kinds, &kind{name: name})
	}
	return p.kinds[i]
}

// next returns a fault of the kind that has had the fewest, unless each kind has had all its faults, or so many rounds.
func (p *plan) next(rounds int) (f fault, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := slices.DeleteFunc(slices.Clone(p.kinds), func(k *kind) bool {
		return len(k.left) == 0 || k.struck() >= rounds
	})
	if len(open) == 0 {
		return fault{}, false
	}
	k := slices.MinFunc(open, func(a, b *kind) int { return cmp.Or(a.struck()-b.struck(), a.begun-b.begun) })
	f, k.left = k.left[0], k.left[1:]
	k.begun++
	return f, true
}

// finish notes the end of a trial. If its fault has not struck, the kind has another turn.
func (p *plan) finish(f fault, struck bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !struck {
		p.kind(f).missed++
	}
}

// String says what the finished trials have covered.
func (p *plan) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	struck, left, without := 0, 0, []string{}
	for _, k := range p.kinds {
		struck, left = struck+k.struck(), left+len(k.left)
		if k.struck() == 0 {
			without = append(without, k.name)
		}
	}
	return fmt.Sprintf("%d of %d faults have struck, in %d of %d kinds; %d were not tried\nkinds without a fault: %q",
		struck, p.faults, len(p.kinds)-len(without), len(p.kinds), left, without)
}

func TestEveryKindComesFirst(t *testing.T) {
	testenv.Medium(t)
	var all []fault
	for _, file := range []string{"done", "missed", "other"} {
		for n := range 3 {
			all = append(all, fault{site{"fill", file, "write"}, n + 1, unix.EIO, false})
		}
	}
	p := newPlan(slices.Clone(all), all[:1])
	var files []string
	for f, ok := p.next(1); ok; f, ok = p.next(1) {
		files = append(files, f.file)
		p.finish(f, f.file != "missed" || f.n > 1)
	}
	slices.Sort(files)
	if !slices.Equal(files, []string{"missed", "missed", "other"}) {
		t.Errorf("the first round has the files %v", files)
	}
}

// Tables that must agree are compared as in double-entry bookkeeping. One row expects a fact, and another row states
// it. Looking up each fact would be slow, and remembering all of them would take memory. So the first pass only adds up
// their hashes, in a fixed number of bins. If a bin does not come out at zero, a second pass collects its facts.

package check

import (
	"hash/maphash"
	"maps"
	"slices"
)

const (
	bins = 1 << 16
	// maxCollected is the number of entries that the second pass keeps in memory, unless a single bin has more.
	maxCollected = 200_000
)

// fact is something that two tables must agree on. It is usually the key and the value of a row.
type fact struct {
	table   byte
	subject string // all facts with the same subject are in the same bin
	detail  string
}

// account has the entries of one fact.
type account struct {
	fact
	expected, stated int64
	holder           string // the object or bucket that expects the fact
	sources          [][]byte
}

type bin struct {
	sum     uint64
	entries uint32
	collect bool
}

type ledger struct {
	hash     maphash.Hash
	bins     []bin
	accounts map[fact]*account // nil in the first pass
}

func newLedger() *ledger { return &ledger{bins: make([]bin, bins)} }

// enter records that a fact is expected (n > 0) or stated (n < 0). The first pass only sums up hashes, in the bin of
// the fact's subject, and enter returns nil. In the second pass, it returns the fact's account for the caller to
// update, if its bin was unbalanced and was chosen for a closer look.
func (l *ledger) enter(table byte, subject, detail []byte, n int64) *account {
	l.hash.Reset()
	l.hash.Write(subject)
	b := &l.bins[l.hash.Sum64()%bins]
	if isFirstPass := l.accounts == nil; isFirstPass {
		// An expected fact adds its hash, and a stated one subtracts it. So a bin whose rows agree ends at zero.
		l.hash.WriteByte(table)
		l.hash.Write(detail)
		b.sum += uint64(n) * l.hash.Sum64()
		b.entries++
	}
	if !b.collect {
		return nil
	}
	f := fact{table, string(subject), string(detail)}
	if l.accounts[f] == nil {
		l.accounts[f] = &account{fact: f}
	}
	return l.accounts[f]
}

// expect notes that a row needs a fact. source is the row key or the reference by which the fact can be mended.
func (l *ledger) expect(table byte, subject, detail []byte, holder func() string, source []byte) {
	if a := l.enter(table, subject, detail, 1); a != nil {
		a.expected++
		a.holder = holder()
		if source != nil {
			a.sources = append(a.sources, slices.Clone(source))
		}
	}
}

// state notes that a row states a fact n times.
func (l *ledger) state(table byte, subject, detail []byte, n int64) *account {
	a := l.enter(table, subject, detail, -n)
	if a != nil {
		a.stated += n
	}
	return a
}

// endFirstPass chooses the bins whose facts the second pass collects one by one. These are the unbalanced bins, in
// which expected and stated facts have not cancelled out, up to about maxCollected facts. It returns the number of
// chosen bins, and that of all unbalanced ones.
func (l *ledger) endFirstPass() (chosen, unbalanced int) {
	l.accounts = map[fact]*account{}
	entries := 0
	for i := range l.bins {
		if b := &l.bins[i]; b.sum != 0 {
			unbalanced++
			if entries < maxCollected {
				b.collect = true
				chosen++
				entries += int(b.entries)
			}
		}
	}
	return chosen, unbalanced
}

// unbalanced returns all accounts of each subject that has an unbalanced one, in the order of the subjects.
func (l *ledger) unbalanced() (groups [][]*account) {
	bySubject := map[string][]*account{}
	for _, a := range l.accounts {
		bySubject[a.subject] = append(bySubject[a.subject], a)
	}
	for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
		if slices.ContainsFunc(bySubject[subject], func(a *account) bool { return a.expected != a.stated }) {
			groups = append(groups, bySubject[subject])
		}
	}
	return groups
}

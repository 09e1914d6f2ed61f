// Raft compares two logs by the terms of their entries, but accepts a snapshot without any comparison. So each node
// remembers the terms of the entries that it has deleted from its log, and sends these terms with a snapshot. The
// receiver can then tell whether the snapshot continues its own history, and keeps the terms of a snapshot that it
// installs, because it never has those entries.
//
// Invariant: only committed entries are recorded, so a record never becomes false. A lost record proves nothing.

package raftnode

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

const (
	trimmedTermsFile = "trimmed-terms"
	maxTrimmedTerms  = 1000
)

// termSpan says that the entries from First to Last, inclusive, are of one term.
type termSpan struct{ Term, First, Last uint64 }

// termSpans are sorted by index, and may have gaps or overlap.
type termSpans []termSpan

// termAt returns the term of an entry, or 0 if the term is unknown.
func (spans termSpans) termAt(index uint64) uint64 {
	for _, s := range spans {
		if s.First <= index && index <= s.Last {
			return s.Term
		}
	}
	return 0
}

// trimmedTerms returns what writeTerms has written.
func (s *snapshots) trimmedTerms() (spans termSpans) {
	stored, _ := os.ReadFile(filepath.Join(s.dir, trimmedTermsFile))
	if text, ok := crc32c.ParseLine(string(stored)); !ok || json.Unmarshal([]byte(text), &spans) != nil {
		return nil
	}
	return spans
}

// recordTerms adds the terms of the committed entries from first to last, which are still in the log.
func (n *Node) recordTerms(first, last uint64) error {
	spans, err := n.termsUpTo(first, last)
	if err != nil || spans == nil {
		return err
	}
	return n.snaps.writeTerms(spans)
}

// termsUpTo returns the terms of all entries up to last. It takes the recorded terms of the deleted entries, and
// appends those of the log entries from first to last. It returns nil unless those entries are known to be committed.
func (n *Node) termsUpTo(first, last uint64) (termSpans, error) {
	applied, term := n.fsm.position()
	// The entries are known to be committed if they are applied, and the log agrees with the table.
	if applied < last || !n.logs.hasEntry(applied, term) {
		return nil, nil // a snapshot is replacing this log, whose end may not be committed
	}
	spans := n.snaps.trimmedTerms()
	for first <= last {
		next, err := n.spanFrom(first, last)
		if err != nil {
			return nil, err
		}
		if end := len(spans) - 1; end >= 0 && spans[end].Term == next.Term {
			spans[end].Last = next.Last
		} else {
			spans = append(spans, next)
		}
		first = next.Last + 1
	}
	return spans, nil
}

// noteOffer remembers the terms that come with a snapshot, for adoptTerms.
func (s *snapshots) noteOffer(request any) {
	if req, ok := request.(*raft.InstallSnapshotRequest); ok {
		spans := originOf(req).Trimmed
		s.offeredTerms.Store(&spans)
	}
}

// adoptTerms records the offered terms if they include the last entry of the snapshot that has just been installed.
func (s *snapshots) adoptTerms(index, term uint64) {
	offered := s.offeredTerms.Load()
	hasOffer := offered != nil && len(*offered) > 0
	if !hasOffer || offered.termAt(index) != term {
		return
	}
	earlier := slices.DeleteFunc(s.trimmedTerms(), func(own termSpan) bool { return own.First >= (*offered)[0].First })
	_ = s.writeTerms(append(earlier, *offered...)) // a lost record must not fail the installation
}

// writeTerms durably stores the newest maxTrimmedTerms of the spans.
func (s *snapshots) writeTerms(spans termSpans) error {
	text, err := json.Marshal(spans[max(0, len(spans)-maxTrimmedTerms):])
	if err != nil {
		return err
	}
	path := filepath.Join(s.dir, trimmedTermsFile)
	return atomicfile.ReplaceFile(path, []byte(crc32c.FormatLine(string(text))), atomicfile.Sync)
}

// spanFrom returns the entries up to last that have the term of the entry first.
func (n *Node) spanFrom(first, last uint64) (_ termSpan, err error) {
	termAt := func(index uint64) uint64 {
		var entry raft.Log
		err = errors.Join(err, n.logs.GetLog(index, &entry))
		return entry.Term
	}
	term := termAt(first)
	// Terms never decrease along the log, so a binary search counts the further entries of this term.
	further := sort.Search(int(last-first), func(i int) bool { return termAt(first+1+uint64(i)) != term })
	return termSpan{Term: term, First: first, Last: first + uint64(further)}, err
}

// snapshotOrigin follows the sender in the header of a snapshot. Earlier releases neither send nor read it.
type snapshotOrigin struct {
	Trimmed termSpans // with the rest of the log, up to the end of the snapshot
	// Unconfirmed says that the leader has committed nothing since its start.
	Unconfirmed bool
}

const originMark = " origin="

// addOrigin adds the terms of this node's past entries to a snapshot that it sends, and whether it has committed
// anything since its start. The receiver needs both to recognise a snapshot from another history.
func (n *Node) addOrigin(req *raft.InstallSnapshotRequest) error {
	first, _ := n.logs.FirstIndex()
	spans, _ := n.termsUpTo(first, req.LastLogIndex)
	if spans == nil { // the log is empty, or has just been trimmed
		spans = n.snaps.trimmedTerms()
	}
	text, err := json.Marshal(snapshotOrigin{Trimmed: spans, Unconfirmed: n.raft.CommitIndex() == 0})
	// raft's request has no field for this, so the text follows the address of the sender.
	req.Addr = bytes.Join([][]byte{req.Addr, text}, []byte(originMark))
	return err
}

// originOf returns what addOrigin has added, or the zero value.
func originOf(req *raft.InstallSnapshotRequest) (origin snapshotOrigin) {
	if _, text, _ := bytes.Cut(req.Addr, []byte(originMark)); json.Unmarshal(text, &origin) != nil {
		return snapshotOrigin{}
	}
	return origin
}

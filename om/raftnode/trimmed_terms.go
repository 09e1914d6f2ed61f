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

// trimmedTerms reads the recorded terms of the entries that are no longer in the log. The record is allowed to have
// gaps, so a missing or damaged file simply yields nil.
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

// termsUpTo returns the terms of this node's entries up to lastIndex, including the entries that were trimmed from the
// log. The terms from firstInLog onward are read from the log; the earlier ones were recorded when it was trimmed.
// The result is nil unless the entries are known to be committed.
func (n *Node) termsUpTo(firstInLog, lastIndex uint64) (termSpans, error) {
	appliedIndex, appliedTerm := n.fsm.position()
	if appliedIndex < lastIndex { // only applied entries are known to be committed
		return nil, nil
	}
	if !n.logs.hasEntry(appliedIndex, appliedTerm) {
		// The applied state comes from a snapshot that is replacing this log, so it proves nothing about these entries.
		return nil, nil
	}

	spans := n.snaps.trimmedTerms()
	for index := firstInLog; index <= lastIndex; {
		span, err := n.spanFrom(index, lastIndex)
		if err != nil {
			return nil, err
		}
		if previous := len(spans) - 1; previous >= 0 && spans[previous].Term == span.Term {
			spans[previous].Last = span.Last // the log was trimmed in the middle of this term
		} else {
			spans = append(spans, span)
		}
		index = span.Last + 1
	}
	return spans, nil
}

// noteReceivedTerms remembers the terms that come with a snapshot, for adoptTerms.
func (s *snapshots) noteReceivedTerms(request any) {
	if req, ok := request.(*raft.InstallSnapshotRequest); ok {
		spans := originOf(req).Trimmed
		s.receivedTerms.Store(&spans)
	}
}

// adoptTerms stores the list of terms that the leader has sent along with the snapshot that was just installed. index
// and term identify the snapshot's last entry.
//
// Each node keeps a file with the terms of the entries that are not in its log any more, so that diverged histories can
// be detected. A snapshot can cover entries that this node never had, so the node takes the terms from the leader.
func (s *snapshots) adoptTerms(index, term uint64) {
	received := s.receivedTerms.Load()
	if received == nil || len(*received) == 0 {
		return
	}
	leaderSpans := *received
	if leaderSpans.termAt(index) != term { // the list does not describe this snapshot
		return
	}

	// Of the spans in this node's file, keep those that begin before the leader's list.
	isSuperseded := func(own termSpan) bool { return own.First >= leaderSpans[0].First }
	olderSpans := slices.DeleteFunc(s.trimmedTerms(), isSuperseded)
	// The file is allowed to have gaps, so a failed write must not fail the installation.
	_ = s.writeTerms(append(olderSpans, leaderSpans...))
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

// spanFrom returns the run of log entries that begins at startIndex and stays within one term. The run ends at maxIndex
// at the latest.
func (n *Node) spanFrom(startIndex, maxIndex uint64) (termSpan, error) {
	var readErrs error // collected here, because sort.Search cannot return an error
	termAt := func(index uint64) uint64 {
		var entry raft.Log
		readErrs = errors.Join(readErrs, n.logs.GetLog(index, &entry))
		return entry.Term
	}

	term := termAt(startIndex)
	// Terms never decrease along the log, so a binary search finds the entry after which the term changes.
	lastOffset := sort.Search(int(maxIndex-startIndex), func(offset int) bool {
		return termAt(startIndex+uint64(offset)+1) != term
	})
	return termSpan{Term: term, First: startIndex, Last: startIndex + uint64(lastOffset)}, readErrs
}

// snapshotOrigin follows the sender in the header of a snapshot.
type snapshotOrigin struct {
	Trimmed termSpans // with the rest of the log, up to the end of the snapshot
	// Unconfirmed says that the leader has committed nothing since its start.
	Unconfirmed bool
}

const originMark = " origin="

// addOrigin attaches a description of this leader's history to a snapshot that it is about to send.
//
// Raft installs a snapshot unchecked, even if it contradicts entries that the receiver has already applied. So that the
// receiver can detect this, the attachment gives the terms of the entries that the snapshot covers.
func (n *Node) addOrigin(req *raft.InstallSnapshotRequest) error {
	termsInSnapshot := n.knownTerms(req.LastLogIndex)
	origin := snapshotOrigin{
		Trimmed: termsInSnapshot,
		// A commit proves that a majority shares this leader's history. Without one, a contradiction may be the
		// leader's fault instead of the receiver's.
		Unconfirmed: n.raft.CommitIndex() == 0,
	}
	text, err := json.Marshal(origin)

	// The request has no field for an attachment, so the text is appended to the sender's address.
	req.Addr = bytes.Join([][]byte{req.Addr, text}, []byte(originMark))
	return err // always nil in practice, because origin holds only numbers and a flag
}

// knownTerms returns the terms of this node's committed entries up to lastIndex, as far as it can determine them.
func (n *Node) knownTerms(lastIndex uint64) termSpans {
	// Reading the log fails if the log is empty or has just been trimmed. Callers accept an incomplete answer, so
	// ignore the errors, and fall back on the terms that were saved when entries were trimmed.
	firstInLog, _ := n.logs.FirstIndex()
	if spans, _ := n.termsUpTo(firstInLog, lastIndex); spans != nil {
		return spans
	}
	return n.snaps.trimmedTerms()
}

// originOf returns what addOrigin has added, or the zero value.
func originOf(req *raft.InstallSnapshotRequest) (origin snapshotOrigin) {
	if _, text, _ := bytes.Cut(req.Addr, []byte(originMark)); json.Unmarshal(text, &origin) != nil {
		return snapshotOrigin{}
	}
	return origin
}

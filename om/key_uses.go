package om

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shownKeys is how many encryption keys the status describes.
const shownKeys = 20

func (s *Server) countKeyUses(ctx context.Context, t *leaderState) error {
	return t.keyUses.CountIfDue(ctx, s.node, t.gateways.Heard())
}

// pollKeyUses answers a request to count what still uses each encryption key. The count runs in the background. Until
// it is ready, the response is empty, and the client repeats its request with the same id.
func (s *Server) pollKeyUses(leader *leaderState, req *ompb.CountKeyUses) *ompb.Response {
	count, isReady := leader.keyUses.Poll(req.Id)
	if !isReady {
		return &ompb.Response{}
	}
	uses := &ompb.KeyUses{Keys: count.Keys, Descriptions: s.describeKeys(leader, count)}
	return &ompb.Response{Result: &ompb.Response_KeyUses{KeyUses: uses}}
}

// keyNotes returns a note for the status about each encryption key, which says what still needs that key.
func (s *Server) keyNotes(leader *leaderState) (notes []*ompb.Note) {
	const kind = "encryption-key"
	for _, line := range s.describeKeys(leader, s.lastKnownKeyUsage(leader)) {
		notes = append(notes, &ompb.Note{Kind: kind, Text: line})
	}
	if omitted := len(notes) - shownKeys; omitted > 1 { // replacing a single line with the hint would save nothing
		hint := problems.Say("%q lists %d more keys.", problems.Command("ozone admin rewrap --dry-run"), omitted)
		notes = append(notes[:shownKeys], &ompb.Note{Kind: kind, Text: hint.Text, Commands: hint.Commands})
	}
	return notes
}

// lastKnownKeyUsage returns what is known about the objects that need each encryption key, without counting them again.
func (s *Server) lastKnownKeyUsage(leader *leaderState) datakeys.Count {
	usage, _ := s.node.Read(func(tx *table.Txn) datakeys.Count { // fails only during shutdown
		runningGateways := leader.gateways.Heard() // they announce which keys encrypt new objects
		return leader.keyUses.Last(tx, runningGateways)
	})
	return usage
}

// describeKeys returns a line of text for each encryption key, which says what still needs that key.
func (s *Server) describeKeys(leader *leaderState, usage datakeys.Count) []string {
	// Even if no object needs a key any more, the backup does until its older restore points have expired.
	var backupRetention time.Duration
	for _, job := range s.reportedJobs() {
		backupRetention = max(backupRetention, time.Duration(job.Report.GetKeepNs()))
	}
	return usage.Describe(leader.gateways.Heard(), backupRetention)
}

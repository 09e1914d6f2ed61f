package om

import (
	"context"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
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
func (s *Server) keyNotes(t *leaderState) (notes []*ompb.Note) {
	count, _ := raftnode.Read(s.node, func(tx *table.Txn) datakeys.Count { // fails only during shutdown
		return t.keyUses.Last(tx, t.gateways.Heard())
	})
	lines := s.describeKeys(t, count)
	if more := len(lines) - shownKeys; more > 1 { // a single further key takes no more lines than the hint
		lines = append(lines[:shownKeys], fmt.Sprintf(`"ozone admin rewrap --dry-run" lists %d more keys.`, more))
	}
	for _, line := range lines {
		notes = append(notes, &ompb.Note{Kind: "encryption-key", Text: line})
	}
	return notes
}

func (s *Server) describeKeys(t *leaderState, count datakeys.Count) []string {
	var keep time.Duration
	for _, job := range s.reportedJobs() {
		keep = max(keep, time.Duration(job.Report.GetKeepNs()))
	}
	return count.Describe(t.gateways.Heard(), keep)
}

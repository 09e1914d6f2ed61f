package blocks

import (
	"maps"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// maxKept is the time after which a freed block is deleted although a client reads it, so that
	// a very slow client cannot occupy space forever.
	maxKept = 24 * time.Hour
	// maxRead bounds the blocks in memory.
	maxRead = 1_000_000
)

// readers holds the blocks that clients are reading. Clients renew their entries; those of a dead
// client expire after the grace period. It is kept in memory for one term.
type readers struct {
	grace time.Duration
	since time.Time

	mu      sync.Mutex
	until   map[blockID]time.Time
	layouts map[string]time.Time // likewise, by table.LayoutKey
}

type blockID struct{ container, local uint64 }

func idOf(id *commonpb.BlockID) blockID { return blockID{id.GetContainer(), id.GetLocal()} }

func newReaders(grace time.Duration) *readers {
	return &readers{grace: grace, since: time.Now(), until: map[blockID]time.Time{}, layouts: map[string]time.Time{}}
}

// keep protects blocks that are being read from deletion, for one grace period from now. The number of protected blocks
// is limited, but a block that is already protected can always be renewed.
func (r *readers) keep(blocks []*commonpb.BlockID, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range blocks {
		id := idOf(b)
		if _, isKept := r.until[id]; !isKept && len(r.until) >= maxRead {
			return ozerr.New(ozerr.Unavailable, "%d blocks are being read: too many to keep more", maxRead)
		}
		r.until[id] = now.Add(r.grace)
	}
	return nil
}

// allHaveReported reports whether all readers have had the time to contact this leader. It removes expired
// entries.
func (r *readers) allHaveReported(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.until, func(_ blockID, until time.Time) bool { return until.Before(now) })
	maps.DeleteFunc(r.layouts, func(_ string, until time.Time) bool { return until.Before(now) })
	return now.Sub(r.since) >= r.grace
}

// holdsBlock reports whether a reader still holds a freed block. A hold ends maxKept after the deletion at the latest.
// lag extends that limit, in case this om's clock is fast.
func (r *readers) holdsBlock(row *ompb.DeletedBlock, now time.Time, lag time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Before(r.until[idOf(row.Id)]) && now.Add(-lag).Sub(time.Unix(0, row.DeletedNs)) < maxKept
}

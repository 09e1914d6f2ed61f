package history

import (
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// evictionsSummed is the least time between two lines about evictions in the log.
	evictionsSummed = time.Minute
	// shortageShown is how long the status warns after past versions were evicted for lack of space.
	shortageShown = time.Hour
)

// evictionLog remembers what has been evicted before the end of its undo window.
type evictionLog struct {
	mu         sync.Mutex
	unlogged   map[limit]evicted
	loggedAt   time.Time
	shortage   limit // the disks that were last short of space
	shortageAt time.Time
}

type evicted struct {
	objects, bytes uint64
	lastBucket     string
}

func (l *evictionLog) add(outgrown limit, bucket string, dropped *ompb.Dropped) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := l.unlogged[outgrown]
	l.unlogged[outgrown] = evicted{sum.objects + dropped.Objects, sum.bytes + dropped.Bytes, bucket}
	if outgrown != budget {
		l.shortage = outgrown
		l.shortageAt = time.Now()
	}
}

// LogEvictions logs the sum of the evictions since the last such line, at most once a minute unless om is stopping.
func (s *Service) LogEvictions(isStopping bool) {
	l := &s.evictionLog
	l.mu.Lock()
	defer l.mu.Unlock()
	if !isStopping && time.Since(l.loggedAt) < evictionsSummed {
		return
	}
	for outgrown, sum := range l.unlogged {
		s.log.Warn().Uint64("objects", sum.objects).Str("size", humanize.IBytes(sum.bytes)).
			Str("last_bucket", sum.lastBucket).
			Msgf("soft-deleted objects were evicted early, because the history has outgrown %s", outgrown)
		l.loggedAt = time.Now()
	}
	clear(l.unlogged)
}

// Shortage returns where space was so short in the last hour that the undo windows had to shrink: "the
// datanodes", "the metadata disk" or "".
func (s *Service) Shortage() string {
	l := &s.evictionLog
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.shortageAt) >= shortageShown {
		return ""
	}
	return string(l.shortage)
}

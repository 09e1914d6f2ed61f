package frontend

import (
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// A flood of failed requests must not fill the disk with log lines.
const (
	maxLogLines = 100 // of a kind, in each period
	logPeriod   = 10 * time.Second
)

// FailureLog limits the log lines about one kind of failed requests.
type FailureLog struct {
	Kind string // such as "failed"

	mu      sync.Mutex
	end     time.Time // of the current period
	lines   int       // written in this period
	omitted int       // in this period
}

// Allow reports whether another line may be logged now.
func (f *FailureLog) Allow(now time.Time, log zerolog.Logger) bool {
	f.Report(now, log) // resets the counts if their period is over
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lines == maxLogLines {
		f.omitted++
		return false
	}
	f.lines++
	return true
}

// Report resets the rate limit of the log, which allows only so many lines per logPeriod. If the period is over, it
// logs how many lines were omitted, and starts a new period. Otherwise it does nothing.
func (f *FailureLog) Report(now time.Time, log zerolog.Logger) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Before(f.end) {
		return
	}
	if f.omitted > 0 {
		log.Warn().Int("omitted", f.omitted).Msg(f.Kind + " requests omitted from the log")
	}
	f.end = now.Add(logPeriod)
	f.lines = 0
	f.omitted = 0
}

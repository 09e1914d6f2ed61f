package transfer

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
)

// Progress counts the objects of a command and their bytes. It is safe for concurrent use.
type Progress struct {
	Copied, CopiedBytes   atomic.Int64
	Present, PresentBytes atomic.Int64 // were in the target already, and needed no copy
	Total, TotalBytes     atomic.Int64 // of the source
	Counted               atomic.Bool  // whether the totals are complete
}

// Status says how much of the source has arrived, the rate, and the remaining time.
func (p *Progress) Status(elapsed time.Duration) string {
	copied := p.Copied.Load()
	copiedBytes := p.CopiedBytes.Load()
	done := copied + p.Present.Load()
	doneBytes := copiedBytes + p.PresentBytes.Load()
	total := p.Total.Load()
	totalBytes := p.TotalBytes.Load()
	rate := bytesText(int64(float64(copiedBytes)/max(elapsed.Seconds(), 0.001))) + "/s"
	if !p.Counted.Load() {
		return fmt.Sprintf("%s objects, %s, %s, still counting", humanize.Comma(done), bytesText(doneBytes), rate)
	}
	status := fmt.Sprintf("%s of %s objects, %s of %s, %s", humanize.Comma(done), humanize.Comma(max(total, done)),
		bytesText(doneBytes), bytesText(max(totalBytes, doneBytes)), rate)
	// Small objects take their time by number, and large ones by size, so the longer estimate counts.
	left := max(timeLeft(total-done, copied, elapsed), timeLeft(totalBytes-doneBytes, copiedBytes, elapsed))
	if left > 0 {
		status += fmt.Sprintf(", %s left", left)
	}
	return status
}

func bytesText(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

// timeLeft estimates the time for the rest, at the rate so far. 0 means unknown, or nothing is left.
func timeLeft(rest, done int64, elapsed time.Duration) time.Duration {
	if rest <= 0 || done <= 0 {
		return 0
	}
	return max(time.Duration(float64(elapsed)*float64(rest)/float64(done)).Round(time.Second), time.Second)
}

// Meter adds the bytes of one transfer to the progress while they move. It is safe for concurrent use.
type Meter struct {
	progress *Progress
	size     int64
	moved    atomic.Int64
}

// Add counts n more bytes. Those beyond the size of the file are repetitions, and do not count.
func (m *Meter) Add(n int64) {
	if moved := m.moved.Add(n); m.size != UnknownSize {
		n = min(moved, m.size) - min(moved-n, m.size)
	}
	m.progress.CopiedBytes.Add(n)
}

// Write counts the bytes of p.
func (m *Meter) Write(p []byte) (int, error) {
	m.Add(int64(len(p)))
	return len(p), nil
}

// finish counts the file, with all its bytes.
func (m *Meter) finish() {
	m.Add(max(m.size, 0))
	m.progress.Copied.Add(1)
}

package s3import

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Status describes a running import: how much of the source has arrived, the rate, and the remaining time.
func (p *Progress) Status(elapsed time.Duration) string {
	copied := p.Copied.Load()
	copiedBytes := p.CopiedBytes.Load()
	done := copied + p.Present.Load() // present objects were here already, and needed no copy
	doneBytes := copiedBytes + p.PresentBytes.Load()
	total := p.Total.Load()
	totalBytes := p.TotalBytes.Load()
	counted := p.Counted.Load() // whether the totals are complete
	rate := fmt.Sprintf("%s/s", bytesText(perSecond(copiedBytes, elapsed)))
	if p.InSecondPass.Load() {
		return fmt.Sprintf("%s objects, %s, checking them", humanize.Comma(done), bytesText(doneBytes))
	}
	if !counted {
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

func perSecond(n int64, elapsed time.Duration) int64 {
	return int64(float64(n) / max(elapsed.Seconds(), 0.001))
}

// timeLeft estimates the time for the rest, at the rate so far. 0 means unknown, or nothing is left.
func timeLeft(rest, done int64, elapsed time.Duration) time.Duration {
	if rest <= 0 || done <= 0 {
		return 0
	}
	return max(time.Duration(float64(elapsed)*float64(rest)/float64(done)).Round(time.Second), time.Second)
}

// Summary describes an import that has ended. Delete markers count as objects.
func (p *Progress) Summary(elapsed time.Duration, dryRun bool) string {
	var s strings.Builder
	if !dryRun {
		fmt.Fprintf(&s, "Copied %s (%s) in %s.\n", objectsText(p.Copied.Load()), bytesText(p.CopiedBytes.Load()),
			elapsed.Round(100*time.Millisecond))
	}
	if n := p.Present.Load(); n > 0 && dryRun {
		fmt.Fprintf(&s, "Compared %s.\n", objectsText(n))
	} else if n > 0 {
		fmt.Fprintf(&s, "Compared %s without copying.\n", objectsText(n))
	}
	if n := p.Updated.Load(); n > 0 {
		fmt.Fprintf(&s, "Changed the tags or locks of %s.\n", objectsText(n))
	}
	if n := p.Unchecked.Load(); n > 0 {
		fmt.Fprintf(&s, "Compared only the size of %s without a digest at the source.\n", objectsText(n))
	}
	return s.String()
}

func objectsText(n int64) string { return english.Plural(int(n), "object", "") }

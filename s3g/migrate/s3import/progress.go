package s3import

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Status describes a running import.
func (p *Progress) Status(elapsed time.Duration) string {
	if !p.InSecondPass.Load() {
		return p.Progress.Status(elapsed)
	}
	return fmt.Sprintf("%s objects, %s, checking them", humanize.Comma(p.Copied.Load()+p.Present.Load()),
		bytesText(p.CopiedBytes.Load()+p.PresentBytes.Load()))
}

func bytesText(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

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

package s3import_test

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

// The status has the rate and the remaining time, which is that of the slower: objects or bytes.
func TestImportStatus(t *testing.T) {
	var p s3import.Progress
	p.Total.Store(900)
	p.Present.Store(500)
	p.PresentBytes.Store(1 << 20)
	p.Copied.Store(1000)
	p.CopiedBytes.Store(10 << 20)
	check := func(want string) {
		t.Helper()
		if got := p.Status(10 * time.Second); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	check("1,500 objects, 11 MiB, 1.0 MiB/s, still counting")
	p.Counted.Store(true)
	p.Total.Store(3500)
	p.TotalBytes.Store(31 << 20)
	check("1,500 of 3,500 objects, 11 MiB of 31 MiB, 1.0 MiB/s, 20s left")
	p.TotalBytes.Store(71 << 20)
	check("1,500 of 3,500 objects, 11 MiB of 71 MiB, 1.0 MiB/s, 1m0s left")
	p.Total.Store(1500)
	p.TotalBytes.Store(11 << 20)
	check("1,500 of 1,500 objects, 11 MiB of 11 MiB, 1.0 MiB/s")
}

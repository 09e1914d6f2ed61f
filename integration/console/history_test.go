package console

import (
	"context"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleHistory deletes objects and a bucket, looks at the past, and brings everything back.
func consoleHistory(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	s3.MustPut(t, "/photos", nil)
	harness.NextSecond() // the earliest time that the console offers
	for _, key := range []string{"notes.txt", "holiday/beach.jpg", "holiday/a-rather-long-name-of-a-picture-from-the-mountains.jpg"} {
		s3.MustPut(t, "/photos/"+key, []byte("first"))
	}
	before := harness.NextSecond()
	b := newTab(t, ctx)
	b.open(c.Endpoint() + "/_console/?bucket=photos")
	b.click("Select holiday/")
	b.click("Delete")
	b.within("dialog").click("Delete")
	b.sees("2 objects deleted.")
	s3.MustPut(t, "/photos/notes.txt", []byte("second")) // the undo must not offer this later change
	b.click("Undo")
	b.sees("2 objects (10 B) will come back.")
	b.click("Cancel")
	harness.NextSecond()

	b.click("History")
	b.sees("6 B")
	b.waits("!!document.querySelector(%s)", ".marks line")
	b.misses("holiday")
	see(t, b.ctx, chromedp.Evaluate[chromedp.Void](`(() => { const slider = document.querySelector('[type=range]');
		slider.value = Date.parse(`+quote(before)+`) / 1000; slider.dispatchEvent(new Event('input')); })()`))
	b.sees("holiday")
	b.misses("6 B")
	b.click("Create snapshot")
	b.fill("Name", "after-the-accident")
	b.click("Create")
	b.sees("Snapshot after-the-accident")
	b.open(c.Endpoint() + "/_console/?bucket=photos&view=history&at=" + before)
	b.click("holiday")
	b.sees("beach.jpg")
	b.shot("history")

	b.click("Fork…")
	b.shot("fork")
	b.click("Create fork")
	b.sees("photos-fork")
	s3.MustGet(t, "/photos-fork/notes.txt", []byte("first"))

	b.open(c.Endpoint() + "/_console/?bucket=photos&view=history")
	b.sees("deleted 2 objects and overwrote 1 (15 B)")
	b.shot("history-accidents")
	b.open(c.Endpoint() + "/_console/?bucket=photos&prefix=holiday/")
	b.click("Undo…")
	b.sees("2 objects (10 B) will come back.")
	b.click("holiday/beach.jpg")
	b.sees("1 object (5 B) will come back.")
	b.shot("undo")
	b.click("Restore")
	b.sees("1 object restored.")
	b.misses("beach.jpg")
	b.shot("objects-with-undo")
	b.click("Undo…")
	b.sees("1 object (5 B) will come back.")
	b.click("Restore")
	b.misses("Undo changes")
	b.sees("beach.jpg")
	s3.MustGet(t, "/photos/holiday/beach.jpg", []byte("first"))

	b.click("Settings")
	settings := b.within(`[aria-label="Undo and snapshots"]`)
	settings.choose("Keep deleted and replaced objects", "7 days")
	settings.save()
	b.shot("history-settings")
	b.click("History")
	b.sees("up to 7 days")
	b.click("Delete after-the-accident")
	b.click("Delete snapshot")
	b.sees("A snapshot keeps the bucket")

	b.click("Buckets")
	b.click("Delete photos")
	b.click("Also delete all objects in it")
	b.fill("Type “photos” to confirm", "photos")
	b.click("Delete bucket")
	b.click("Deleted buckets (1)")
	b.shot("deleted-buckets")
	b.click("Restore photos")
	b.click("Restore bucket")
	b.sees("3 objects restored.")
	s3.MustGet(t, "/photos/notes.txt", []byte("second"))
	b.sees("1 folder, 1 object") // the console opens the bucket after the message
	b.misses("Restore photos?")

	// Somebody replaces the bucket with one that has other settings.
	b.click("Buckets")
	b.click("Delete photos")
	b.click("Also delete all objects in it")
	b.fill("Type “photos” to confirm", "photos")
	b.click("Delete bucket")
	b.click("Deleted buckets (1)")
	s3.MustPut(t, "/photos", nil)
	s3.MustPut(t, "/photos?versioning", []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
	b.click("Restore photos")
	b.sees("The deleted bucket has had other settings: versioning.")
	b.click("I trust the present settings of this bucket")
	b.within("dialog").click("Restore")
	b.sees("3 objects restored. The deleted bucket")
}

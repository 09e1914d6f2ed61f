package lifecycle

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// found is a version with what follows from its neighbours in the listing.
type found struct {
	info  *ompb.KeyInfo
	only  bool      // its key has no other version
	since time.Time // when it became noncurrent
	newer int       // noncurrent versions of the key that are newer, markers not counted
}

// versionRun turns a listing of versions, the newest of a key first, into found versions. It
// keeps the last version until the next one shows whether it was the only one of its key.
type versionRun struct{ last *found }

// next takes the next version of the listing, nil at the end. It returns the previous one, nil if there
// is none.
func (w *versionRun) next(v *ompb.KeyInfo) *found {
	before := w.last
	if before != nil {
		isLastOfKey := v == nil || v.Key != before.info.Key
		before.only = before.info.Latest && isLastOfKey
	}
	w.last = nil
	if v == nil {
		return before
	}
	w.last = &found{info: v}
	sameKey := before != nil && before.info.Key == v.Key
	if sameKey && !v.Latest {
		// v became noncurrent when its successor arrived. The successor's date can be too early for that: a renamed
		// version keeps its date, and the writer of a copy from another store chooses both date and order.
		successor := before.info
		w.last.since = time.Unix(0, max(successor.OrderNs, successor.ModifiedNs, successor.WrittenNs, v.ModifiedNs))
		w.last.newer = before.newer
		if !before.info.Latest && !before.info.DeleteMarker {
			w.last.newer++
		}
	}
	return before
}

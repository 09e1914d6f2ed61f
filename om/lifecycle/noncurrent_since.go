package lifecycle

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// found is a version with what follows from its neighbours in the listing.
type found struct {
	info            *ompb.KeyInfo
	isOnlyVersion   bool      // its key has no other version
	noncurrentSince time.Time // when it became noncurrent
	newer           int       // noncurrent versions of the key that are newer, markers not counted
}

// versionRun turns a listing of versions, the newest of a key first, into found versions. It
// keeps the last version until the next one shows whether it was the only one of its key.
type versionRun struct{ heldBack *found }

// next takes the next version of a listing, or nil at its end, and returns the previous version, or nil. It lags by one
// because only the next version shows whether the previous one is the only version of its key. The versions of a key
// come newest first.
func (w *versionRun) next(v *ompb.KeyInfo) *found {
	previous := w.heldBack
	if previous != nil {
		isLastOfKey := v == nil || v.Key != previous.info.Key
		previous.isOnlyVersion = previous.info.Latest && isLastOfKey
	}
	w.heldBack = nil
	if v == nil {
		return previous
	}
	w.heldBack = &found{info: v}
	sameKey := previous != nil && previous.info.Key == v.Key
	if sameKey && !v.Latest {
		// v became noncurrent when its successor arrived. The successor's date can be too early for that: a renamed
		// version keeps its date, and the writer of a copy from another store chooses both date and order.
		successor := previous.info
		sinceNs := max(successor.OrderNs, successor.ModifiedNs, successor.WrittenNs, v.ModifiedNs)
		w.heldBack.noncurrentSince = time.Unix(0, sinceNs)
		// Rules can keep a number of noncurrent versions, so count those that are newer than v, without delete markers.
		w.heldBack.newer = previous.newer
		if !previous.info.Latest && !previous.info.DeleteMarker {
			w.heldBack.newer++
		}
	}
	return previous
}

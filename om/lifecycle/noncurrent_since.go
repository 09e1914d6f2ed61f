package lifecycle

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listedVersion is a version with what follows from its neighbours in the listing.
type listedVersion struct {
	info            *ompb.KeyInfo
	isOnlyVersion   bool      // its key has no other version
	noncurrentSince time.Time // when it became noncurrent
	newerNoncurrent int       // noncurrent versions of the key that are newer, markers not counted
}

// versionRun turns a listing of versions, the newest of a key first, into listedVersion values. It
// keeps the last version until the next one shows whether it was the only one of its key.
type versionRun struct{ heldBack *listedVersion }

// next takes the next version of a listing, or nil at its end. It returns the version from the previous call, with the
// facts that lifecycle rules need about it, or nil on the first call. The result lags by one call, because only the
// following entry shows whether a key has further versions.
func (w *versionRun) next(version *ompb.KeyInfo) *listedVersion {
	previous := w.heldBack
	continuesKey := false
	if previous != nil {
		continuesKey = version != nil && version.Key == previous.info.Key
		previous.isOnlyVersion = previous.info.Latest && !continuesKey
	}

	switch {
	case version == nil:
		w.heldBack = nil
	case continuesKey && !version.Latest:
		// The versions of a key are listed newest first, so the previous entry is what has replaced this version.
		w.heldBack = noncurrentVersion(version, previous)
	default:
		w.heldBack = &listedVersion{info: version}
	}
	return previous
}

// noncurrentVersion works out since when a version has been noncurrent, and how many noncurrent versions of its key are
// newer. Lifecycle rules can depend on both. successor is the next newer version of the same key.
func noncurrentVersion(version *ompb.KeyInfo, successor *listedVersion) *listedVersion {
	// The version became noncurrent when its successor arrived. Each of the successor's timestamps may predate that: a
	// rename keeps ModifiedNs, and a copy from another store brings its own ModifiedNs and OrderNs. Take the latest, so
	// that nothing expires early.
	arrivedNs := max(successor.info.OrderNs, successor.info.ModifiedNs, successor.info.WrittenNs)
	sinceNs := max(arrivedNs, version.ModifiedNs) // a version cannot be noncurrent before its own date

	// The count serves rules that retain the newest N noncurrent versions. A delete marker has no data to retain.
	newerNoncurrent := successor.newerNoncurrent
	if !successor.info.Latest && !successor.info.DeleteMarker {
		newerNoncurrent++
	}
	return &listedVersion{info: version, noncurrentSince: time.Unix(0, sinceNs), newerNoncurrent: newerNoncurrent}
}

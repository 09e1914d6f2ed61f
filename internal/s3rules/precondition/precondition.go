// Package precondition evaluates the conditions of a request, such as If-Match, as RFC 9110 and AWS define them.
package precondition

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Check evaluates a condition for the version cur, or nil if there is none. By RFC 9110 §13.2.2,
// an etag condition replaces the date condition of the same kind. If-Match on a missing key is
// KEY_NOT_FOUND, because AWS answers 404 NoSuchKey.
func Check(cond *ompb.Condition, cur *ompb.KeyInfo) error {
	if cond == nil {
		return nil
	}
	failed := func(what string) error {
		return ozerr.New(ozerr.PreconditionFailed, "precondition %s failed", what)
	}
	if cur == nil {
		asksIdentity := len(cond.IfMatch) > 0 || cond.IfGeneration != 0
		asksProperty := cond.IfSize != nil || cond.IfModifiedNs != 0
		if asksIdentity || asksProperty {
			return ozerr.New(ozerr.KeyNotFound, "the request has a precondition, but the key does not exist")
		}
		return nil
	}
	modified := seconds(cur.ModifiedNs)
	checksUnmodified := cond.IfUnmodifiedSinceNs != 0 && len(cond.IfMatch) == 0
	checksModified := cond.IfModifiedSinceNs != 0 && len(cond.IfNoneMatch) == 0
	switch {
	case len(cond.IfMatch) > 0 && !matches(cond.IfMatch, cur.Etag):
		return failed("If-Match")
	case checksUnmodified && modified > seconds(cond.IfUnmodifiedSinceNs):
		return failed("If-Unmodified-Since")
	case matches(cond.IfNoneMatch, cur.Etag):
		return failed("If-None-Match")
	case checksModified && modified <= seconds(cond.IfModifiedSinceNs):
		return failed("If-Modified-Since")
	case cond.IfGeneration != 0 && cond.IfGeneration != cur.Generation:
		return failed("generation")
	case cond.IfSize != nil && *cond.IfSize != cur.Size:
		return failed("size")
	case cond.IfModifiedNs != 0 && seconds(cond.IfModifiedNs) != modified:
		return failed("date")
	}
	return nil
}

func matches(etags []string, etag string) bool {
	return slices.Contains(etags, "*") || slices.Contains(etags, etag)
}

// seconds truncates a time to seconds, the resolution of HTTP dates.
func seconds(ns int64) int64 { return ns / int64(time.Second) }

package request

import (
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Retention modes. Users with the permission can bypass GOVERNANCE, but no user can bypass
// COMPLIANCE.
const (
	governance = "GOVERNANCE"
	compliance = "COMPLIANCE"
)

// LockTime is the format of retention dates.
const LockTime = "2006-01-02T15:04:05.000Z"

// IsRetentionMode reports whether s is a retention mode.
func IsRetentionMode(s string) bool { return s == governance || s == compliance }

// Headers of requests and responses about locks.
const (
	LockModeHeader  = "X-Amz-Object-Lock-Mode"
	LockUntilHeader = "X-Amz-Object-Lock-Retain-Until-Date"
	LegalHoldHeader = "X-Amz-Object-Lock-Legal-Hold"
)

// States of a legal hold.
const (
	HoldOn  = "ON"
	HoldOff = "OFF"
)

// HeaderLock reads the x-amz-object-lock-* headers into p. om decides whether the bucket supports
// locks.
func HeaderLock(r *Request, p *client.Protection) error {
	mode := r.Header.Get(LockModeHeader)
	until := r.Header.Get(LockUntilHeader)
	if mode != "" || until != "" {
		var err error
		if p.Retention, err = headerRetention(mode, until, r.Start); err != nil {
			return err
		}
		// The date may be later than om can store. Such a date is refused or, in an import, moved back to the limit.
		if err := FitRetention(r, strings.ToLower(LockUntilHeader), p.Retention); err != nil {
			return err
		}
	}
	switch v := r.Header.Get(LegalHoldHeader); v {
	case "", HoldOff: // the default
	case HoldOn:
		p.LegalHold = true
	default:
		return s3err.Argument(strings.ToLower(LegalHoldHeader), Text(v), "Legal Hold must be either of 'ON' or 'OFF'")
	}
	return nil
}

// headerRetention parses the values of x-amz-object-lock-mode and x-amz-object-lock-retain-until-date.
func headerRetention(mode, until string, now time.Time) (*client.Retention, error) {
	switch {
	case mode == "" || until == "":
		return nil, s3err.InvalidArgument.With(
			"x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied")
	case !IsRetentionMode(mode):
		return nil, s3err.Argument(strings.ToLower(LockModeHeader), Text(mode), "Unknown wormMode directive.")
	}
	t, err := time.Parse(time.RFC3339, until)
	if err != nil {
		return nil, s3err.Argument(strings.ToLower(LockUntilHeader), Text(until),
			"The retain until date must be provided in ISO 8601 format")
	}
	if !t.After(now) {
		return nil, s3err.Argument(strings.ToLower(LockUntilHeader), Text(until),
			"The retain until date must be in the future!")
	}
	return &client.Retention{Mode: mode, Until: t}, nil
}

// FitRetention refuses a retention that ends later than the metadata can hold, with an error that names the argument.
// The retention of an imported version is shortened instead, because a refusal would leave the version without a copy
// or a lock.
func FitRetention(r *Request, argument string, retention *client.Retention) error {
	latest := client.LatestTime()
	if !retention.Until.After(latest) {
		return nil
	}
	if !r.Imports {
		return s3err.Argument(argument, retention.Until.UTC().Format(LockTime),
			"The retain until date must not be after "+latest.Format(time.RFC3339)+".")
	}
	retention.Until = latest
	return nil
}

// LegalHold returns the state of the legal hold of o, "" if it has never had one.
func LegalHold(o *client.Object) string {
	switch {
	case o.LegalHold:
		return HoldOn
	case o.LegalHoldOff:
		return HoldOff
	}
	return ""
}

package iam

import (
	"context"
	"time"
)

// ExpectsHTTPS reports whether a gateway has served HTTPS, and the operator has not given it up since.
func (s *State) ExpectsHTTPS() bool { return !s.marks[httpsMark].Time.IsZero() }

// ExpectHTTPS records whether the store's gateways are expected to serve HTTPS, so that a later start without HTTPS is
// noticed.
func (d *Directory) ExpectHTTPS(ctx context.Context, expected bool) error {
	return d.Update(ctx, func(tx *Tx) error {
		if expected == tx.ExpectsHTTPS() {
			return nil
		}
		var expectedSince time.Time // the zero time stands for "not expected"
		if expected {
			expectedSince = tx.Now
		}
		tx.putMark(httpsMark, Mark{Time: expectedSince})
		return nil
	})
}

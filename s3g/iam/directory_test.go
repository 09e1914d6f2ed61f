package iam

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// slowStore answers after a minute.
type slowStore struct{ Store }

func (slowStore) IAM(ctx context.Context, _ uint64) (client.IAMChanges, error) {
	ticks.Sleep(ctx, time.Minute)
	return client.IAMChanges{Version: 1, Complete: true}, ctx.Err()
}

func TestRequestWithoutUsableStateWaitsForSlowOM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if s, err := NewDirectory(slowStore{}, time.Now).State(t.Context(), 0); err != nil {
			t.Error(err)
		} else if s.version != 1 {
			t.Errorf("version = %v, want 1", s.version)
		}
	})
}

package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// olderOM releases locks like 1.0.0-rc.2, which knows no end of the period.
type olderOM struct{ hasReleased bool }

func (o *olderOM) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	o.hasReleased = o.hasReleased || !req.GetReleaseLocks().GetDryRun()
	return &ompb.Response{Result: &ompb.Response_ReleasedLocks{ReleasedLocks: &ompb.ReleasedLocks{}}}, nil
}

func TestOlderOMReleasesNoLaterLocks(t *testing.T) {
	om := &olderOM{}
	c := New(om, nil, DefaultConfig())
	defer c.Close()
	_, err := c.ReleaseLocks(t.Context(), S3Bucket("b"), ReleaseOptions{User: "root", Until: time.Now()})
	if !errors.Is(err, ozerr.NotSupported) || om.hasReleased {
		t.Errorf("with an end: released %t, %v", om.hasReleased, err)
	}
	_, err = c.ReleaseLocks(t.Context(), S3Bucket("b"), ReleaseOptions{User: "root"})
	if err != nil || !om.hasReleased {
		t.Errorf("without an end: released %t, %v", om.hasReleased, err)
	}
}

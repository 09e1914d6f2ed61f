package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// olderOM releases locks like build 5227628b, which knows no end of the period.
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
	if !errors.Is(err, ozerr.NotSupported) {
		t.Errorf("with an end: got %v, want %v", err, ozerr.NotSupported)
	}
	if om.hasReleased {
		t.Error("with an end: the locks were released, want them kept")
	}
	_, err = c.ReleaseLocks(t.Context(), S3Bucket("b"), ReleaseOptions{User: "root"})
	if err != nil {
		t.Errorf("without an end: got %v, want no error", err)
	}
	if !om.hasReleased {
		t.Error("without an end: the locks were kept, want them released")
	}
}

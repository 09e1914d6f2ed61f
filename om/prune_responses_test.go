package om

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The daily cleaning goes on until it is done, although each batch removes at most 4,096 rows.
func TestCleaningRemovesEverything(t *testing.T) {
	testenv.Medium(t)
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	ref := makeBucket(t, s)
	var clients errgroup.Group
	clients.SetLimit(200)
	for n := range 2500 {
		clients.Go(func() error {
			req := ompb.New(&ompb.CreateUpload{Ref: ref, Key: "k"})
			req.User, req.ClientId, req.Sequence = "u", fmt.Sprint(n/2), uint64(n%2+1)
			_, err := s.Submit(t.Context(), req)
			return err
		})
		clients.Go(func() error {
			req := ompb.New(&ompb.CommitKey{Ref: ref, Key: "k"})
			req.User, req.ClientId, req.Sequence = "u", fmt.Sprint("other", n), 1
			_, err := s.Submit(t.Context(), req)
			return err
		})
	}
	if err := clients.Wait(); err != nil {
		t.Fatal(err)
	}
	closeServer(t, s)

	cfg.ResultsKept, cfg.Lifecycle.UploadExpiry, cfg.Lifecycle.UploadInterval = 0, time.Nanosecond, 24*time.Hour
	s = openServer(t, cfg)
	defer closeServer(t, s)
	until(t, nil, "no session and no upload is left", func() bool {
		left, err := s.node.Read(func(tx *table.Txn) bool {
			uploads := state.Read(tx, ompb.New(&ompb.ListUploads{Ref: ref})).GetUploads().GetUploads()
			return len(uploads) > 0 || state.HasResultsBefore(tx, time.Now().UnixNano())
		})
		return err == nil && !left
	})
}

package standalone_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Both om and the datanode count the whole folder against the capacity, as a quota does.
func TestStatedCapacityIsForTheWholeFolder(t *testing.T) {
	const capacity = 32 << 20
	dir := t.TempDir()
	store := standalone.ClientOf(ozonetest.Start(t, ozonetest.DataDir(dir), ozonetest.Datanodes(1),
		ozonetest.Set("mini.disk.capacity", "32MB")))
	if err := os.WriteFile(filepath.Join(dir, "filler"), bytes.Repeat([]byte{1}, capacity), 0o600); err != nil {
		t.Fatal(err)
	}
	testenv.EventuallyWithin(t, time.Minute, "the datanode is full", func() (any, bool) {
		nodes, err := store.ListNodes(t.Context())
		return nodes, err == nil && nodes[0].Capacity == capacity && nodes[0].Remaining == 0
	})
	testenv.EventuallyWithin(t, time.Minute, "om is full", func() (any, bool) {
		_, err := store.CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3u", Bucket: "bucket", Owner: "u", S3: true})
		return err, errors.Is(err, ozerr.DiskFull)
	})
}

package standalone

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestReaderKeepsWhatItReads: a reader gets all of an object, even if the object was deleted and
// the read takes longer than the grace period. The blocks are deleted after the last read.
func TestReaderKeepsWhatItReads(t *testing.T) {
	testenv.Medium(t)
	t.Run("few blocks", func(t *testing.T) { readDeletedObjects(t, 1) })
	t.Run("pages of blocks", func(t *testing.T) { readDeletedObjects(t, 160) })
}

func readDeletedObjects(t *testing.T, appends int) {
	c := start(t, Options{DataDir: t.TempDir(), Conf: set(t, map[string]string{
		"ozone.om.block.deleting.grace": "1s", "ozone.block.deleting.service.interval": "100ms",
		"mini.om.undo.window":  "0s",
		"ozone.scm.block.size": "4MB",
	})})
	bucket := openBucket(t, c)
	body := randomBody(1, 10<<20)
	objects := map[string]client.Object{}
	for _, key := range []string{"read", "overwritten", "unread"} {
		for at, size := 0, len(body)/appends; at < len(body); at += size {
			options := client.PutOptions{WriteOffset: new(uint64(at)), Finish: func(int64) (client.Digests, error) {
				return client.Digests{ETag: fmt.Sprintf("%032x", at)}, nil
			}}
			ref := client.KeyRef{BucketRef: bucket, Key: key}
			if _, err := c.Client().PutObject(t.Context(), ref, bytes.NewReader(body[at:at+size]), options); err != nil {
				t.Fatal(err)
			}
		}
		o, err := c.Client().GetObject(t.Context(), client.KeyRef{BucketRef: bucket, Key: key}, "")
		if err != nil {
			t.Fatal(err)
		}
		objects[key] = o
	}
	readers := map[string]client.Reader{}
	for _, key := range []string{"read", "overwritten"} {
		readers[key] = c.Client().ReadObject(t.Context(), objects[key], 0, -1)
		if err := readers[key].Ready(); err != nil {
			t.Fatal(err)
		}
	}
	do(t, "DELETE", c.Endpoint()+"/bucket/read", nil)
	do(t, "PUT", c.Endpoint()+"/bucket/overwritten", nil)
	do(t, "DELETE", c.Endpoint()+"/bucket/unread", nil) // deleted last, because om deletes the blocks in this order
	gone := func(key string) func() bool {
		return func() bool {
			r := c.Client().ReadObject(t.Context(), objects[key], 9<<20, 1)
			defer r.Close()
			return r.Ready() != nil
		}
	}
	testenv.Eventually(t, "the object without readers is deleted", gone("unread"))
	for key, r := range readers {
		if got, err := io.ReadAll(r); err != nil {
			t.Errorf("what was %s: after %d bytes: %v", key, len(got), err)
		} else if !bytes.Equal(got, body) {
			t.Errorf("what was %s: got %d bytes that differ from the %d wanted", key, len(got), len(body))
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		testenv.Eventually(t, "what was "+key+" is deleted after its reader", gone(key))
	}
}

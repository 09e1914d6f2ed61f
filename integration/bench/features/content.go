package features

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// The content of a trial is one object of n KiB or MiB, or else a tree of n small objects. This file has the steps
// that put it into a bucket or a folder, and those that find it there.

func (t *trial) content() amount {
	switch t.unit {
	case kib:
		return amount{1, t.n << 10}
	case mib:
		return amount{1, t.n << 20}
	}
	return amount{t.n, t.n * meter.Small}
}

func (t *trial) objectSize() int { return t.content().Bytes / t.content().Count }

// key returns the keys of a tree in their order. A folder has two subfolders, with five files each.
func key(i int) string { return fmt.Sprintf("top/dir%06d/sub%d/f%07d", i/10, i/5%2, i) }

func (t *trial) path(i int) string { return t.bucket + "/" + key(i) }

// noise returns bytes that differ for each seed, so that no program can compress them or store them only once.
func noise(size, seed int) []byte {
	var state [32]byte
	binary.LittleEndian.PutUint64(state[:], uint64(seed))
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(state).Read(b) // never fails
	return b
}

// fill puts the content into the bucket. Like the usual clients, it uploads a large object in parts.
func fill(t *trial) error {
	if t.unit != mib {
		return t.each(t.content().Count, func(i int) error { return t.put(t.path(i), noise(t.objectSize(), i)) })
	}
	sdk, err := meter.NewSDK(t.store.Endpoint)
	if err != nil {
		return err
	}
	return meter.PutInParts(t.ctx, sdk, t.bucket, key(0), noise(t.objectSize(), 0))
}

// filled is fill for a row that leaves the content as it is, so that both sides and all rounds can share a bucket.
func filled(t *trial) error { return t.share(fmt.Sprint("content-", t.n), fill) }

// share switches to a bucket that is prepared only once in each store.
func (t *trial) share(bucket string, prepare step) error {
	t.bucket = bucket
	if t.store.prepared[bucket] {
		return nil
	}
	t.store.prepared[bucket] = true
	return cmp.Or(t.put(bucket, nil), prepare(t))
}

// deleteContent deletes the tree with DeleteObjects.
func deleteContent(t *trial) error {
	for first := 0; first < t.n; first += 1000 {
		var keys strings.Builder
		for i := first; i < min(first+1000, t.n); i++ {
			keys.WriteString("<Object><Key>" + key(i) + "</Key></Object>")
		}
		if err := t.send(http.MethodPost, t.bucket+"?delete", "<Delete>"+keys.String()+"</Delete>"); err != nil {
			return err
		}
	}
	return nil
}

// files is the folder that writeFiles fills. All rows of that size share it.
func (t *trial) files() string {
	return filepath.Join(t.dir, fmt.Sprintf("files-%d-%d", t.content().Count, t.content().Bytes))
}

func writeFiles(t *trial) error {
	if expectFiles(t.files(), t.content()) == nil {
		return nil
	}
	return t.each(t.content().Count, func(i int) error {
		file := filepath.Join(t.files(), key(i))
		return cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, noise(t.objectSize(), i), 0o600))
	})
}

// out is a path that does not exist at first.
func (t *trial) out() string { return filepath.Join(t.scratch, "out") }

func expectFiles(dir string, want amount) error {
	var got amount
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			got.Count++
			got.Bytes += int(info.Size())
		}
		return err
	})
	return cmp.Or(err, expect("files in "+dir, got, want))
}

func isDownloaded(t *trial) error { return expectFiles(t.out(), t.content()) }

// isBelow checks that the bucket has the content below a prefix.
func isBelow(prefix string) step {
	return func(t *trial) error { return t.expectObjects(t.bucket, prefix, t.content()) }
}

func isStored(t *trial) error { return t.expectObjects(t.bucket, "top/", t.content()) }
func isGone(t *trial) error   { return t.expectObjects(t.bucket, "top/", amount{}) }

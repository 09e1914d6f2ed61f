// Package veeam implements Veeam's Smart Object Storage API (SOSAPI). It consists of two documents that backup programs
// can read from every bucket: what the store supports, and how much space there is.
package veeam

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// The keys of the documents.
const (
	systemKey   = ".system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/system.xml"
	capacityKey = ".system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/capacity.xml"
)

// Store is a store with the two documents in each bucket. They belong to the owner of the bucket and are
// not listed. An object with the same key takes precedence.
type Store struct{ storage.Store }

// etagPrefix is the start of the entity tags of the documents. The rest is the content of the second one, so that
// ReadObject returns exactly what GetObject has described.
const etagPrefix = "sosapi-"

// notStored is a generation that no stored object has.
const notStored = math.MaxUint64

// GetObject implements storage.Objects. Veeam learns about a store by reading two documents from the bucket, system.xml
// and capacity.xml. If no real object has such a key, GetObject describes a generated one.
func (s *Store) GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error) {
	object, err := s.Store.GetObject(ctx, ref, expectedOwner)
	hasDocumentKey := ref.Key == systemKey || ref.Key == capacityKey
	wantsDocument := hasDocumentKey && ref.VersionID == "" // generated documents have no versions
	if !wantsDocument || !errors.Is(err, ozerr.KeyNotFound) {
		return object, err
	}

	bucket, err := s.GetBucket(ctx, ref.BucketRef, expectedOwner)
	if err != nil {
		return object, err
	}
	return s.describeDocument(ctx, bucket, ref.Key)
}

// describeDocument makes up the metadata of system.xml or capacity.xml. Neither document is stored: ReadObject later
// generates the content from this metadata alone.
func (s *Store) describeDocument(ctx context.Context, bucket client.Bucket, key string) (client.Object, error) {
	object := client.Object{
		Bucket:     bucket,
		Generation: notStored, // tells ReadObject that this is not a stored object
		Key:        key,
		Owner:      bucket.Owner,
		Modified:   time.Now(),
		ETag:       etagPrefix,
	}
	object.Meta.Headers = map[string]string{"Content-Type": "application/xml"}

	if key == capacityKey {
		space, err := s.capacity(ctx, bucket)
		if err != nil {
			return object, err
		}
		// If ReadObject measured the space again, its document might not have the size that we announce below. So we
		// hand it our figures, as part of the ETag.
		object.ETag += fmt.Sprintf("%d-%d-%d", space.Capacity, space.Available, space.Used)
	}

	content := document(object.ETag)
	object.Size = int64(len(content))
	return object, nil
}

// ReadObject implements storage.Objects.
func (s *Store) ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader {
	if o.Generation != notStored {
		return s.Store.ReadObject(ctx, o, off, n)
	}
	return inMemory{bytes.NewReader(document(o.ETag)[off : off+n])}
}

// document generates the content of capacity.xml or system.xml from the ETag that GetObject has made up for it.
//
// A download has two steps: GetObject announces the size, and ReadObject delivers the bytes. The free space may change
// in between, and with it the length of capacity.xml. So GetObject freezes the figures in the ETag, as
// "sosapi-<capacity>-<available>-<used>". The ETag of system.xml has no figures.
func document(etag string) []byte {
	var space capacityInfo
	_, err := fmt.Sscanf(etag, etagPrefix+"%d-%d-%d", &space.Capacity, &space.Available, &space.Used)
	if hasFigures := err == nil; hasFigures {
		return s3xml.Marshal(&space)
	}
	return s3xml.Marshal(&systemInfo{
		ProtocolVersion: `"1.0"`, ModelName: `"Mini Ozone ` + version.Get().Version + `"`,
		Capabilities: capabilities{CapacityInfo: true},
	})
}

// inMemory implements client.Reader.
type inMemory struct{ *bytes.Reader }

func (inMemory) Ready() error { return nil }

func (inMemory) Close() error { return nil }

// capacity returns the space for objects in b: what om computes, or the quota of the bucket if it is lower.
func (s *Store) capacity(ctx context.Context, b client.Bucket) (c capacityInfo, err error) {
	free, total, err := s.UsableSpace(ctx, b)
	if err != nil {
		return c, err
	}
	used := total - min(free, total)
	if quota := b.Usage.QuotaBytes; quota > 0 && quota < total {
		total = quota
		used = b.Usage.Bytes
		// The rest of the quota is free only as far as the disks have space. A bucket can be above its quota.
		free = min(free, quota-min(used, quota))
	}
	return capacityInfo{Capacity: int64(total), Available: int64(free), Used: int64(used)}, nil
}

package state

import (
	"encoding/binary"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRefusedSeedIsNotRecorded(t *testing.T) {
	m := testMachine(t)
	seed := func(bucket string) *ompb.Request {
		req := commit(bucket, "key", nil)
		req.Seed = []byte("digest")
		return req
	}
	m.wants(seed("missing"), ozerr.BucketNotFound)
	m.must(seed("bkt"))
	m.must(remove("bkt", "key"))
	m.wants(seed("bkt"), ozerr.PreconditionFailed)
	m.wants(get("bkt", "key"), ozerr.KeyNotFound)
}

func TestSeededListHasPages(t *testing.T) {
	const total = 10_001
	tx := testMachine(t).db.Update()
	defer tx.Discard()
	for i := range uint64(total) {
		table.Seeded.Put(tx, table.U64(i), nil)
	}
	first := Read(tx, ompb.New(&ompb.ListSeeded{})).GetSeeded()
	wantEqual(t, "the first page is truncated", first.Truncated, true)
	rest := Read(tx, ompb.New(&ompb.ListSeeded{After: first.Digests[len(first.Digests)-1]})).GetSeeded()
	wantEqual(t, "the last page is truncated", rest.Truncated, false)
	all := append(first.Digests, rest.Digests...)
	mustHaveLen(t, "digests", all, total)
	for i, digest := range all {
		wantEqual(t, "digest", binary.BigEndian.Uint64(digest), uint64(i))
	}
}

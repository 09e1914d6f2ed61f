package check

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// rowsInMemory has stored values by their row keys.
type rowsInMemory map[string][]byte

func (r rowsInMemory) StoredRow(key []byte) []byte { return r[string(key)] }
func (r rowsInMemory) Err() error                  { return nil }

func (r rowsInMemory) StoredRows(prefix, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(r)) {
			isWanted := strings.HasPrefix(key, string(prefix)) && key >= string(from)
			if isWanted && !yield([]byte(key), r[key]) {
				return
			}
		}
	}
}

func (r rowsInMemory) put(t *testing.T, key []byte, message proto.Message) {
	t.Helper()
	value, err := proto.MarshalOptions{}.MarshalAppend([]byte{rowFormat}, message)
	if err != nil {
		t.Fatal(err)
	}
	r[string(key)] = value
}

// Only an empty bucket can be deleted. It lives on in its history, but no client could reach an object in it.
func TestObjectOutsideAnExistingBucketIsReported(t *testing.T) {
	info := &ompb.BucketInfo{Id: 1, Volume: "vol", Name: "bkt"}
	id := numberBytes(info.Id)
	name := []byte("key")
	emptyVersion := []byte{rowFormat, 0 /* size of the head */, 0 /* rows of the body */}
	for _, object := range []struct {
		kind       string
		key, value []byte
	}{
		{"current version", rowKey(currentTable, id, name), emptyVersion},
		{"noncurrent version", rowKey(versionTable, id, escape(name), make([]byte, orderSize)), emptyVersion},
		{"upload", rowKey(uploadTable, id, escape(name), make([]byte, uploadIDSize)), []byte{rowFormat}},
	} {
		for bucket, want := range map[string]bool{"existing": false, "deleted": true, "unknown": true} {
			rows := rowsInMemory{string(object.key): object.value}
			switch bucket {
			case "existing":
				rows.put(t, rowKey(bucketTable, []byte("vol\x00bkt")), info)
			case "deleted":
				rows.put(t, rowKey(historyTable, id), &ompb.BucketHistory{Deleted: info})
			}
			found, _, err := Metadata(rows)
			if err != nil {
				t.Fatal(err)
			}
			got := slices.ContainsFunc(found, func(f *ompb.Finding) bool {
				return f.Kind == KindMissingRow && f.Text == "the bucket of an object does not exist"
			})
			if got != want {
				t.Errorf("%s, %s bucket: reported is %t, want %t: %v", object.kind, bucket, got, want, found)
			}
		}
	}
}

package state

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// alteredRows are rows of which some are different, or missing (nil), as if badger had done that.
type alteredRows struct {
	*table.Txn
	altered map[string][]byte
}

func (a alteredRows) StoredRow(key []byte) []byte {
	if value, ok := a.altered[string(key)]; ok {
		return value
	}
	return a.Txn.StoredRow(key)
}

func (a alteredRows) StoredRows(prefix, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for key, value := range a.Txn.StoredRows(prefix, from) {
			if altered, ok := a.altered[string(key)]; ok {
				value = altered
			}
			if value != nil && !yield(key, value) {
				return
			}
		}
	}
}

// findings checks the rows of the machine, some of them altered.
func (m *machine) findings(altered map[string][]byte) ([]*ompb.Finding, *ompb.Mend) {
	tx, end := m.view()
	defer end()
	found, mend, err := check.Metadata(alteredRows{tx, altered})
	if err != nil {
		m.t.Fatalf("check: %v", err)
	}
	return found, mend
}

// damage changes rows as a bug would, so that they still agree with their sum.
func (m *machine) damage(change func(*table.Txn)) {
	tx := m.db.Update()
	change(tx)
	m.index++
	if err := tx.Commit(m.index, 1); err != nil {
		m.t.Fatalf("commit: %v", err)
	}
}

// variedStore returns a machine with rows of all kinds that the check compares.
func variedStore(t *testing.T) *machine {
	m := testMachine(t)
	m.must(configureHistory(time.Hour))
	m.must(createBucket("vol", "versions", "bob", true))
	m.must(ompb.New(&ompb.SetBucket{Ref: ref("bkt"), Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: "website", Content: []byte("site")}}}))
	m.must(commit("bkt", "plain", nil, block(1, 10)))
	m.must(copyOf("bkt", "plain", "bkt", "copy"))
	var many []*commonpb.Block
	for i := range uint64(table.InlinePieces + 1) {
		many = append(many, block(100+i, 5))
	}
	m.must(commit("bkt", "large", nil, many...))
	m.must(commit("bkt", "deleted", nil, block(2, 10)))
	m.must(ompb.New(&ompb.CreateSnapshot{Ref: ref("bkt"), Name: "snap"}))
	m.must(remove("bkt", "deleted"))
	m.must(part("bkt", "open", m.must(createUpload("bkt", "open")).GetUpload().UploadId, 1, md5Hex("p"), block(3, 10)))
	id := m.must(createUpload("bkt", "done")).GetUpload().UploadId
	m.must(part("bkt", "done", id, 1, md5Hex("p"), block(4, 10)))
	m.must(complete("bkt", "done", id, &ompb.Part{Number: 1, Etag: md5Hex("p")}))
	m.must(ompb.New(&ompb.ReleaseBlocks{Blocks: []*commonpb.Block{block(5, 10)}}))
	m.must(commit("versions", "hidden", nil, block(6, 10)))
	m.must(ompb.New(&ompb.SetBucket{Ref: ref("versions"), Change: &ompb.SetBucket_Versioning{Versioning: enabled}}))
	m.must(commit("versions", "hidden", nil, block(7, 10)))
	m.must(remove("versions", "hidden"))
	if found, _ := m.findings(nil); len(found) > 0 {
		t.Fatalf("the check finds %v in a sound store", found)
	}
	return m
}

func (m *machine) storedRows() map[string][]byte {
	tx, end := m.view()
	defer end()
	rows := map[string][]byte{}
	for key, value := range tx.StoredRows(nil, nil) {
		rows[string(key)] = bytes.Clone(value)
	}
	return rows
}

// The sum shows the loss or the change of any row. In most tables, the other rows show a loss too.
func TestCheckNoticesEachLostRow(t *testing.T) {
	const crossChecked = "vbskwznyuUTpBODgqhHcY"
	m, seen := variedStore(t), ""
	isSum := func(f *ompb.Finding) bool { return f.Kind == check.KindRowSum }
	for key, value := range m.storedRows() {
		if strings.Count(seen, key[:1]) == 8 || key == "M" {
			continue
		}
		seen += key[:1]
		found, mend := m.findings(map[string][]byte{key: nil})
		if !slices.ContainsFunc(found, isSum) {
			t.Errorf("without row %q: got the findings %v, want one about the sum", key, found)
		} else if proto.Size(mend) > 0 {
			t.Errorf("without row %q: got the mend %v, want an empty one", key, mend)
		}
		if strings.Contains(crossChecked, key[:1]) && len(found) < 2 {
			t.Errorf("only the sum shows the loss of row %q", key)
		}
		flipped := bytes.Clone(value)
		flipped[len(value)/2] ^= 0x84
		if found, _ := m.findings(map[string][]byte{key: flipped}); !slices.ContainsFunc(found, isSum) && len(value) > 1 {
			t.Errorf("with a changed row %q: %v", key, found)
		}
	}
	for _, name := range crossChecked {
		if !strings.ContainsRune(seen, name) {
			t.Errorf("the store has no row in table %c", name)
		}
	}
}

func firstRow(tx *table.Txn, rows table.Raw, prefix []byte) []byte {
	for key := range rows.Scan(tx, prefix, nil) {
		return bytes.Clone(key)
	}
	return nil
}

func deleteFirst(rows table.Raw, prefix []byte) func(*table.Txn) {
	return func(tx *table.Txn) { rows.Delete(tx, firstRow(tx, rows, prefix)) }
}

func setBlockRow(local uint64, row blockRow) func(*table.Txn) {
	return func(tx *table.Txn) { (&call{tx: tx}).putBlockRow(blockID{1, local}, row) }
}

func changeKeyRow(key string, change func(*ompb.KeyInfo)) func(*table.Txn) {
	return func(tx *table.Txn) {
		v := table.Keys.Get(tx, table.ObjectKey(1, key))
		change(v)
		table.Keys.Change(tx, table.ObjectKey(1, key), v)
	}
}

func TestCheckNamesDamageAndMendsIt(t *testing.T) {
	for name, c := range map[string]struct {
		damage      func(*table.Txn)
		kind, names string
		mended      bool
	}{
		"reference of a version": {deleteFirst(table.References, table.BlockKey(1, 1)), check.KindReferences, "/s3v/bkt/copy", true},
		"reference of the past":  {deleteFirst(table.References, table.BlockKey(1, 2)), check.KindReferences, "/s3v/bkt/deleted (soft-deleted", true},
		"reference of a part":    {deleteFirst(table.References, table.BlockKey(1, 3)), check.KindReferences, "/s3v/bkt/open (unfinished", true},
		"block row":              {deleteFirst(table.Blocks, table.BlockKey(1, 164)), check.KindReferences, "/s3v/bkt/large", true},
		"low count":              {setBlockRow(1, blockRow{1, 10, 1}), check.KindReferences, "/s3v/bkt/plain", true},
		"high count":             {setBlockRow(1, blockRow{3, 10, 1}), check.KindReferences, "/s3v/bkt/plain", true},
		"block freed too early": {func(tx *table.Txn) {
			(&call{tx: tx, index: 1, req: &ompb.Request{}}).removeReference(
				firstRow(tx, table.References, table.BlockKey(1, 4))[16:], []*commonpb.Block{block(4, 10)}, nil)
		}, check.KindReferences, "/s3v/bkt/done", true},
		"delete marker": {deleteFirst(table.Markers, nil), check.KindMissingRow, "/s3v/versions/hidden", true},
		"version id":    {deleteFirst(table.VersionIDs, nil), check.KindMissingRow, "hidden (version null)", true},
		"S3 name":       {deleteFirst(table.S3Names, nil), check.KindMissingRow, "/s3v/bkt", true},
		"usage": {func(tx *table.Txn) { (&call{tx: tx}).addUsage(userUsageRow("bob"), amount{bytes: 7, objects: -1}) },
			check.KindCounter, "bob", true},
		"usage of metadata": {func(tx *table.Txn) {
			(&call{tx: tx}).addUsage(userUsageRow("bob"), amount{metadata: 7})
		},
			check.KindCounter, "bob", true},
		"size of the history": {func(tx *table.Txn) {
			h := table.Histories.Get(tx, table.U64(1))
			h.Objects++
			table.Histories.Put(tx, table.U64(1), h)
		}, check.KindCounter, "/s3v/bkt", true},

		"lost version": {func(tx *table.Txn) { table.Keys.Delete(tx, table.ObjectKey(1, "plain")) },
			check.KindReferences, "/s3v/bkt/plain", false},
		"checksum of a block": {setBlockRow(4, blockRow{1, 10, 99}), check.KindReferences, "/s3v/bkt/done", false},
		"size":                {changeKeyRow("plain", func(v *ompb.KeyInfo) { v.Size++ }), check.KindInvalidRow, "/s3v/bkt/plain", false},
		"size of a part": {changeKeyRow("done", func(v *ompb.KeyInfo) { v.Parts[0].Size++ }),
			check.KindInvalidRow, "/s3v/bkt/done", false},
		"lost removal": {deleteFirst(table.Removals.Raw, nil), check.KindMissingRow, "/s3v/bkt/deleted", false},
		"lost bucket":  {deleteFirst(table.Buckets.Raw, nil), check.KindMissingRow, "bucket 1)/plain", false},
	} {
		t.Run(name, func(t *testing.T) {
			m := variedStore(t)
			sound := m.hash()
			m.damage(c.damage)
			damaged := m.hash()
			found, mend := m.findings(nil)
			if !slices.ContainsFunc(found, func(f *ompb.Finding) bool {
				return f.Kind == c.kind && strings.Contains(fmt.Sprint(f.Text, f.Objects), c.names)
			}) {
				t.Errorf("no finding of the kind %s names %s: %v", c.kind, c.names, found)
			}
			m.must(ompb.New(mend))
			after := m.hash()
			if c.mended && after != sound {
				t.Errorf("after %v: got the hash %x, want %x of the sound rows", mend, after, sound)
			}
			if !c.mended && after != damaged {
				t.Errorf("after %v: got the hash %x, want %x of the damaged rows", mend, after, damaged)
			}
		})
	}
}

// The object is deleted between the check and the correction.
func TestLateMendAddsNoReference(t *testing.T) {
	m := variedStore(t)
	m.damage(deleteFirst(table.References, table.BlockKey(1, 3)))
	_, mend := m.findings(nil)
	m.damage(deleteFirst(table.Parts.Raw, nil))
	before := m.hash()
	m.must(ompb.New(mend))
	if len(mend.Blocks) != 1 {
		t.Errorf("blocks to mend: got %v, want 1", len(mend.Blocks))
	} else if got := m.hash(); got != before {
		t.Errorf("hash of the rows after %v: got %x, want %x", mend, got, before)
	}
}

package datakeys

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestPagesHaveEachKeyOfTheGatewaysAndFitIntoMessages(t *testing.T) {
	db, err := table.Open(t.TempDir(), table.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	tx := db.Update()
	defer tx.Discard()
	kinds := []*ompb.Encryption{
		{Kind: "SSE-S3", KeyId: "ours"},
		{Kind: "SSE-KMS", KeyId: "arn:aws:kms:ours", Context: strings.Repeat("x", 12<<10)},
		{Kind: "SSE-KMS", KeyId: "arn:aws:kms:us-east-1:1:key/remote", WrappedKey: []byte("vault:v1:")},
		{Kind: "SSE-C"},
		nil,
	}
	const each = 500
	for i := range each * len(kinds) {
		table.Uploads.Put(tx, table.U64(uint64(i)), &ompb.UploadInfo{Encryption: kinds[i%len(kinds)]})
	}
	found := map[string]int{}
	for from := new(ompb.DataKeyPosition); from != nil; {
		page := Page(tx, from)
		if size := proto.Size(page); size > rpc.MaxMessage {
			t.Errorf("a page has %d bytes", size)
		}
		for _, key := range page.Keys {
			found[key.KeyId]++
		}
		from = page.Next
	}
	if len(found) != 2 {
		t.Errorf("the pages have the keys %v, want two; error: %v", found, tx.Err())
	}
	if found["remote"] != each {
		t.Errorf("uses of the remote key: got %v, want %v", found["remote"], each)
	}
	if found["ours"] != 2*each {
		t.Errorf("uses of our key: got %v, want %v", found["ours"], 2*each)
	}
}

func TestPagesLeaveOutUnchangedRows(t *testing.T) {
	db, err := table.Open(t.TempDir(), table.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for i, id := range []string{"old", "new"} {
		tx := db.Update()
		version := &ompb.KeyInfo{Encryption: &ompb.Encryption{Kind: "SSE-S3", KeyId: id}}
		table.Keys.Put(tx, uint64(i+1), table.ObjectKey(1, id), version)
		if err := tx.Commit(uint64(i+1), 1); err != nil {
			t.Fatal(err)
		}
	}
	tx := db.View()
	defer tx.Discard()
	for after, want := range []string{"new old", "new", ""} {
		var found []string
		for from := (&ompb.DataKeyPosition{WrittenAfter: uint64(after)}); from != nil; {
			page := Page(tx, from)
			for _, key := range page.Keys {
				found = append(found, key.KeyId)
			}
			from = page.Next
		}
		if strings.Join(found, " ") != want {
			t.Errorf("after index %d: %q, want %q", after, found, want)
		}
	}
}

package s3g_test

import (
	"encoding/xml"
	"strings"
	"testing"
)

// Every bucket has the documents that Veeam reads, for those who may read the objects of its owner.
func TestVeeam(t *testing.T) {
	const folder = "/bucket/.system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/"
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	doc := w.ok("alice", "GET "+folder+"system.xml", "")
	if !strings.Contains(doc, "<ProtocolVersion>&quot;1.0&quot;</ProtocolVersion>") {
		t.Errorf("doc = %q, want it to contain %q", doc, "<ProtocolVersion>&quot;1.0&quot;</ProtocolVersion>")
	}
	if !strings.Contains(doc, "<CapacityInfo>true</CapacityInfo>") {
		t.Errorf("doc = %q, want it to contain <CapacityInfo>true</CapacityInfo>", doc)
	}
	capacity := func() (c struct{ Capacity, Available, Used int64 }) {
		t.Helper()
		if err := xml.Unmarshal([]byte(w.ok("alice", "GET "+folder+"capacity.xml", "")), &c); err != nil {
			t.Fatal(err)
		}
		return c
	}
	if c := capacity(); c.Available <= 0 {
		t.Errorf("c.Available = %v, want more than 0", c.Available)
	} else if c.Capacity != c.Available+c.Used {
		t.Errorf("c.Capacity = %v, want %v", c.Capacity, c.Available+c.Used)
	}
	w.ok("alice", "PUT /bucket/k", "12345")
	w.ok("root", "PUT /bucket?ozone-quota", `{"QuotaBytes":100000}`)
	switch c := capacity(); {
	case c.Capacity != 100000:
		t.Errorf("with a quota: c.Capacity = %v, want 100000", c.Capacity)
	case c.Used != 5:
		t.Errorf("with a quota: c.Used = %v, want 5", c.Used)
	case c.Available != 99995:
		t.Errorf("with a quota: c.Available = %v, want 99995", c.Available)
	}
	w.ok("alice", "HEAD "+folder+"system.xml", "")
	if part := w.ok("alice", "GET "+folder+"system.xml", "", "Range", "bytes=0-4"); part != "<?xml" {
		t.Errorf("a range: %q", part)
	}
	for _, caller := range []string{"bob", ""} {
		w.denied(caller, "GET "+folder+"system.xml", "")
		w.denied(caller, "HEAD "+folder+"capacity.xml", "")
	}
	w.fails("alice", "GET "+folder+"other.xml", "", 404, "NoSuchKey")
	w.fails("alice", "GET /missing"+strings.TrimPrefix(folder, "/bucket")+"system.xml", "", 404, "NoSuchBucket")
	if list := w.ok("alice", "GET /bucket", ""); strings.Contains(list, ".system") {
		t.Error(list)
	}
}

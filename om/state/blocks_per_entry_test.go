package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// refused returns how many results have to wait for another entry. After the first of them, all
// must wait.
func refused(t testing.TB, resp *ompb.Response) (n int) {
	t.Helper()
	for _, r := range resp.GetDeletes().GetResults() {
		switch code := ozerr.Code(r.GetError().GetCode()); {
		case code == ozerr.Unavailable:
			n++
		case code != "" || n > 0:
			t.Fatalf("%v behind %d keys that must wait", r.Error, n)
		}
	}
	return n
}

// TestBlocksPerEntry: a request that is first in its entry may move any number of blocks, and then no other
// may. If the first key of a request does not fit, the whole request gets UNAVAILABLE,
// so that its client tries again.
func TestBlocksPerEntry(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "k", nil))
	tx := m.db.Update()
	defer tx.Discard()
	alone := &call{tx: tx, index: m.index + 1}
	for range 3 {
		if err := alone.reserveBlockUpdates(MaxBlockUpdates + 1); err != nil {
			t.Errorf("alone: %v", err)
		}
	}
	for range 2 {
		resp := Apply(tx, m.index+1, remove("bkt", "k"))
		if resp.GetError().GetCode() != string(ozerr.Unavailable) {
			t.Errorf("behind it: %v", resp)
		}
	}
	if resp := Apply(tx, m.index+2, remove("bkt", "k")); resp.Error != nil {
		t.Errorf("in the next entry: %v", resp)
	}
}

// TestEventsInOneEntryAreBounded: every deletion can cause an event for every target.
func TestEventsInOneEntryAreBounded(t *testing.T) {
	testenv.Medium(t)
	for _, versioning := range []string{"", enabled, suspended} {
		m := testMachine(t)
		if versioning != "" {
			m.must(setVersions("bkt", versioning))
		}
		var rules []*notification.Rule
		for i := range maxNotifications {
			rules = append(rules, everything(fmt.Sprintf("target%d", i)))
		}
		var keys []string
		for i := range 250 {
			keys = append(keys, fmt.Sprintf("key%03d", i))
			m.must(commit("bkt", keys[i], nil))
		}
		m.must(notify(t, "bkt", rules...))
		most := MaxBlockUpdates / eventCost / maxNotifications
		if n := len(keys) - refused(t, m.must(remove("bkt", keys...))); n < most || n > most+1 {
			t.Errorf("versioning %q: %v keys were deleted in one entry, want %v or %v", versioning, n, most, most+1)
		}
	}
}

// TestNotificationsFitTheirEvents: if the events of a document were too large for a row, the next
// change of the bucket would stop every om.
func TestNotificationsFitTheirEvents(t *testing.T) {
	long := strings.Repeat("n", 70_000)
	id, arn := everything("q"), everything(long)
	id.Id = strings.Repeat("i", 900<<10)
	nowhere := everything("q")
	nowhere.Arn = "q"
	many := everything("q")
	for range 1000 {
		many.Events = append(many.Events, "s3:ObjectCreated:Put")
	}
	for name, rule := range map[string]*notification.Rule{"id": id, "target": arn, "no target": nowhere, "events": many} {
		m := testMachine(t)
		content, err := notification.Encode(&notification.Config{Targets: []*notification.Rule{rule}})
		if err != nil {
			t.Fatal(err)
		}
		create := createBucket("vol", "new", "", false)
		create.GetCreateBucket().Documents = []*ompb.BucketDocument{{Kind: "notification", Content: content}}
		if code := m.do(create).GetError().GetCode(); code != string(ozerr.InvalidArgument) {
			t.Errorf("%s: CreateBucket says %q", name, code)
		}
		if code := m.do(notify(t, "bkt", rule)).GetError().GetCode(); code != string(ozerr.InvalidArgument) {
			t.Errorf("%s: SetBucket says %q", name, code)
		}
		m.must(commit("bkt", strings.Repeat("k", maxKey), nil))
	}
}

// A request that does not fit into its entry must say so: a purge that seemed complete would leave data behind.
func TestFullEntryPostponesEveryChangeOfReferences(t *testing.T) {
	t.Parallel()
	m := undoMachine(t)
	m.put("bkt", "deleted", 1)
	m.must(remove("bkt", "deleted"))
	step := &ompb.KeyToRestore{Key: "deleted", RemovedIndex: m.index}
	id := m.must(createUpload("bkt", "k")).GetUpload().UploadId
	m.must(part("bkt", "k", id, 1, md5Hex("1"), block(2, 1)))
	for _, req := range []*ompb.Request{
		part("bkt", "k", id, 1, md5Hex("1"), block(3, 1)),
		abort("bkt", "k", id),
		ompb.New(&ompb.ReleaseBlocks{Blocks: []*commonpb.Block{block(3, 1)}}),
		ompb.New(&ompb.RestoreKeys{Ref: ref("bkt"), Keys: []*ompb.KeyToRestore{step}}),
		purge("bkt", "", false),
		expireHistory(1, present),
		ompb.New(&ompb.ExpireHistory{BucketId: 1, ToIndex: present, WrittenFrom: 1}),
	} {
		req.ClientId = "client"
		m.stamp(req)
		tx := m.db.Update()
		tx.Charge(m.index+1, MaxBlockUpdates)
		resp := Apply(tx, m.index+1, req)
		isRefused := resp.GetError().GetCode() == string(ozerr.Unavailable)
		if !isRefused && resp.GetDropped().GetNext() == nil {
			t.Errorf("%v: got %v, want it postponed", req, resp)
		}
		if isRefused {
			if retry := Apply(tx, m.index+2, req); retry.Error != nil {
				t.Errorf("%v in the next entry: got %v, want no error", req, retry.Error)
			}
		}
		tx.Discard()
	}
}

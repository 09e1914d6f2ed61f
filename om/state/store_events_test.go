package state

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func setDocument(t testing.TB, bucket, kind string, content []byte) *ompb.Request {
	t.Helper()
	return setBucket(bucket, &ompb.SetBucket{Change: &ompb.SetBucket_Document{Document: &ompb.BucketDocument{Kind: kind, Content: content}}})
}

// notify returns a request that sets the notification rules of a bucket.
func notify(t testing.TB, bucket string, rules ...*notification.Rule) *ompb.Request {
	t.Helper()
	content, err := notification.Encode(&notification.Config{Targets: rules})
	if err != nil {
		t.Fatal(err)
	}
	return setDocument(t, bucket, "notification", content)
}

// everything returns a rule for all events.
func everything(target string) *notification.Rule {
	return &notification.Rule{Id: "rule-" + target, Kind: notification.Queue, Arn: "arn:ozone:s3:::" + target, Events: []string{
		"s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:LifecycleExpiration:*", "s3:ObjectTagging:*", "s3:ObjectAcl:Put"}}
}

func (m *machine) events(target string) (out []*ompb.EventInfo) {
	tx := m.db.View()
	defer tx.Discard()
	for _, e := range Events(tx, target, 0, 0) {
		out = append(out, e)
	}
	if err := tx.Err(); err != nil {
		m.t.Fatalf("events: %v", err)
	}
	return out
}

func names(events []*ompb.EventInfo) (out []string) {
	for _, e := range events {
		out = append(out, e.Event+" "+e.Key)
	}
	return out
}

func TestEvents(t *testing.T) {
	m := testMachine(t)
	m.must(commit("bkt", "before", nil)) // no rules yet
	m.must(notify(t, "bkt", everything("q")))

	post := commit("bkt", "form", nil)
	post.GetCommitKey().Post = true
	byRule := remove("bkt", "form")
	byRule.GetDeleteKeys().Lifecycle = true
	tags := func(tags map[string]string) *ompb.Request {
		return &ompb.Request{Op: &ompb.Request_SetKeyTags{SetKeyTags: &ompb.SetKeyTags{Ref: ref("bkt"), Key: "a", Tags: tags}}}
	}
	m.must(commit("bkt", "a", nil))
	m.must(post)
	m.must(copyOf("bkt", "a", "bkt", "b"))
	m.must(rename("bkt", "b", "c"))
	m.must(tags(map[string]string{"k": "v"}))
	m.must(tags(nil))
	m.must(&ompb.Request{Op: &ompb.Request_SetKeyAcl{SetKeyAcl: &ompb.SetKeyACL{Ref: ref("bkt"), Key: "a", Acl: &ompb.ACL{}}}})
	m.must(remove("bkt", "c", "nothing"))
	m.must(byRule)
	id := m.must(createUpload("bkt", "up")).GetUpload().UploadId
	m.must(part("bkt", "up", id, 1, md5Hex("p")))
	m.must(complete("bkt", "up", id, &ompb.Part{Number: 1, Etag: md5Hex("p")}))
	m.wants(commit("bkt", "a", &ompb.Condition{IfNoneMatch: []string{"*"}}), ozerr.PreconditionFailed)

	m.must(setVersions("bkt", enabled))
	version := m.must(commit("bkt", "v", nil)).GetKey().Key.VersionId
	marker := m.removed(remove("bkt", "v"))
	m.removed(removeVersion("bkt", "v", version))
	byRule = remove("bkt", "a")
	byRule.GetDeleteKeys().Lifecycle = true
	m.must(byRule)
	m.must(notify(t, "bkt")) // removes the rules
	m.must(commit("bkt", "after", nil))

	events := m.events("q")
	want := []string{
		"ObjectCreated:Put a", "ObjectCreated:Post form", "ObjectCreated:Copy b", "ObjectCreated:Copy c", "ObjectRemoved:Delete b",
		"ObjectTagging:Put a", "ObjectTagging:Delete a", "ObjectAcl:Put a", "ObjectRemoved:Delete c", "LifecycleExpiration:Delete form",
		"ObjectCreated:CompleteMultipartUpload up",
		"ObjectCreated:Put v", "ObjectRemoved:DeleteMarkerCreated v", "ObjectRemoved:Delete v", "LifecycleExpiration:DeleteMarkerCreated a",
	}
	if got := names(events); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	for i, id := range map[int]string{0: "", 11: version, 12: marker.VersionId, 13: version} {
		if events[i].VersionId != id {
			t.Errorf("event %d is of version %q, want %q", i, events[i].VersionId, id)
		}
	}
	wantEqual(t, "bucket", events[0].Bucket, "bkt")
	wantEqual(t, "volume", events[0].Volume, "vol")
	wantEqual(t, "owner of the bucket", events[0].BucketOwner, "alice")
	wantEqual(t, "rule", events[0].ConfigId, "rule-q")
	wantEqual(t, "target", events[0].Target, "q")
	if events[0].TimeNs == 0 {
		t.Errorf("the event has no time: %v", events[0])
	}
	for i, e := range events[1:] {
		before := events[i]
		if e.Index < before.Index {
			t.Errorf("event %v is out of order: index: got %v, want at least %v", i+1, e.Index, before.Index)
		}
		if e.Index == before.Index && e.Ordinal < before.Ordinal {
			t.Errorf("event %v is out of order: ordinal: got %v, want at least %v", i+1, e.Ordinal, before.Ordinal)
		}
	}
}

// Every target has its own events. Forgetting them does not affect other targets.
func TestEventTargets(t *testing.T) {
	m := testMachine(t)
	only := &notification.Rule{Id: "1", Arn: "arn:aws:sqs:::jpg", Events: []string{"s3:ObjectCreated:*"}, Suffix: ".jpg"}
	all := &notification.Rule{Id: "2", Arn: "arn:aws:sns:::all", Events: []string{"s3:ObjectRemoved:*", "s3:ObjectCreated:*"}}
	m.must(notify(t, "bkt", only, all))
	for i := range 5 {
		m.must(commit("bkt", fmt.Sprintf("%d.png", i), nil))
		m.must(commit("bkt", fmt.Sprintf("%d.jpg", i), nil))
	}
	tx := m.db.View()
	if got := EventTargets(tx); !reflect.DeepEqual(got, []string{"all", "jpg"}) {
		t.Errorf("targets %q", got)
	}
	if got := CountEvents(tx, "all", 100); got != 10 {
		t.Errorf("%d events of all", got)
	}
	if got := CountEvents(tx, "all", 7); got != 7 {
		t.Errorf("%d events of all up to 7", got)
	}
	tx.Discard()

	forget := func(events []*ompb.EventInfo) *ompb.Request {
		return &ompb.Request{Op: &ompb.Request_ForgetEvents{ForgetEvents: &ompb.ForgetEvents{Events: events}}}
	}
	events := m.events("all")
	m.must(forget(events[:3]))
	m.must(forget(events[:3])) // twice is once
	if got := names(m.events("all")); len(got) != 7 {
		t.Errorf("left for all: got the events %q, want 7", got)
	} else if got[0] != "ObjectCreated:Put 1.jpg" {
		t.Errorf("left for all: first event: got %q, want %q", got[0], "ObjectCreated:Put 1.jpg")
	}
	if got := names(m.events("jpg")); len(got) != 5 {
		t.Errorf("left for jpg: %q", got)
	}
	m.wants(forget(make([]*ompb.EventInfo, MaxForget+1)), ozerr.InvalidArgument)
}

// om refuses documents that it cannot parse.
func TestBrokenDocuments(t *testing.T) {
	m := testMachine(t)
	for _, kind := range []string{"notification", "lifecycle"} {
		m.wants(setDocument(t, "bkt", kind, []byte{0xFF}), ozerr.InvalidArgument)
	}
	m.wants(notify(t, "bkt", make([]*notification.Rule, maxNotifications+1)...), ozerr.InvalidArgument)
}

// Events have the metadata of the object.
func TestEventMetadata(t *testing.T) {
	m := testMachine(t)
	m.must(notify(t, "bkt", everything("q")))
	put := commit("bkt", "a", nil)
	put.GetCommitKey().Meta = &ompb.KeyMeta{Headers: map[string]string{"Content-Type": "text/x"}}
	m.must(put)
	m.must(remove("bkt", "a"))
	var got []string
	for _, e := range m.events("q") {
		got = append(got, e.GetMeta().GetHeaders()["Content-Type"])
	}
	if want := []string{"text/x", ""}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

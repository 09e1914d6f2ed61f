package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// The first page of the volume ends with a bucket whose name in S3 sorts after the bucket with the snapshot.
func TestVolumeDeletionFindsSnapshotsAfterALink(t *testing.T) {
	c, om := connect(t, ozonetest.Start(t))
	om.edit = func(r *ompb.Response) {
		if page := r.GetBuckets(); len(page.GetBuckets()) > 1 {
			page.Buckets = page.Buckets[:1]
			page.Truncated = true
		}
	}
	w := &compromise{T: t, c: c}
	w.ozone("fs -mkdir -p /prod/first /prod/second", "", 0)
	w.ozone("sh bucket link prod/first s3v/third", "", 0)
	w.ozone("sh snapshot create prod/second kept", "", 0)
	w.ozone("sh volume delete -r -y prod", "", 255, "has 1 snapshot")
	w.ozone("sh bucket info prod/first", "", 0)
}

// The bucket gets a name in S3 that another bucket has in the same volume, so mixing up the names reaches wrong data.
func TestLinkKeepsTheTwoNamesApart(t *testing.T) {
	c := standalone.ClientOf(ozonetest.Start(t))
	says := func(command string, code int, want string) {
		t.Helper()
		r := runWith(c, "hello", strings.Fields(command)...)
		if r.code != code {
			t.Fatalf("%v: exit code: got %v, want %v\n%v", command, r.code, code, r)
		}
		if !strings.Contains(r.String(), want) {
			t.Fatalf("%v: output: got %q, want it to contain %q", command, r.String(), want)
		}
	}
	says("fs -mkdir -p /prod/one /prod/two", 0, "")
	says("sh bucket link prod/two s3v/three", 0, "three instead of two")
	says("sh bucket link prod/one s3v/two", 0, "two instead of one")
	says("sh key put s3v/two/key -", 0, "")
	says("sh snapshot create prod/one full", 0, "")
	says("sh key delete prod/one/key", 0, "")
	says("undo two --at full --yes", 0, "")
	says("sh snapshot delete s3v/two full", 0, "")
	says("sh key cat prod/one/key", 0, "hello")
	says("sh bucket delete -r -y s3v/two", 255, "two is a link")
	says("sh key list prod/two", 0, "[]")
	says("fs -ls /prod", 0, "/prod/one")
	says("fs -ls /s3v", 0, "/s3v/three")
	says("sh bucket info prod/one", 0, `"s3Name" : "two"`)
	says("sh bucket list s3v", 0, `"name" : "three"`)
	says("sh bucket delete -r -y prod/one", 0, "")
	says("sh bucket link prod/two s3v/two", 0, "")
	says("sh bucket undelete prod/one", 255, "the name two is taken")
	says("sh bucket link prod/two s3v/one", 0, "")
	says("sh bucket undelete s3v/two", 0, "/prod/one is back")
	says("sh key cat s3v/two/key", 0, "hello")
	says("fs -mkdir -p /dev/two/folder", 0, "S3 clients cannot use /dev/two")
	says("sh bucket delete -r -y dev/two", 0, "")
	says("sh bucket undelete dev/two", 0, "S3 clients cannot use /dev/two")
	says("sh bucket delete -r -y dev/two", 0, "")
	says("sh bucket undelete dev/two --as free", 0, "")
	says("sh bucket link dev/free s3v/free", 0, "")
	says("sh bucket delete -r -y s3v/free", 255, "free is a link")
	says("sh bucket delete -r -y dev/free", 0, "")
	says("fs -mkdir -p /s3data/logs", 0, "")
	says("sh bucket delete -r -y s3v/logs", 255, "logs is a link")
	says("sh bucket delete -r -y s3data/logs", 0, "")
	says("admin check", 0, "")

	policy := client.BucketChange{Document: &client.Document{Kind: client.DocumentPolicy, Content: []byte("{}")}}
	b, err := c.SetBucket(t.Context(), client.S3Bucket("two"), policy, "")
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "the name by which gateways authorize", b.Name, "two")
	wantEqual(t, "the name by which gateways read the policy", b.Ref().Bucket, "one")
	says("sh bucket link prod/one s3v/four", 255, "delete the policy first")
	says("sh volume delete -r -y prod", 0, "")
	says("sh bucket list s3v", 0, "[]")
}

package om

import (
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// right has the operations that give a right, and that take it away.
type right struct{ give, take proto.Message }

func allRights(ref *ompb.BucketRef) map[string]right {
	user := func(content string, keys ...*ompb.AccessKey) proto.Message {
		return &ompb.ChangeIAM{Documents: []*ompb.IAMDocument{{Name: "user/app", Content: []byte(content), Keys: keys}}}
	}
	document := func(kind, content string) proto.Message {
		d := &ompb.BucketDocument{Kind: kind, Content: []byte(content)}
		return &ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_Document{Document: d}}
	}
	acl := func(acl *ompb.ACL) proto.Message {
		return &ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_Acl{Acl: acl}}
	}
	block := func(on bool) proto.Message {
		b := &ompb.PublicAccessBlock{IgnorePublicAcls: on}
		return &ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_PublicAccessBlock{PublicAccessBlock: b}}
	}
	ownership := func(to string) proto.Message {
		return &ompb.SetBucket{Ref: ref, Change: &ompb.SetBucket_ObjectOwnership{ObjectOwnership: to}}
	}
	public := &ompb.ACL{Grants: []*ompb.Grant{{Uri: identity.AllUsers, Permission: "READ"}}}
	withKey := user("{}", &ompb.AccessKey{Id: "key"})
	return map[string]right{
		"disable a user":                   {user("{}"), user(`{"Disabled":true}`)},
		"delete a user":                    {user("{}"), user("")},
		"delete a user with the admin key": {user("{}"), &ompb.DeleteUser{Name: "app"}},
		"detach a policy":                  {user(`{"Attached":["a","b"]}`), user(`{"Attached":["a"]}`)},
		"disable a key":                    {withKey, user("{}", &ompb.AccessKey{Id: "key", Inactive: true})},
		"delete a key":                     {withKey, user("{}")},
		"close a folder":                   {document("policy", `["a","b"]`), document("policy", `[ "a"      ]`)},
		"delete a policy":                  {document("policy", "{}"), document("policy", "")},
		"delete a website":                 {document("website", "<a/>"), document("website", "")},
		"close a bucket":                   {acl(public), acl(&ompb.ACL{})},
		"block public access":              {block(false), block(true)},
		"turn off ACLs":                    {ownership("ObjectWriter"), ownership("BucketOwnerEnforced")},
		"close an object":                  {&ompb.SetKeyACL{Ref: ref, Key: "a", Acl: public}, &ompb.SetKeyACL{Ref: ref, Key: "a"}},
		"delete tags": {
			&ompb.SetKeyTags{Ref: ref, Key: "a", Tags: map[string]string{"a": "b"}}, &ompb.SetKeyTags{Ref: ref, Key: "a"},
		},
	}
}

// All limits are reached at once: the quota of the bucket, the user's budget for settings, and the disk.
func TestTakingRightsAwayNeverFails(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	var disk aDisk
	disk.free.Store(50 << 30)
	cfg.DiskSpace = disk.space
	cfg.MinDisk = 1 << 30
	s := openServer(t, cfg)
	defer closeServer(t, s)
	for _, id := range []string{"dn1", "dn2", "dn3"} {
		newNode(t, s, id).heartbeat()
	}
	ref := makeBucket(t, s)
	commit(t, s, ref, "a", leaseBlocks(t, s, 1, "THREE")[0], 10)
	submit(t, s, ompb.New(&ompb.SetQuota{
		Of: &ompb.UsageScope{Scope: &ompb.UsageScope_Bucket{Bucket: ref}}, Bytes: proto.Uint64(1), Objects: proto.Uint64(1),
	}))
	for s.settings.Charge(&ompb.Request{Actor: "exhausted"}, time.Now(), true) == nil {
	}
	send := func(actor string, free uint64, op proto.Message) error {
		disk.free.Store(free)
		s.handOverIfDiskFull()
		req := ompb.New(proto.Clone(op))
		req.Actor = actor
		if change := req.GetChangeIam(); change != nil {
			change.IfVersion = submit(t, s, ompb.New(&ompb.GetIAM{})).GetIam().GetVersion()
		}
		_, err := s.Submit(testContext(t), req)
		return err
	}
	for name, r := range allRights(ref) {
		if err := errors.Join(send("owner", 50<<30, r.give), send("exhausted", 0, r.take)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, flood := range []proto.Message{r.take, r.give} {
			if err := send("exhausted", 0, flood); !errors.Is(err, ozerr.DiskFull) {
				t.Errorf("%s: %v takes nothing away, and gets %v", name, flood, err)
			}
		}
	}
}

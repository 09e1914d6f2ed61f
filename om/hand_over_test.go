package om

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A group answers as soon as it has a leader, which may be before a heartbeat or a task has prepared that leader.
func TestFirstAnswerOfASecuredGroupHasTheNewOwner(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.withoutDatanode()
		g.form()
		must := func(user string, req *ompb.Request) *ompb.Response {
			req.User = user
			resp, err := g.ask(req)
			if err != nil {
				t.Fatalf("%T: %v", req.Op, err)
			}
			return resp
		}
		ref := &ompb.BucketRef{Volume: "early", Bucket: "bucket"}
		must("owner", ompb.New(&ompb.CreateBucket{Volume: ref.Volume, Bucket: ref.Bucket}))
		must("writer", ompb.New(&ompb.CommitKey{Ref: ref, Key: "key"}))

		g.stop("om1", "om2", "om3")
		keys := t.TempDir()
		for id := range g.configs {
			g.configure(id, func(c *Config) {
				c.Secure = true
				c.AdminKeyFile = filepath.Join(keys, "admin.key")
				c.SecretKeyFile = filepath.Join(keys, "secret.key")
				c.TaskInterval = time.Hour
			})
		}
		g.start("om1", "om2", "om3")
		version := must("owner", ompb.New(&ompb.GetKey{Ref: ref, Key: "key"})).GetKey().GetKey()
		if !version.FollowsBucket() {
			t.Errorf("owner: got %q, want that of the bucket", version.GetOwner())
		}
	})
}

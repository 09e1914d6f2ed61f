package s3g_test

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func TestNewBucketsIgnorePublicACLs(t *testing.T) {
	t.Parallel()
	w := newTownWith(t)
	store := standalone.ClientOf(w.cluster)
	w.ok("alice", "PUT /bucket", "", "x-amz-acl", "public-read")
	_, errOfCommand := store.CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3alice", Bucket: "by-command", Owner: "alice"})
	_, errOfFork := store.ForkBucket(t.Context(), client.S3Bucket("bucket"),
		client.ForkOptions{CreateBucketOptions: client.CreateBucketOptions{Volume: "s3alice", Bucket: "fork", Owner: "alice"}})
	if errOfCommand != nil || errOfFork != nil {
		t.Fatal(errOfCommand, errOfFork)
	}

	w.denied("", "GET /bucket", "")
	for _, bucket := range []string{"/bucket", "/by-command", "/fork"} {
		w.ok("alice", "PUT "+bucket+"/passport", "text", "x-amz-acl", "public-read")
		w.denied("", "GET "+bucket+"/passport", "")
		w.ok("alice", "DELETE "+bucket+"?publicAccessBlock", "")
		w.ok("", "GET "+bucket+"/passport", "")
	}

	// At the level of "ozone server", the log has the ignored ACL, but no other denial of a stranger.
	cfg, log := s3g.DefaultConfig(), new(syncBuffer)
	cfg.Secure = true
	url := serveStore(t, cfg, store, zerolog.New(log).Level(zerolog.WarnLevel))
	w.ok("alice", "PUT /quiet", "")
	w.ok("alice", "PUT /quiet/private", "text")
	w.ok("alice", "PUT /quiet/logo", "text", "x-amz-acl", "public-read")
	expect(t, "GET", url+"/quiet/private", "", 403, "AccessDenied")
	expect(t, "GET", url+"/quiet/logo", "", 403, "AccessDenied")
	testenv.Eventually(t, "the reason is logged", func() bool {
		return strings.Contains(log.String(), "the bucket ignores public ACLs (IgnorePublicAcls)")
	})
	if strings.Contains(log.String(), "quiet/private") {
		t.Errorf("the log has an ordinary denial:\n%s", log)
	}
}

func TestNewBucketsHaveNoBlockInOpenMode(t *testing.T) {
	t.Parallel()
	url := ozonetest.Start(t).Endpoint() + "/bucket"
	expect(t, "PUT", url, "", 200, "")
	expect(t, "GET", url+"?publicAccessBlock", "", 404, "NoSuchPublicAccessBlockConfiguration")
}

func TestDenySurvivesAnUndeleteUnderAnotherName(t *testing.T) {
	t.Parallel()
	w := newTownWith(t)
	store := standalone.ClientOf(w.cluster)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?policy", `{"Statement":[
		{"Effect":"Allow","Principal":{"AWS":"bob"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::*"},
		{"Effect":"Deny","Principal":{"AWS":"bob"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/pay/*"}]}`)
	w.ok("alice", "PUT /bucket/k", "text")
	w.ok("alice", "DELETE /bucket/k", "")
	w.ok("alice", "DELETE /bucket", "")
	deleted, err := store.ListDeletedBuckets(t.Context(), client.S3Bucket("bucket"), "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.UndeleteBucket(t.Context(), deleted[0].ID, "renamed"); err != nil {
		t.Fatal(err)
	}

	w.ok("alice", "PUT /renamed/pay/list", "text")
	w.ok("alice", "PUT /renamed/menu", "text")
	w.denied("bob", "GET /renamed/pay/list", "")
	w.ok("bob", "GET /renamed/menu", "")
}

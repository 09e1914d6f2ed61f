package console

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// consoleReplication adds a target in the settings of a bucket, finds it in the overview, and removes it.
func consoleReplication(t *testing.T, ctx context.Context) {
	from, to := ozonetest.Start(t), ozonetest.Start(t)
	for _, c := range []*ozonetest.Cluster{from, to} {
		_, err := standalone.ClientOf(c).CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3v", Bucket: "photos", S3: true})
		check(t, err)
	}
	_, err := standalone.ClientOf(from).PutObject(t.Context(), client.KeyRef{BucketRef: client.S3Bucket("photos"), Key: "cat"},
		strings.NewReader("meow"), client.PutOptions{})
	check(t, err)
	b := newTab(t, ctx)
	settings := func() {
		b.open(from.Endpoint() + "/photos?browser=true")
		b.click("Settings")
	}
	settings()
	b.click("Add a target…")
	b.fill("Address of the other store", to.Endpoint())
	b.fill("Access key", "any")
	b.fill("Secret key", "any")
	b.shot("replication")
	b.click("Replicate")
	b.sees("gets the current objects")
	other := s3raw.New(to.Endpoint())
	testenv.Eventually(t, "the copy", func() bool {
		status, _, _ := other.Get("/photos/cat")
		return status == http.StatusOK
	})
	b.click("Overview")
	b.sees("photos to " + to.Endpoint())
	b.shot("replication-overview")
	settings()
	b.click("Stop replicating to " + to.Endpoint() + "/photos")
	b.click("Stop")
	b.misses("gets the current objects")
}

// Package ozonetest runs an S3 object store inside a test, like httptest an HTTP server:
//
//	func TestUpload(t *testing.T) {
//		store := ozonetest.Start(t)
//		client := s3.New(s3.Options{
//			BaseEndpoint: aws.String(store.Endpoint()), UsePathStyle: true, Region: "us-east-1",
//			Credentials: credentials.NewStaticCredentialsProvider("any", "any", ""),
//		})
//		…
//	}
//
// It is a real cluster with om, datanodes and gateway in this process. It uses free ports and a
// temporary directory, and is removed at the end of the test. It accepts every access key,
// unless it is Secure or a Fixture. The folder testdata/example has a complete example.
//
// This package is the only public API of the module. Other modules compile it without our patch of badger, so the
// status of the store has a warning, which does not matter for tests.
package ozonetest

import (
	"crypto/rand"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Cluster is a running store.
type Cluster struct {
	handle
	cluster *standalone.Cluster
}

type handle = standalone.Handle

// Option changes the cluster that Start starts.
type Option struct {
	apply func(testing.TB, *standalone.Options)
}

// Datanodes sets the number of datanodes. The default is one. With three or more, objects have
// three replicas unless Replication says otherwise.
func Datanodes(n int) Option {
	return Option{func(_ testing.TB, o *standalone.Options) { o.Datanodes = n }}
}

// Replication sets the number of replicas of each object: 1 or 3.
func Replication(n int) Option { return Set("ozone.server.default.replication", strconv.Itoa(n)) }

// Set sets a configuration key, such as "ozone.scm.block.size" to "1MB". The test fails if the key is unknown or the
// value is invalid. A setting without effect is reported in the log of the test.
func Set(key, value string) Option {
	return Option{func(t testing.TB, o *standalone.Options) {
		if err := o.Conf.Set(key, value, "ozonetest"); err != nil {
			t.Fatal(err)
		}
	}}
}

// Secure starts the store in secure mode: requests must be signed by a user. Secret creates users.
func Secure() Option { return Set("ozone.security.enabled", "true") }

// The keys of the administrator of a Fixture: "test" and "test-secret".
const (
	AccessKey = standalone.FixtureAccessKey
	SecretKey = standalone.FixtureSecretKey
)

// Fixture stands for the settings of "ozone local run --fixture", with which common mistakes fail as they do on AWS.
// Requests must be signed with AccessKey and SecretKey, new buckets refuse ACLs, pages need a CORS rule, and aws:kms
// is accepted without a key id. Set overrides each setting. With Log, the test's log says why a request was denied.
func Fixture() Option {
	return Option{func(t testing.TB, o *standalone.Options) {
		if err := o.Conf.SetDefaults(standalone.FixtureSettings()); err != nil {
			t.Fatal(err)
		}
	}}
}

// Seed turns each file dir/BUCKET/KEY into an object, and each empty folder dir/BUCKET into a bucket, before Start
// returns. In secure mode, they belong to the administrator. With DataDir, a file is seeded only once.
func Seed(dir string) Option { return Set("mini.s3g.seed.dir", dir) }

// Log writes the logs of the servers to the log of the test.
func Log() Option {
	return Option{func(t testing.TB, o *standalone.Options) { o.Log = zerolog.New(zerolog.NewTestWriter(t)) }}
}

// DataDir stores the data in dir, so that another Start can use it after Close. The default is a
// temporary directory.
func DataDir(dir string) Option {
	return Option{func(_ testing.TB, o *standalone.Options) { o.DataDir = dir }}
}

// Clock replaces time.Now as the source of the dates of objects. The function is called concurrently.
func Clock(now func() time.Time) Option {
	return Option{func(_ testing.TB, o *standalone.Options) { o.WallClock = now }}
}

// Start starts a store, and closes it at the end of the test. If this fails, the test fails.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	o := standalone.Options{DataDir: t.TempDir(), Conf: conf.Default(), Log: zerolog.Nop()}
	Set("mini.om.table.memtable.size", "4MB").apply(t, &o) // clearing the default 32 MB is half the work of a start
	for _, option := range options {
		option.apply(t, &o)
	}
	for _, warning := range o.Conf.WithoutEffect(standalone.WhyUnused) {
		t.Log(warning)
	}
	if o.Conf.IsSet("mini.log.level") {
		// The level matters only if the option Log has replaced the silent default logger.
		o.Log = o.Log.Level(daemon.LogLevel(o.Conf))
	}
	c, err := standalone.Start(t.Context(), o)
	if err != nil {
		t.Fatalf("ozonetest: %v", err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Errorf("ozonetest: close: %v", err)
		}
	})
	return &Cluster{handle: c.Handle(), cluster: c}
}

// Endpoint returns the URL for S3 clients, such as http://127.0.0.1:41234. They must use
// path-style requests.
func (c *Cluster) Endpoint() string { return c.cluster.Endpoint() }

// OMAddress returns the address of om for `ozone --om`: host:port.
func (c *Cluster) OMAddress() string { return c.cluster.OMAddress() }

// Secret creates a secret, and the user if necessary. The access key is the user's name. Call it
// only once for each user, and only in secure mode.
func (c *Cluster) Secret(t testing.TB, user string) string {
	t.Helper()
	secret, err := c.cluster.Client().NewSecret(t.Context(), user)
	if err != nil {
		t.Fatalf("ozonetest: %v", err)
	}
	return secret
}

// Close closes the store before the end of the test.
func (c *Cluster) Close() error { return c.cluster.Close() }

// Fork creates a copy of an S3 bucket, and returns its name. The copy shares the stored bytes, so this takes
// milliseconds at any size. Tests that share a store can fill one bucket, and each change a fork of it.
func (c *Cluster) Fork(t testing.TB, bucket string) string {
	t.Helper()
	name := "fork-" + strings.ToLower(rand.Text())
	source, err := c.cluster.Client().GetBucket(t.Context(), client.S3Bucket(bucket), "")
	if err != nil {
		t.Fatalf("ozonetest: %v", err)
	}
	o := client.CreateBucketOptions{Volume: source.Volume, Bucket: name, Owner: source.Owner, S3: true}
	o.Ownership = source.ObjectOwnership
	_, err = c.cluster.Client().ForkBucket(t.Context(), client.S3Bucket(bucket),
		client.ForkOptions{CreateBucketOptions: o})
	if err != nil {
		t.Fatalf("ozonetest: %v", err)
	}
	return name
}

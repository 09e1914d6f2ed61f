package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// sdkBucket accesses a bucket through AWS's SDK, with its default retries.
type sdkBucket struct {
	client *s3.Client
	name   string
}

func newSDKBucket(endpoint, name string) sdkBucket {
	options := s3.Options{BaseEndpoint: &endpoint, Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("any", "any", "")}
	return sdkBucket{client: s3.New(options), name: name}
}

func (b sdkBucket) put(ctx context.Context, key string, content []byte) error {
	ctx, cancel := context.WithTimeout(ctx, s3raw.Timeout)
	defer cancel()
	_, err := b.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &b.name, Key: &key, Body: bytes.NewReader(content)})
	return err
}

// verify returns an error unless the object can be read, and has the wanted content.
func (b sdkBucket) verify(ctx context.Context, key string, want []byte) error {
	ctx, cancel := context.WithTimeout(ctx, s3raw.Timeout)
	defer cancel()
	object, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.name, Key: &key})
	if err != nil {
		return err
	}
	defer object.Body.Close()
	got, err := io.ReadAll(object.Body)
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("the %d bytes of %s differ from the %d that were written", len(got), key, len(want))
	}
	return err
}

// Without x-amz-retry-after, the SDK uses up its attempts at a read before the datanode is back.
func TestSDKOutlastsARestartOfTheOnlyDatanode(t *testing.T) {
	testenv.Long(t)
	// Not parallel: the datanode has only three seconds to start.
	const outage = 1200 * time.Millisecond
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: 1})
	raw := s3raw.New(c.Endpoint)
	content := bytes.Repeat([]byte("too large to be stored with the metadata"), 30_000)
	raw.MustPut(t, "/restart", nil)
	raw.MustPut(t, "/restart/old", content)
	sdk := newSDKBucket(c.Endpoint, "restart")

	check(t, c.Datanodes[0].Stop())
	var requests sync.WaitGroup
	var readErr, writeErr error
	requests.Go(func() { readErr = sdk.verify(t.Context(), "old", content) })
	requests.Go(func() { writeErr = sdk.put(t.Context(), "new", content) })
	<-time.After(outage) // the length of the fault
	startErr := c.Datanodes[0].Start()
	requests.Wait()

	check(t, startErr)
	check(t, readErr)
	check(t, writeErr)
	raw.MustGet(t, "/restart/new", content)
}

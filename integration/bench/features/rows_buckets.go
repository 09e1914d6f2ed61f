package features

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// shortDay is the length of a day in lifecycle rules, with shortDays.
const shortDay = 400 * time.Millisecond

// bucketRows send requests that concern many objects, the settings of a bucket, or many buckets.
func bucketRows() []row {
	const consolePage = 500 // buckets
	return []row{
		newRow("list-objects", linear(10_000, "objects"), minio, filled, repeated(isStored)),
		newRow("list-folders", linear(10_000, "objects"), minio, filled, repeated(func(t *trial) error {
			return t.expectInResponse(t.bucket+"?list-type=2&prefix=top/&delimiter=/", "<CommonPrefixes>",
				min((t.n+9)/10, 1000))
		})),
		newRow("list-over-markers", flat(5000, "markers"), minio, versioned, fill, deleteContent, repeated(isGone)),
		newRow("put-version", flat(1000, "versions"), minio, versioned, putsVersions),
		newRow("delete-objects", linear(1000, "objects"), minio, fill, timed(deleteContent), isGone),
		newRow("get-with-policy", flat(150, "statements").atMost(), minio, getsAsUser).with(users),
		newRow("notify-webhook", linear(3000, "uploads"), minio, notifies).with(events),
		newRow("lifecycle-expiry", linear(20_000, "objects"), "our DeleteObjects",
			fill, pause(2*shortDay), timed(bySide(expireContent, deleteContent)), isGone).with(shortDays),
		newRow("bucket-cycle", flat(2000, "buckets"), minio, manyBuckets, repeated(bucketCycle)).with(emptyStore),
		newRow("console-buckets", linear(consolePage, "buckets").atMost(), "our ListBuckets",
			manyBuckets, repeated(bySide(listBuckets("?ozone-buckets"), listBuckets("")))).with(emptyStore),
		newRow("console-zip", linear(1000, "objects"), "our GETs", filled, repeated(bySide(getZip, getEach))),
		newRow("console-zip-large", linear(400, mib), "our GET", filled, repeated(bySide(getZip, getEach))),
	}
}

func versioned(t *trial) error {
	return t.send(http.MethodPut, t.bucket+"?versioning",
		"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
}

func putsVersions(t *trial) error {
	body := noise(meter.Small, 0)
	put := func(int) error {
		r, err := t.do(http.MethodPut, t.path(0), body)
		return cmp.Or(err, expect("the object has a version", r.Header.Get("X-Amz-Version-Id") != "", true))
	}
	for i := range t.n {
		if err := put(i); err != nil {
			return err
		}
	}
	return t.repeat(put)
}

// getsAsUser reads with a policy of n statements, of which only the last one applies.
func getsAsUser(t *trial) error {
	const statement = `{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::%s/%s/*"]}`
	var statements []string
	for i := range t.n - 1 {
		statements = append(statements, fmt.Sprintf(statement, t.bucket, fmt.Sprint(i)))
	}
	statements = append(statements, fmt.Sprintf(statement, t.bucket, "top"))
	policy := `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + "]}"
	err := cmp.Or(t.put(t.path(0), noise(meter.Small, 0)), os.WriteFile(t.out(), []byte(policy), 0o600),
		t.run("ozone mc admin policy create s $bucket $out"),
		t.run("ozone mc admin user add s $bucket "+harness.RootPassword),
		t.run("ozone mc admin policy attach s $bucket --user $bucket"))
	if err != nil {
		return err
	}
	t.s3 = newClient(t.store.Endpoint)
	t.s3.Sign = s3raw.SignAs(t.bucket, harness.RootPassword)
	return t.repeat(func(int) error { return t.get(t.path(0), meter.Small) })
}

// notifies times uploads until the last event has arrived.
func notifies(t *trial) error {
	err := s3raw.Eventually(t.ctx, func() (int, error) { // MinIO may not have loaded its targets yet
		return http.StatusOK, t.send(http.MethodPut, t.bucket+"?notification",
			"<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::HOOK:webhook</Queue>"+
				"<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>")
	})
	if err != nil {
		return err
	}
	want := t.store.webhook.events.Load() + int64(t.n)
	return timed(inOrder(fill, func(t *trial) error {
		return until(t.ctx, func() (bool, error) { return t.store.webhook.events.Load() >= want, nil })
	}))(t)
}

func expireContent(t *trial) error {
	err := t.send(http.MethodPut, t.bucket+"?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status>"+
		"<Filter></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
	if err != nil {
		return err
	}
	return until(t.ctx, func() (bool, error) {
		r := t.s3.Do(t.ctx, http.MethodHead, t.path(t.n-1), nil)
		return r.Status == http.StatusNotFound, r.Err
	})
}

// bucketPrefix tells the buckets of manyBuckets from the others.
const bucketPrefix = "many-"

func manyBuckets(t *trial) error {
	return t.each(t.n, func(i int) error { return t.put(fmt.Sprint(bucketPrefix, i), nil) })
}

func listBuckets(query string) step {
	return func(t *trial) error {
		const otherBuckets = 2 // they can push as many off the page
		r, err := t.do(http.MethodGet, query, nil)
		isListed := bytes.Count(r.Body, []byte(bucketPrefix)) >= t.n-otherBuckets
		return cmp.Or(err, expect("the buckets are listed", isListed, true))
	}
}

func bucketCycle(t *trial) error {
	bucket := newName()
	return cmp.Or(t.put(bucket, nil), t.put(bucket+"/key", noise(meter.Small, 0)),
		t.call(http.MethodDelete, bucket+"/key"), t.call(http.MethodDelete, bucket))
}

// getZip downloads the bucket as the console does. The content does not compress.
func getZip(t *trial) error {
	return t.s3.Post(t.ctx, t.bucket+"?ozone-zip", []byte("name=a.zip"), int64(t.content().Bytes))
}

func getEach(t *trial) error {
	for i := range t.content().Count {
		if err := t.get(t.path(i), t.objectSize()); err != nil {
			return err
		}
	}
	return nil
}

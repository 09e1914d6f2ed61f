package s3g_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// loggingTo returns a configuration as Terraform sends it.
func loggingTo(bucket, format string) string {
	return `<BucketLoggingStatus xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><LoggingEnabled><TargetBucket>` + bucket +
		`</TargetBucket>` + format + `<TargetPrefix>log/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>`
}

const noLogging = `<BucketLoggingStatus xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></BucketLoggingStatus>`

// keys returns the keys of a bucket, in open mode.
func keys(t *testing.T, url string) []string {
	t.Helper()
	_, _, doc := ask(t, "GET", url, "")
	var keys []string
	for _, part := range strings.Split(doc, "<Key>")[1:] {
		key, _, _ := strings.Cut(part, "<")
		keys = append(keys, key)
	}
	return keys
}

// The requests to a bucket are in its target bucket after a while, or when the gateway stops.
func TestBucketLogging(t *testing.T) {
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Set("mini.s3g.bucket.logging.interval", "20ms"), ozonetest.DataDir(dir))
	url := store.Endpoint()
	must := func(method, path, body string, header ...string) string {
		t.Helper()
		status, _, got := ask(t, method, url+path, body, header...)
		if status >= 300 {
			t.Fatalf("%s %s: %d %s", method, path, status, got)
		}
		return got
	}
	must("PUT", "/source", "")
	must("PUT", "/logs", "")
	must("PUT", "/logs?encryption", `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`)
	must("PUT", "/source?logging", loggingTo("logs", ""))
	must("PUT", "/source/a%20b", "hello", "User-Agent", "test \"agent\"")
	must("GET", "/source/a%20b?X-Amz-Security-Token=secret", "")

	log := ""
	testenv.EventuallyWithin(t, time.Minute, "the log is complete", func() (any, bool) {
		log = ""
		for _, key := range keys(t, url+"/logs") {
			log += must("GET", "/logs/"+key, "")
		}
		return log, strings.Count(log, "\n") >= 3
	})
	line := regexp.MustCompile(`(?m)^` + identity.CanonicalID("anonymous") + ` source \[[^]]+ \+0000\] 127\.0\.0\.1 - [0-9A-F]{16} (REST\.(?:PUT|GET)\.OBJECT) a%20b ` +
		`"(?:PUT|GET) /source/a%20b(?:\?X-Amz-Security-Token=-)? HTTP/1\.1" 200 - (?:-|5) 5 .* "-" "[^"]*" - [0-9A-F]{16} - - - 127\.0\.0\.1:\d+ - - - -$`)
	found := line.FindAllStringSubmatch(log, -1)
	// As on AWS, the log objects of one second have random names, so the PUT and the GET come in any order.
	switch {
	case len(found) != 2:
		t.Errorf("got %d lines about the object, want 2:\n%s", len(found), log)
	case found[0][1] == found[1][1]:
		t.Errorf("got %s twice, want a PUT and a GET", found[0][1])
	case !strings.Contains(log, `"test %22agent%22"`):
		t.Errorf("the log lacks %q: %s", `"test %22agent%22"`, log)
	}

	// The last lines are stored at the end, and a log about its own bucket does not grow forever.
	must("PUT", "/logs?logging", loggingTo("logs", "<TargetObjectKeyFormat><PartitionedPrefix><PartitionDateSource>EventTime</PartitionDateSource></PartitionedPrefix></TargetObjectKeyFormat>"))
	doc := "<Delete><Object><Key>a b</Key></Object></Delete>"
	must("POST", "/logs?delete", doc, "Content-MD5", contentMD5(doc), "User-Agent", "once", "Referer", "http://h/p?X-Amz-Signature=secret")
	must("PUT", "/logs?website", "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument><ErrorDocument><Key>e</Key></ErrorDocument></WebsiteConfiguration>")
	ask(t, "GET", url+"/page", "", "Host", "logs.s3-website.localhost")
	if status, _, body := postForm(t, url+"/logs", "content", "key", "form"); status != 204 {
		t.Fatalf("form: %d %s", status, body)
	}
	must("GET", "/logs?location", "")
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	url = ozonetest.Start(t, ozonetest.DataDir(dir)).Endpoint()
	day := time.Now().UTC().Format("/2006/01/")
	last := keys(t, url+"/logs?prefix=log/"+identity.AccountID+"/us-east-1/logs"+day)
	log = ""
	for _, key := range last {
		log += must("GET", "/logs/"+key, "")
	}
	switch {
	case len(last) > 4:
		t.Errorf("got the log objects %q, want at most 4", last)
	case !strings.Contains(log, "REST.GET.LOCATION"):
		t.Errorf("the log lacks %q: %s", "REST.GET.LOCATION", log)
	case !strings.Contains(log, " BATCH.DELETE.OBJECT a%20b "):
		t.Errorf("the log lacks %q: %s", " BATCH.DELETE.OBJECT a%20b ", log)
	case strings.Count(log, `"http://h/p?%E2%80%A6" "once"`) != 1:
		t.Errorf("want exactly one line with the agent \"once\" and a redacted referer, got:\n%s", log)
	case !strings.Contains(log, ` WEBSITE.GET.OBJECT page "GET /page HTTP/1.1" 404 `):
		t.Errorf("the log lacks %q: %s", ` WEBSITE.GET.OBJECT page "GET /page HTTP/1.1" 404 `, log)
	case !strings.Contains(log, ` REST.POST.OBJECT form "POST /logs HTTP/1.1" 204 - - 7 `):
		t.Errorf("the log lacks %q: %s", ` REST.POST.OBJECT form "POST /logs HTTP/1.1" 204 - - 7 `, log)
	}
	if got := must("GET", "/logs?logging", ""); !strings.Contains(got, "<PartitionDateSource>EventTime</PartitionDateSource>") {
		t.Error(got)
	}
	must("PUT", "/logs?logging", noLogging)
	if got := must("GET", "/logs?logging", ""); strings.Contains(got, "LoggingEnabled") {
		t.Error(got)
	}
}

// Logs go only to buckets of the same owner that the caller or the logging service may write to.
func TestBucketLoggingTargets(t *testing.T) {
	w := newTown(t)
	for _, op := range []string{"PUT /bucket", "PUT /logs"} {
		w.ok("alice", op, "")
	}
	w.ok("bob", "PUT /bobs", "")
	w.ok("alice", "PUT /bucket?logging", loggingTo("logs", ""))
	refused := func(who, target string) {
		t.Helper()
		w.fails(who, "PUT /bucket?logging", loggingTo(target, ""), 400, "InvalidTargetBucketForLogging")
	}
	refused("alice", "missing")
	refused("alice", "bobs")
	w.denied("bob", "PUT /bucket?logging", loggingTo("bobs", ""))
	w.ok("alice", "PUT /bucket?policy", jsonPolicy("Allow", `{"AWS":"bob"}`, `"s3:PutBucketLogging"`, ""))
	refused("bob", "bobs")
	refused("bob", "logs")
	service := func(effect, source string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Principal":{"Service":"logging.s3.amazonaws.com"},"Action":"s3:PutObject",` +
			`"Resource":"arn:aws:s3:::logs/log/*","Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::` + source + `"},"StringEquals":{"aws:SourceAccount":"` + identity.AccountID + `"}}}]}`
	}
	w.ok("alice", "PUT /logs?policy", service("Allow", "another"))
	refused("bob", "logs")
	w.ok("alice", "PUT /logs?policy", service("Allow", "bucket"))
	w.ok("bob", "PUT /bucket?logging", loggingTo("logs", ""))
	w.ok("alice", "PUT /logs?policy", service("Deny", "bucket"))
	refused("alice", "logs")
	w.ok("alice", "DELETE /logs?policy", "")
	refused("bob", "logs")
	w.ok("alice", "PUT /logs?acl", "", "x-amz-acl", "log-delivery-write")
	w.ok("bob", "PUT /bucket?logging", loggingTo("logs", ""))
}

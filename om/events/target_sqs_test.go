package events

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// fakeSQS answers SendMessageBatch as AWS documents it.
type fakeSQS struct {
	*httptest.Server
	mu       sync.Mutex // needed only while a store sends in the background
	refuses  string     // an entry fails if its message contains this
	requests []*http.Request
	bodies   [][]byte
	sizes    []int // entries of each request
	queued   []string
}

func startSQS(t *testing.T) *fakeSQS {
	q := &fakeSQS{}
	q.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var batch struct {
			Entries []struct{ Id, MessageBody string }
		}
		if err := json.Unmarshal(body, &batch); err != nil {
			t.Errorf("%v: %s", err, body)
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		q.requests = append(q.requests, r)
		q.bodies = append(q.bodies, body)
		q.sizes = append(q.sizes, len(batch.Entries))
		result := map[string][]any{}
		for _, e := range batch.Entries {
			list := "Failed"
			entry := map[string]any{"Id": e.Id, "Code": "InternalError", "SenderFault": false}
			if q.refuses == "" || !strings.Contains(e.MessageBody, q.refuses) {
				q.queued = append(q.queued, e.MessageBody)
				list = "Successful"
				entry = map[string]any{"Id": e.Id, "MessageId": "m",
					"MD5OfMessageBody": fmt.Sprintf("%x", md5.Sum([]byte(e.MessageBody)))}
			}
			result[list] = slices.Insert(result[list], 0, any(entry)) // SQS promises no order
		}
		_ = json.NewEncoder(w).Encode(result)
	}))
	t.Cleanup(q.Close)
	return q
}

func (q *fakeSQS) address() string { return "sqs:" + q.URL + "/123456789012/orders" }

// StartFakeSQS returns the address of the queue "orders" and its messages, for the tests with a whole store.
func StartFakeSQS(t *testing.T) (address string, messages func() []string) {
	q := startSQS(t)
	return q.address(), func() []string {
		q.mu.Lock()
		defer q.mu.Unlock()
		return slices.Clone(q.queued)
	}
}

// On AWS, a message has the records and nothing else.
func TestMessagesOfSQS(t *testing.T) {
	q := startSQS(t)
	to := target(t, q.address())
	test := TestEvent("bkt", "R1", time.Now())
	check(t, to.SendRaw(testContext(t), test))
	check(t, sendKeys(t, to, "a b"))
	event, err := json.Marshal(record("ObjectCreated:Put", "a b"))
	check(t, err)
	if want := []string{string(test), `{"Records":[` + string(event) + `]}`}; !slices.Equal(q.queued, want) {
		t.Errorf("got  %s\nwant %s", q.queued, want)
	}
	header := q.requests[0].Header
	got := header.Get("X-Amz-Target") + " " + header.Get("Content-Type")
	if want := "AmazonSQS.SendMessageBatch application/x-amz-json-1.0"; got != want {
		t.Errorf("got the headers %q, want %q", got, want)
	}
}

// SQS would refuse such a message for ever, and all later events would wait behind it.
func TestCharactersThatSQSRefuses(t *testing.T) {
	q := startSQS(t)
	const key = "a\x01\uFFFE\uFFFF"
	check(t, sendKeys(t, target(t, "minio:"+q.address()), key))
	if strings.ContainsAny(q.queued[0], key[1:]) {
		t.Errorf("got %q, want those characters escaped", q.queued[0])
	}
	var got struct{ Key string }
	check(t, json.Unmarshal([]byte(q.queued[0]), &got))
	if got.Key != "bkt/"+key {
		t.Errorf("got the key %q, want %q", got.Key, "bkt/"+key)
	}
}

// AWS's SDK signs the request that has arrived once more.
func TestSignatureForSQS(t *testing.T) {
	token := strings.Repeat("t/+=", 30)
	for _, c := range []struct {
		keys, options, region string
		want                  aws.Credentials
	}{
		{"", "", "us-east-1", aws.Credentials{AccessKeyID: "ozone", SecretAccessKey: "ozone"}},
		{"AK:s/e+c%2F?@", "?region=eu-west-1", "eu-west-1",
			aws.Credentials{AccessKeyID: "AK", SecretAccessKey: "s/e+c%2F?"}},
		{"AK:s:" + token + "@", "", "us-east-1",
			aws.Credentials{AccessKeyID: "AK", SecretAccessKey: "s", SessionToken: token}},
	} {
		q := startSQS(t)
		check(t, sendKeys(t, target(t, strings.Replace(q.address(), "//", "//"+c.keys, 1)+c.options), "a"))
		got := q.requests[0]
		at, err := time.Parse("20060102T150405Z", got.Header.Get("X-Amz-Date"))
		check(t, err)
		want, err := http.NewRequest(got.Method, "http://"+got.Host+got.RequestURI, nil)
		check(t, err)
		for _, name := range []string{"Content-Type", "X-Amz-Target", "X-Amz-Content-Sha256"} {
			want.Header.Set(name, got.Header.Get(name))
		}
		hash := fmt.Sprintf("%x", sha256.Sum256(q.bodies[0]))
		check(t, v4.NewSigner().SignHTTP(t.Context(), c.want, want, hash, "sqs", c.region, at))
		for _, name := range []string{"Authorization", "X-Amz-Security-Token"} {
			if got.Header.Get(name) != want.Header.Get(name) {
				t.Errorf("%s:\ngot  %s\nwant %s", name, got.Header.Get(name), want.Header.Get(name))
			}
		}
		if url := `"QueueUrl":"` + q.URL + `/123456789012/orders"`; !strings.Contains(string(q.bodies[0]), url) {
			t.Errorf("got %s, want %s in it", q.bodies[0], url)
		}
	}
}

func TestLimitsOfABatchForSQS(t *testing.T) {
	for _, c := range []struct {
		messages, size int
		want           []int
	}{{23, 1, []int{10, 10, 3}}, {5, 64 << 10, []int{4, 1}}, {5, 64<<10 + 1, []int{3, 2}}, {2, 300 << 10, []int{1, 1}}} {
		q := startSQS(t)
		messages := slices.Repeat([]payload{{body: []byte(strings.Repeat("x", c.size))}}, c.messages)
		check(t, target(t, q.address()).publish(testContext(t), messages))
		if !slices.Equal(q.sizes, c.want) {
			t.Errorf("%d messages of %d bytes: got batches of %v, want %v", c.messages, c.size, q.sizes, c.want)
		}
	}
}

// Only the events before a refused one count as delivered. While it is refused, those behind it are not repeated.
func TestSQSRefusesPartOfABatch(t *testing.T) {
	q := startSQS(t)
	q.refuses = `"key":"c"`
	to := target(t, q.address())
	err := sendKeys(t, to, "a", "b", "c", "d", "e")
	if p, ok := errors.AsType[*partial](err); !ok || p.accepted != 2 || !strings.Contains(err.Error(), "InternalError") {
		t.Fatalf("got %#v (%v), want InternalError after 2 accepted events", p, err)
	}
	for range 3 {
		if err := sendKeys(t, to, "c", "d", "e"); err == nil {
			t.Fatal("a refused event counts as delivered")
		}
	}
	q.refuses = ""
	check(t, sendKeys(t, to, "c", "d", "e"))
	if got, want := keysIn(q.queued), strings.Fields("a b d e c d e"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if want := []int{5, 1, 1, 1, 1, 2}; !slices.Equal(q.sizes, want) {
		t.Errorf("got batches of %v, want %v", q.sizes, want)
	}
}

func TestAnswersOfSQS(t *testing.T) {
	const receipt = `[{"Id":"0","MessageId":"m","MD5OfMessageBody":"99914b932bd37a50b983c5e7c90ae93b"}]` // of {}
	elsewhere := startSQS(t)
	for name, c := range map[string]struct {
		status     int
		body, want string // want is a part of the error; "": the message is delivered
	}{
		"AWS":            {200, `{"Successful":` + receipt + `}`, ""},
		"goaws":          {200, `{"SendMessageBatchResultEntry":` + receipt + `}`, ""},
		"nothing":        {200, ``, "not SQS's"},
		"a page":         {200, `<html>SECRET</html>`, "not SQS's"},
		"other JSON":     {200, `{"ok":true}`, "not SQS's"},
		"another entry":  {200, `{"Successful":` + strings.Replace(receipt, `"0"`, `"1"`, 1) + `}`, "not SQS's"},
		"other checksum": {200, `{"Successful":` + strings.Replace(receipt, "999", "000", 1) + `}`, "checksum"},
		"redirection":    {307, `{"Successful":` + receipt + `}`, "307"},
		"S3's error":     {405, `<Error><Code>MethodNotAllowed</Code></Error>`, "check the queue's URL"},
		"no queue":       {400, `{"__type":"com.amazonaws.sqs#QueueDoesNotExist"}`, "create it"},
		"none in goaws":  {400, `{"Type":"Not Found","Code":"AWS.SimpleQueueService.NonExistentQueue"}`, "create it"},
		"quoted token": {403, `{"__type":"com.amazon.coral.service#InvalidSignatureException","message":"SECRET"}`,
			"InvalidSignatureException: check the keys"},
		"odd code": {500, `{"__type":"SECRET/1"}`, "500"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", elsewhere.URL)
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		to := target(t, "sqs:"+strings.Replace(server.URL, "//", "//key:SECRET@", 1)+"/1/orders")
		err := to.SendRaw(testContext(t), []byte("{}"))
		server.Close()
		if text := fmt.Sprint(err); (err == nil) != (c.want == "") || !strings.Contains(text, c.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.want)
		} else if strings.Contains(text, "SECRET") {
			t.Errorf("%s: got %v, want an error without the secret", name, err)
		}
	}
	if len(elsewhere.requests) > 0 {
		t.Error("a redirection was followed")
	}
}

// No request can show this, because Go never uses a proxy for the loopback interface.
func TestSQSUsesNoProxy(t *testing.T) {
	client := target(t, "sqs:http://goaws:4100/1/orders").publisher.(*sqsTarget).client
	if client.Transport.(*http.Transport).Proxy != nil {
		t.Error("the transport reads HTTP_PROXY")
	}
}

func TestCertificateOfSQS(t *testing.T) {
	server := httptest.NewTLSServer(startSQS(t).Config.Handler)
	defer server.Close()
	for options, want := range map[string]bool{"": false, "?verify=false": true} {
		err := sendKeys(t, target(t, "sqs:"+server.URL+"/1/orders"+options), "a")
		if got := err == nil; got != want {
			t.Errorf("with %q: got the error %v, want a delivery: %t", options, err, want)
		}
	}
}

package events_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/om/events"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func queueConfiguration(arn string) []byte {
	return []byte("<NotificationConfiguration><QueueConfiguration><Queue>" + arn +
		"</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>")
}

func namesIn(t *testing.T, messages []string) (names []string) {
	for _, m := range messages {
		names = append(names, eventNames(t, []byte(m))...)
	}
	return names
}

// A project's configuration names the queue, and knows nothing of the operator's name for the target.
func TestBucketNamesAQueueByItsARN(t *testing.T) {
	address, messages := events.StartFakeSQS(t)
	s3 := s3raw.New(ozonetest.Start(t, targets("app="+address)).Endpoint())
	const arn = "arn:aws:sqs:elasticmq:000000000000:orders"
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket?notification", queueConfiguration(arn))
	received := func() []string { return namesIn(t, messages()) }
	eventually(t, "the queue", received, []string{"s3:TestEvent bucket"})

	for refused, want := range map[string]string{
		arn + ".fifo": "<Message>FIFO SQS queues are not supported.</Message><ArgumentName>Queue</ArgumentName>",
		arn + "2":     "orders2=sqs:http://",
	} {
		got := s3.Do(t.Context(), "PUT", "/bucket?notification", queueConfiguration(refused))
		if got.Code() != "InvalidArgument" || !strings.Contains(string(got.Body), want) {
			t.Errorf("%s: got %s, want InvalidArgument with %s", refused, got.Body, want)
		}
	}
	got := s3.Do(t.Context(), "GET", "/bucket?notification", nil)
	if want := "<Queue>" + arn + "</Queue>"; !strings.Contains(string(got.Body), want) {
		t.Errorf("got %s, want %s in it", got.Body, want)
	}
	s3.MustPut(t, "/bucket/a", nil)
	eventually(t, "the queue", received, []string{"s3:TestEvent bucket", "ObjectCreated:Put a"})
}

// With AWS_ENDPOINT_URL in mind, it is easy to give the store's address for the queue's.
func TestAStoreIsNoQueue(t *testing.T) {
	opened, err := events.Open([]string{"q=sqs:" + ozonetest.Start(t).Endpoint() + "/100010001000/q"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer opened["q"].Close()
	err = opened["q"].SendRaw(t.Context(), []byte("{}"))
	if want := "check the queue's URL"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestEventsWaitForGoaws(t *testing.T) {
	testenv.Medium(t)
	goaws := events.NewGoaws(t)
	store := ozonetest.Start(t, targets("app=sqs:"+goaws.URL()))
	s3 := s3raw.New(store.Endpoint())
	awaitStatus := func(text string, want bool) {
		t.Helper()
		testenv.EventuallyWithin(t, time.Minute, fmt.Sprintf("%q in the status is %t", text, want), func() (any, bool) {
			status, err := standalone.ClientOf(store).Status(t.Context())
			return status, err == nil && strings.Contains(fmt.Sprint(status), text) == want
		})
	}
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket?notification", queueConfiguration("arn:aws:sqs:us-east-1:100010001000:uploads"))
	var keys []string
	for i := range 125 {
		keys = append(keys, fmt.Sprintf("k%03d", i))
		if err := s3.Do(t.Context(), "PUT", "/bucket/"+keys[i], nil).Expect(http.StatusOK); err != nil {
			t.Fatal(err)
		}
	}
	awaitStatus("connection refused", true)
	goaws.Start()
	awaitStatus("the queue does not exist", true)
	goaws.CreateQueue()
	var got []string
	eventually(t, "the queue", func() []string {
		got = slices.Concat(got, namesIn(t, goaws.Receive()))
		return without(got)
	}, created(keys...))
	awaitStatus("the notification target", false)
}

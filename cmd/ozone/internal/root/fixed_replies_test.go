package root

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fixedReplies passes requests to a real om, except those for which a test has given the reply. Such replies stand for
// states that take long to reach or soon pass, such as a dead datanode or a running balancer.
type fixedReplies struct {
	om   client.Submitter
	edit func(*ompb.Response) // changes the real om's responses; may be nil

	mu      sync.Mutex
	replies []*fixedReply // the last match counts
}

type fixedReply struct {
	request  ompb.Request
	response ompb.Response
	used     bool
}

// connect returns a client that reaches the store over the network.
func connect(t *testing.T, store *ozonetest.Cluster) (*client.Client, *fixedReplies) {
	om, err := omclient.New([]string{store.OMAddress()}, omclient.Options{Budget: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	replies, datanodes := &fixedReplies{om: om}, dnclient.NewPool(dnclient.Options{})
	c := client.New(replies, datanodes, client.DefaultConfig())
	t.Cleanup(func() {
		if err := errors.Join(c.Close(), datanodes.Close(), om.Close()); err != nil {
			t.Error(err)
		}
	})
	return c, replies
}

// add takes "request => response" in the text format of protobuf. The test fails unless exactly this request is sent.
// add also takes the name of a file in testdata with one such reply in each paragraph, which need not all be used.
func (f *fixedReplies) add(t *testing.T, text string) {
	isFile := !strings.Contains(text, "=>")
	if isFile {
		content, err := os.ReadFile("testdata/" + text)
		if err != nil {
			t.Fatal(err)
		}
		text = string(content)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		r := &fixedReply{}
		request, response, _ := bytes.Cut([]byte(paragraph), []byte("=>"))
		err := errors.Join(prototext.Unmarshal(request, &r.request), prototext.Unmarshal(response, &r.response))
		if err != nil {
			t.Fatalf("%s: %v", paragraph, err)
		}
		f.replies = append(f.replies, r)
		t.Cleanup(func() {
			if !r.used && !isFile {
				t.Errorf("no command has sent %s", request)
			}
		})
	}
}

func (f *fixedReplies) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if response := f.replyTo(req); response != nil {
		return response, nil
	}
	response, err := f.om.Submit(ctx, req)
	if f.edit != nil {
		f.edit(response)
	}
	return response, err
}

func (f *fixedReplies) replyTo(req *ompb.Request) *ompb.Response {
	operation := proto.CloneOf(&ompb.Request{Op: req.Op})
	if check := operation.GetCheckStore(); check != nil {
		check.Id = "" // random
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range slices.Backward(f.replies) {
		if proto.Equal(operation, &r.request) {
			r.used = true
			return proto.CloneOf(&r.response)
		}
	}
	return nil
}

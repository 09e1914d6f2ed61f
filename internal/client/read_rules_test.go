package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The reader finds its context ended and its queue closed at once, and notices either first.
func TestACanceledReadNeverLooksComplete(t *testing.T) {
	inWorld(t, newWorld(3, 3, 2), func(t *testing.T, c *Client) {
		mustPut(t, c, key.Key, testBytes(1000, 1))
		o := mustGetObject(t, c)
		for range 100 {
			ctx, cancel := context.WithCancel(t.Context())
			r := c.ReadObject(ctx, o, 0, -1)
			ready := r.Ready()
			synctest.Wait()
			cancel()
			synctest.Wait()
			got, err := io.ReadAll(r)
			_ = r.Close()
			if ready != nil {
				t.Fatalf("Ready: got %v, want no error", ready)
			}
			if err == nil {
				t.Fatalf("%d bytes were read after the cancellation, want an error", len(got))
			}
		}
	})
}

func mustGetObject(t *testing.T, c *Client) Object {
	t.Helper()
	o, err := c.GetObject(t.Context(), key, "")
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestBlocksOfEveryLengthAreComparedWithOM(t *testing.T) {
	w := newWorld(3, 3, 2)
	inWorld(t, w, func(t *testing.T, c *Client) {
		for n := 1; n <= 3*w.unit; n++ {
			w.setFaults(nil)
			mustPut(t, c, "k", testBytes(n, 1))
			w.setFaults(func(int, bool) fault { return flipStored })
			for _, off := range []int64{0, int64(n - 1)} {
				if _, err := get(c, "k", off, -1); !errors.Is(err, ozerr.ChecksumMismatch) {
					t.Errorf("%d bytes from %d on: %v", n, off, err)
				}
			}
		}
	})
}

// The reader knows the right datanodes, but each of them has another shard by now.
func TestShardsMoveUnderAReader(t *testing.T) {
	data := testBytes(checksumUnit+1, 1)
	inStripeWorld(t, 4, nil, func(t *testing.T, w *stripeWorld, c *Client) {
		mustPut(t, c, key.Key, data)
		o := mustGetObject(t, c)
		for _, where := range o.blocks.locations {
			where.Nodes = slices.Concat(where.Nodes[1:], where.Nodes[:1])
		}
		r := c.ReadObject(t.Context(), o, 0, -1)
		defer r.Close()
		if got, err := io.ReadAll(r); err != nil {
			t.Errorf("after %d bytes: got %v, want no error", len(got), err)
		} else if !bytes.Equal(got, data) {
			t.Errorf("got %d bytes that differ from the %d wanted", len(got), len(data))
		}
	})
}

// omFunc is an om that answers with a function.
type omFunc func(*ompb.Request) *ompb.Response

func (f omFunc) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	return f(req), nil
}

func TestAPageOfPrefixesIsNotSkipped(t *testing.T) {
	c := New(omFunc(func(req *ompb.Request) *ompb.Response {
		switch prefixes := []string{"a/"}; {
		case req.GetListKeys().GetAfter() != "", req.GetListVersions().GetAfterKey() != "":
			return &ompb.Response{}
		case req.GetListKeys() != nil:
			page := &ompb.KeyList{CommonPrefixes: prefixes, Truncated: true, Next: "a/"}
			return &ompb.Response{Result: &ompb.Response_Keys{Keys: page}}
		default:
			page := &ompb.VersionList{CommonPrefixes: prefixes, Truncated: true, NextKey: "a/"}
			return &ompb.Response{Result: &ompb.Response_Versions{Versions: page}}
		}
	}), nil, DefaultConfig())
	defer c.Close()
	if l, err := c.ListObjects(t.Context(), key.BucketRef, ListOptions{}); len(l.CommonPrefixes) != 1 {
		t.Errorf("keys: %v, %v", l, err)
	}
	if l, err := c.ListVersions(t.Context(), key.BucketRef, VersionListOptions{}); len(l.CommonPrefixes) != 1 {
		t.Errorf("versions: %v, %v", l, err)
	}
}

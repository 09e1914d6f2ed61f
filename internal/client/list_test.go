package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// sparseOM has one key, which comes after three empty pages. Each page takes a second.
type sparseOM struct{}

func (sparseOM) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	time.Sleep(time.Second)
	page := &ompb.KeyList{Truncated: true, Next: req.GetListKeys().GetAfter() + req.GetListVersions().GetAfterKey() + "a"}
	if page.Next == "aaaa" {
		page = &ompb.KeyList{Keys: []*ompb.KeyInfo{{Key: "k"}}}
	}
	if req.GetListKeys() != nil {
		return &ompb.Response{Result: &ompb.Response_Keys{Keys: page}}, nil
	}
	versions := &ompb.VersionList{Versions: page.Keys, Truncated: page.Truncated, NextKey: page.Next}
	return &ompb.Response{Result: &ompb.Response_Versions{Versions: versions}}, nil
}

func TestListingsContinueAfterEmptyPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(sparseOM{}, nil, DefaultConfig())
		defer c.Close()
		if l, err := c.ListObjects(t.Context(), S3Bucket("b"), ListOptions{}); err != nil {
			t.Errorf("ListObjects: got %v, want no error", err)
		} else if len(l.Objects) != 1 {
			t.Errorf("got the keys %v, want one", l.Objects)
		}
		if l, err := c.ListVersions(t.Context(), S3Bucket("b"), VersionListOptions{}); err != nil {
			t.Errorf("ListVersions: got %v, want no error", err)
		} else if len(l.Versions) != 1 {
			t.Errorf("got the versions %v, want one", l.Versions)
		}
		l, err := c.ListObjects(t.Context(), S3Bucket("b"), ListOptions{EmptyAfter: 2 * time.Second})
		switch {
		case err != nil:
			t.Errorf("ListObjects: %v", err)
		case !l.Truncated:
			t.Errorf("after two seconds: got %v, want a truncated page", l)
		case l.Next != "aa":
			t.Errorf("next key: got %q, want %q", l.Next, "aa")
		}
	})
}

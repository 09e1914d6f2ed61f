package client

import (
	"context"
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// scriptedOM gives the responses that a test dictates, also those that only a damaged om would give.
type scriptedOM func(*ompb.Request) (*ompb.Response, error)

func (om scriptedOM) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	return om(req)
}

func clientOf(t *testing.T, om scriptedOM) *Client {
	c := New(om, nil, DefaultConfig())
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func backupStateResponse(state *ompb.BackupState) (*ompb.Response, error) {
	return &ompb.Response{Result: &ompb.Response_BackupState{BackupState: state}}, nil
}

// pageOfOneKey returns the page at a position, in a store that lists one data key on each page.
func pageOfOneKey(keys []*ompb.DataKey, at *ompb.DataKeyPosition) *ompb.DataKeyPage {
	number := int(at.Table)
	page := &ompb.DataKeyPage{Keys: keys[number:min(number+1, len(keys))], Index: uint64(100 + number)}
	if number+1 < len(keys) {
		page.Next = &ompb.DataKeyPosition{Table: at.Table + 1}
	}
	return page
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

package fleet

import (
	"context"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An order is sent again until the datanode has reported it done.
func TestLostOrdersAreSentAgain(t *testing.T) {
	const maxOrders = 8
	o := NewOrders(ids.New("order", 10, func(context.Context, *ompb.Request) (*ompb.Response, error) {
		return &ompb.Response{Result: &ompb.Response_Ids{Ids: &ompb.IDRange{First: 1, End: 100}}}, nil
	}))
	calls := 0
	for range maxOrders + 2 {
		if err := o.Give(t.Context(), "dn1", &dnpb.Order{}, func() { calls++ }); err != nil {
			t.Fatal(err)
		}
	}
	now := time.Unix(1000, 0)
	first := o.Pending("dn1", now, maxOrders)
	if len(first) != maxOrders {
		t.Fatalf("pending orders: got %v, want %v", len(first), maxOrders)
	}
	if first[0].Id != 1 {
		t.Fatalf("the id of the first order: got %v, want 1", first[0].Id)
	}
	if rest := o.Pending("dn1", now, maxOrders); len(rest) != 2 {
		t.Errorf("%d orders were left", len(rest))
	}
	if again := o.Pending("dn1", now.Add(resendAfter-1), maxOrders); len(again) != 0 {
		t.Errorf("%d orders repeated at once", len(again))
	}
	o.Done("dn1", []uint64{1, 2, 1, 77})
	o.Done("dn2", []uint64{3})
	if calls != 2 {
		t.Errorf("%d reported done", calls)
	}
	if again := o.Pending("dn1", now.Add(resendAfter), maxOrders); len(again) != maxOrders {
		t.Errorf("repeated orders: got %v, want %v", len(again), maxOrders)
	} else if again[0].Id != 3 {
		t.Errorf("the id of the first repeated order: got %v, want 3", again[0].Id)
	}
}

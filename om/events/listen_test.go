package events

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"
	"weak"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRecent(t *testing.T) {
	var r Recent
	if events, last, _ := r.since(0); len(events) != 0 {
		t.Errorf("events while empty: got %v, want 0", len(events))
	} else if last != 1 {
		t.Errorf("the last index while empty: got %v, want 1", last)
	}
	_, _, more := r.since(0)
	const added = maxRecent + 10
	for i := range added {
		r.Add([]*ompb.EventInfo{{Index: uint64(i + 2)}})
	}
	select {
	case <-more:
	default:
		t.Error("the waiting client was not woken")
	}
	events, last, _ := r.since(added - 2)
	if len(events) != 3 {
		t.Fatalf("got %d events, want 3: %v", len(events), events)
	}
	if events[0].Index != added-1 {
		t.Errorf("index of the first event: got %v, want %v", events[0].Index, added-1)
	}
	if events[2].Index != last {
		t.Errorf("index of the third event: got %v, want %v", events[2].Index, last)
	}
	if last != added+1 {
		t.Errorf("last index: got %v, want %v", last, added+1)
	}
	if events, _, _ := r.since(1); len(events) != maxRecent {
		t.Errorf("events: got %v, want %v", len(events), maxRecent)
	} else if events[0].Index != 12 {
		t.Errorf("the index of the first event: got %v, want 12", events[0].Index)
	}
}

func TestPagesOfAnySizeHaveEachEventOnce(t *testing.T) {
	d := &Dispatcher{}
	for i := range uint64(60) {
		d.Recent.Add([]*ompb.EventInfo{{Index: 2 + i/14*3/2, BucketId: i % 2, Event: "ObjectCreated:Put", Key: fmt.Sprint(i)}})
	}
	created := []string{"s3:ObjectCreated:*"}
	want := d.Listen(t.Context(), 1, &ompb.ListenEvents{Events: created, After: 1}).Records
	if len(want) != 30 {
		t.Fatalf("%d records without pages", len(want))
	}
	for perPage := 1; perPage < 10; perPage++ {
		req := &ompb.ListenEvents{Events: created, After: 1, PageBytes: uint32(perPage * len(want[0]))}
		var got [][]byte
		for range len(want) + 1 {
			page := d.Listen(t.Context(), 1, req)
			if len(page.Records) > perPage {
				t.Fatalf("a page for %d records has %d", perPage, len(page.Records))
			}
			got = append(got, page.Records...)
			req.After = page.Next
			req.Skip = page.Skip
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("pages of %d: %s", perPage, got)
		}
	}
}

func TestRecentKeepsNoMessageAlive(t *testing.T) {
	var r Recent
	event := &ompb.EventInfo{Index: 2, Key: "key"}
	message := weak.Make(event)
	r.Add([]*ompb.EventInfo{event})
	runtime.GC()
	if message.Value() != nil {
		t.Error("the message is still in memory")
	}
	if events, _, _ := r.since(1); len(events) != 1 {
		t.Errorf("%d events", len(events))
	}
}

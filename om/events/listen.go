package events

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxRecent is how many events are kept for clients that listen. They ask again within
// milliseconds.
const maxRecent = 4096

// slabSize is the size in bytes of the buffers that hold the recent events.
const slabSize = 64 << 10

// recentEvent is an encoded ompb.EventInfo. As messages, the events would be small objects scattered among the garbage
// of their requests, and would keep several times their size from being given back to the system.
type recentEvent struct {
	Index, BucketID uint64
	encoded         []byte // never changes
}

// Recent keeps the latest events of all buckets in memory. Every om has them, because every om
// applies every change. So clients that listen miss nothing when another om becomes the leader.
type Recent struct {
	mu        sync.Mutex
	slabRest  []byte        // the unused rest of the latest buffer
	events    []recentEvent // a ring of maxRecent, once it is full
	oldest    int           // its first event
	lastIndex uint64        // index of the latest event
	added     chan struct{} // closed by the next Add; nil if no client waits
}

// Add adds the events of one or more raft entries. Once the ring is full, each event replaces the oldest one.
func (r *Recent) Add(events []*ompb.EventInfo) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range events {
		if len(r.events) < maxRecent {
			r.events = append(r.events, r.encode(e))
		} else {
			r.events[r.oldest] = r.encode(e)
			r.oldest = (r.oldest + 1) % maxRecent
		}
		r.lastIndex = e.Index
	}
	// Wake the listeners that wait for events.
	if r.added != nil {
		close(r.added)
		r.added = nil
	}
}

// encode marshals an event. To avoid many small allocations, events are packed one after another into large buffers
// (slabs). The caller holds mu.
func (r *Recent) encode(event *ompb.EventInfo) recentEvent {
	size := proto.Size(event)
	if size > len(r.slabRest) {
		r.slabRest = make([]byte, max(size, slabSize))
	}
	// Only invalid UTF-8 could fail, and the strings are from decoded messages.
	encoded, _ := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(r.slabRest[:0], event)
	r.slabRest = r.slabRest[len(encoded):]
	return recentEvent{Index: event.Index, BucketID: event.BucketId, encoded: encoded}
}

// since returns the events after an index, the index of the latest event, and a channel that is
// closed when there are more.
func (r *Recent) since(index uint64) (events []recentEvent, last uint64, more <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Walk through the ring from the newest event backwards.
	for i := len(r.events) - 1; i >= 0; i-- {
		e := r.events[(r.oldest+i)%len(r.events)]
		if e.Index <= index {
			break
		}
		events = append(events, e)
	}
	slices.Reverse(events)
	if r.added == nil {
		r.added = make(chan struct{})
	}
	// The index is never 0, because Listen takes that for a client's first request.
	return events, max(r.lastIndex, index, 1), r.added
}

// Listen is a long poll for a bucket's events. It returns a page of the events after the cursor req.After that match
// the request, or an empty page if none arrives within req.WaitMs. The page's Next is the cursor for the next call.
func (d *Dispatcher) Listen(ctx context.Context, bucket uint64, req *ompb.ListenEvents) *ompb.EventPage {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(req.WaitMs)*time.Millisecond)
	defer cancel()
	page := &ompb.EventPage{Next: req.After}
	for {
		events, last, more := d.Recent.since(page.Next)
		page.Next = last
		isNewListener := req.After == 0
		if isNewListener { // it gets a cursor, but no past events
			return page
		}
		d.fillPage(page, req, slices.DeleteFunc(events, func(e recentEvent) bool { return e.BucketID != bucket }))
		if len(page.Records) > 0 {
			return page
		}
		select {
		case <-more:
		case <-ctx.Done():
			return page
		}
	}
}

// fillPage adds the events that match the filter of req to page, until the page has req.PageBytes.
//
// One raft entry can have megabytes of events (DeleteObjects), so a page may end in the middle of an entry. The cursor
// therefore has two parts. Next = 41 and Skip = 3 mean that the client has all entries up to 41, and the first three
// matching events of entry 42. The client sends these numbers back as req.After and req.Skip.
func (d *Dispatcher) fillPage(page *ompb.EventPage, req *ompb.ListenEvents, events []recentEvent) {
	filter := &notification.Rule{Events: req.Events, Prefix: req.Prefix, Suffix: req.Suffix}
	partlySentEntry := req.After + 1

	var currentEntry uint64
	var matchesInEntry, pageBytes uint32
	event := new(ompb.EventInfo)
	for _, recent := range events {
		_ = proto.Unmarshal(recent.encoded, event) // cannot fail, because this process has encoded the event
		if !notification.Wants(filter, event.Event, event.Key) {
			continue
		}
		if event.Index != currentEntry {
			currentEntry = event.Index
			matchesInEntry = 0
		}

		isPageFull := req.PageBytes > 0 && pageBytes >= req.PageBytes
		if isPageFull { // the next page must begin with this event
			page.Next = currentEntry - 1
			page.Skip = matchesInEntry
			return
		}

		matchesInEntry++
		alreadySent := currentEntry == partlySentEntry && matchesInEntry <= req.Skip
		if alreadySent {
			continue
		}
		record := d.encodeForListener(event)
		page.Records = append(page.Records, record)
		pageBytes += uint32(len(record))
	}
}

// encodeForListener returns the record of an event for a client that listens, an operation of MinIO. Its
// sequencer has no ordinal.
func (d *Dispatcher) encodeForListener(e *ompb.EventInfo) []byte {
	b, _ := json.Marshal(NewRecord(e, d.cfg.Region).ofMinIO()) // strings and numbers only: no error is possible
	return b
}

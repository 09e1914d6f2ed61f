package problems

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	failuresTolerated = 5 * time.Second // a target may restart without a warning
	failureShown      = 5 * time.Minute // senders retry sooner, unless nothing waits any more
	dropsShown        = time.Hour
)

// Deliveries turns the outcomes of deliveries into problems. A target is named as the status shall show it. The zero
// value is ready, and safe for concurrent use.
type Deliveries struct {
	mu      sync.Mutex
	failing map[string]failures
	dropped map[string]drops
}

type failures struct {
	first, last time.Time
	why         error
}

type drops struct {
	count int
	last  time.Time
	why   error
}

// Attempted records the outcome of a delivery that is repeated if it has failed. err must not contain secrets.
func (d *Deliveries) Attempted(target string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.failing, target)
		return
	}
	if d.failing == nil {
		d.failing = map[string]failures{}
	}
	f := failures{first: time.Now(), last: time.Now(), why: err}
	if earlier, ok := d.failing[target]; ok {
		f.first = earlier.first
	}
	d.failing[target] = f
}

// Dropped records that a target will never get some records.
func (d *Deliveries) Dropped(target string, count int, why error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dropped == nil {
		d.dropped = map[string]drops{}
	}
	d.dropped[target] = drops{count: d.dropped[target].count + count, last: time.Now(), why: why}
}

// Problems returns the present problems of the named sender, and forgets those that have ended.
func (d *Deliveries) Problems(sender string) []Found {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.failing, func(_ string, f failures) bool { return time.Since(f.last) > failureShown })
	maps.DeleteFunc(d.dropped, func(_ string, lost drops) bool { return time.Since(lost.last) > dropsShown })

	failing := Found{Kind: DeliveryFailing}
	for target, f := range d.failing {
		if f.last.Sub(f.first) >= failuresTolerated {
			failing.Items = append(failing.Items, fmt.Sprintf("%s, from %s: %v", target, sender, f.why))
		}
	}
	dropped := Found{Kind: RecordsDropped}
	for target, lost := range d.dropped {
		item := fmt.Sprintf("at least %d for %s, from %s: %v", lost.count, target, sender, lost.why)
		dropped.Items = append(dropped.Items, item)
	}
	slices.Sort(failing.Items)
	slices.Sort(dropped.Items)
	return slices.DeleteFunc([]Found{failing, dropped}, func(f Found) bool { return len(f.Items) == 0 })
}

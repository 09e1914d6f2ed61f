package state

import (
	"cmp"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MaxForget is the maximum number of events in a ForgetEvents request.
const MaxForget = 1000

// Limits of a notification configuration. They keep the name and the row of an event small: a
// row that is too large to be written would stop every om.
const (
	maxNotifications = 100  // rules; AWS's limit
	maxARN           = 1024 // bytes
	maxRuleEvents    = 100
)

// emit announces an event about a version, both to listening clients and to the bucket's notification targets. It runs
// in the transaction that changes the version, so the event exists if, and only if, the change does.
func (c *call) emit(bucket *ompb.BucketInfo, eventName string, version *ompb.KeyInfo) {
	// Clients that are listening right now get every event, from memory.
	c.tx.AddEventForListeners(c.event(bucket, eventName, version))

	// For the configured targets, the event is stored until it has been delivered.
	for _, rule := range c.notificationRules(bucket) {
		if notification.Wants(rule, eventName, version.Key) {
			c.putEvent(bucket, rule, eventName, version)
		}
	}
}

// notificationRules returns the rules of the bucket's notification configuration, or nil if it has none.
func (c *call) notificationRules(bucket *ompb.BucketInfo) []*notification.Rule {
	const kind = "notification"
	if hasDocument := bucket.Documents[kind] != 0; !hasDocument {
		return nil
	}

	// A request may change many keys, but all in one bucket. So decode the document only once per request.
	if c.notifications == nil {
		document := table.Documents.Get(c.tx, table.DocumentKey(bucket.Id, kind))
		config, _ := notification.Decode(document.GetContent()) // it was validated when it was stored
		c.notifications = cmp.Or(config, &notification.Config{})
	}
	return c.notifications.Targets
}

// event describes an event of the version k. The fields that depend on the notification target stay empty.
func (c *call) event(b *ompb.BucketInfo, event string, k *ompb.KeyInfo) *ompb.EventInfo {
	e := &ompb.EventInfo{
		Index:         c.index,
		Event:         event,
		Volume:        b.Volume,
		Bucket:        b.S3Name(),
		BucketId:      b.Id,
		BucketOwner:   b.Owner,
		Key:           k.Key,
		Size:          k.Size,
		Etag:          k.Etag,
		VersionId:     k.VersionId,
		TimeNs:        c.now(),
		User:          c.req.User,
		RequestId:     short(c.req.RequestId),
		ClientAddress: short(c.req.ClientAddress),
		UserAgent:     short(c.req.UserAgent),
		Meta:          k.Meta,
	}
	wasEverVersioned := b.Versioning != "" // enabled or suspended
	if wasEverVersioned && e.VersionId == "" {
		e.VersionId = nullVersion
	}
	return e
}

// putEvent stores an event about a version, for later delivery to the target of one notification rule.
func (c *call) putEvent(bucket *ompb.BucketInfo, rule *notification.Rule, eventName string, version *ompb.KeyInfo) {
	event := c.event(bucket, eventName, version)
	event.Ordinal = c.tx.Ordinal(c.index) // orders the events within this raft entry
	event.Target = notification.Target(rule.Arn)
	event.ConfigId = rule.Id
	table.Events.Put(c.tx, table.EventKey(event.Target, event.Index, event.Ordinal), event)

	// To bound its memory, each raft entry has a budget of writes (MaxBlockUpdates), which is measured in blocks.
	// Convert the size of the event's row into that unit: a fixed cost, plus a share for the object's metadata.
	metadataCost := proto.Size(event.Meta) / metaPerBlock
	c.chargeBlockUpdates(eventCost + metadataCost)
}

func checkNotification(c *notification.Config) error {
	if len(c.Targets) > maxNotifications {
		return ozerr.New(ozerr.InvalidArgument, "%d notification rules exceed the limit of %d", len(c.Targets),
			maxNotifications)
	}
	for _, r := range c.Targets {
		tooLong := len(r.Id) > maxName || len(r.Arn) > maxARN
		if tooLong || len(r.Events) > maxRuleEvents {
			return ozerr.New(ozerr.InvalidArgument,
				"a notification rule has an id or ARN that is too long, or too many events")
		}
		if notification.Target(r.Arn) == "" {
			return ozerr.New(ozerr.InvalidArgument, "invalid target ARN %.40q", r.Arn)
		}
	}
	return nil
}

// forgetEvents removes events that were delivered or dropped.
func (c *call) forgetEvents(r *ompb.ForgetEvents) (*ompb.Response, error) {
	if len(r.Events) > MaxForget {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d events to forget exceed the limit of %d",
			len(r.Events), MaxForget)
	}
	for _, e := range r.Events {
		table.Events.Delete(c.tx, table.EventKey(e.Target, e.Index, e.Ordinal))
	}
	return nil, nil
}

// Events returns the events of a target after (index, ordinal), in the order of the changes.
func Events(tx *table.Txn, target string, index uint64, ordinal uint32) iter.Seq2[[]byte, *ompb.EventInfo] {
	return table.Events.Scan(tx, table.EventsKey(target), rowKeyAfter(table.EventKey(target, index, ordinal)))
}

// CountEvents counts the events of a target, up to most.
func CountEvents(tx *table.Txn, target string, most int) int {
	return table.Events.Iter(tx, table.EventsKey(target)).Count(most)
}

// EventTargets returns the targets with undelivered events, in byte order.
func EventTargets(tx *table.Txn) []string {
	var out []string
	it := table.Events.Iter(tx, nil)
	defer it.Close()
	for ok := it.Seek(nil); ok; {
		target := table.Events.Decode(it).GetTarget()
		if tx.Err() != nil {
			break
		}
		out = append(out, target)
		ok = it.Seek(table.After(table.EventsKey(target))) // skip this target's other events
	}
	return out
}

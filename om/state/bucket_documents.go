package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxDocument is the maximum size of a document, which is one row. AWS's limits are lower: a policy of 20 KiB,
// CORS rules of 64 KiB, 1000 lifecycle rules. In the settings history, replication rules share the row.
const maxDocument = table.MaxValue - maxRuleBytes - 4<<10

// checkDocument checks kind, size and format of a document.
func checkDocument(d *ompb.BucketDocument) error {
	if !bucketsetting.Named(d.GetKind()).Document {
		return ozerr.New(ozerr.InvalidArgument, "unknown kind of document %.40q", d.GetKind())
	}
	if err := checkDocumentSize(d); err != nil {
		return err
	}
	return checkDocumentFormat(d)
}

func checkDocumentSize(d *ompb.BucketDocument) error {
	n := len(d.GetContent())
	for name, id := range d.GetPrincipals() {
		n += len(name) + len(id) + 8 // 8 for the protobuf framing
	}
	return checkSize("document", n, maxDocument)
}

// putDocument replaces a document of the bucket, or removes it if there is no content. The
// bucket's row holds the raft index of the document's last change, so that gateways can tell
// whether a parsed document is still current. The size of the document must have been checked.
func (c *call) putDocument(b *ompb.BucketInfo, d *ompb.BucketDocument) {
	kind := d.Kind
	row := table.DocumentKey(b.Id, kind)
	if len(d.Content) == 0 {
		table.Documents.Delete(c.tx, row)
		delete(b.Documents, kind)
		return
	}
	table.Documents.Put(c.tx, row, &ompb.BucketDocument{
		Kind:       kind,
		Content:    d.Content,
		Principals: d.Principals,
		Index:      c.index,
	})
	if b.Documents == nil {
		b.Documents = map[string]uint64{}
	}
	b.Documents[kind] = c.index
}

func (c *call) getBucketDocument(r *ompb.GetBucketDocument) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	d := table.Documents.Get(c.tx, table.DocumentKey(b.Id, r.Kind))
	if d == nil {
		return nil, ozerr.New(ozerr.DocumentNotFound, "bucket %s has no %.40q document", b.Name, r.Kind)
	}
	return &ompb.Response{Result: &ompb.Response_Document{Document: d}}, nil
}

// checkDocumentFormat checks that om can parse the document.
func checkDocumentFormat(d *ompb.BucketDocument) error {
	var err error
	switch d.Kind {
	case "notification":
		var c *notification.Config
		if c, err = notification.Decode(d.Content); err == nil {
			err = checkNotification(c)
		}
	case "lifecycle":
		_, err = expiration.Decode(d.Content)
	}
	return ozerr.Wrap(ozerr.InvalidArgument, err, "parse the document")
}

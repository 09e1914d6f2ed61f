package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// VisitIAMHistory calls visit for each recorded change of IAM since a time, the oldest first. It returns the time from
// which the histories of IAM and of the settings of buckets are complete.
func (c *Client) VisitIAMHistory(ctx context.Context, since time.Time,
	visit func(*ompb.Author, *ompb.IAMChange)) (knownFrom time.Time, err error) {
	for from := []byte(nil); ; {
		resp, err := c.submit(ctx, ompb.New(&ompb.ListIAMChanges{SinceNs: toNS(since), From: from}))
		if err != nil {
			return time.Time{}, err
		}
		page := resp.GetIamHistory()
		for _, change := range page.GetChanges() {
			visit(change.By, change.Iam)
		}
		if from = page.GetNext(); len(from) == 0 {
			return fromNS(page.GetKnownFromNs()), nil
		}
	}
}

// RevertIAM is ChangeIAM for taking back the changes of a thief. om writes an audit record.
func (c *Client) RevertIAM(ctx context.Context, ifVersion uint64, documents []IAMDocument) (uint64, error) {
	req := ompb.New(&ompb.ChangeIAM{IfVersion: ifVersion, Documents: mapSlice(documents, iamDocumentTo)})
	req.UndoesSetting = true
	resp, err := c.submitOnce(ctx, req)
	return resp.GetIam().GetVersion(), err
}

// RecordRevocation adds to the history of IAM that the changes of suspects until now have been taken back.
func (c *Client) RecordRevocation(ctx context.Context, suspects ompb.Suspects) error {
	_, err := c.submitOnce(ctx, ompb.New(&ompb.ChangeIAM{Revoked: suspects}))
	return err
}

// CloseOptions select the changes that CloseOpenings takes back.
type CloseOptions struct {
	Suspects  ompb.Suspects
	DeletedID uint64 // the id of the bucket, if it is deleted
	DryRun    bool
}

// CloseOpenings takes back what suspects have changed about the access to a bucket and to its versions, and calls done
// for each page. No policy is checked, so gateways must not offer this operation. The call can be repeated.
func (c *Client) CloseOpenings(ctx context.Context, ref BucketRef, o CloseOptions, done func(*ompb.Openings)) error {
	for from := []byte(nil); ; {
		resp, err := c.submit(ctx, ompb.New(&ompb.ListOpenings{
			Ref: bucketRefTo(ref), DeletedId: o.DeletedID, Suspects: o.Suspects, From: from,
		}))
		if err != nil {
			return err
		}
		page := resp.GetOpenings()
		if !o.DryRun && len(page.Settings)+len(page.Versions) > 0 {
			req := ompb.New(&ompb.CloseOpenings{
				Ref: bucketRefTo(ref), DeletedId: o.DeletedID, Suspects: o.Suspects, Versions: page.Versions,
			})
			req.UndoesSetting = true
			if _, err := c.submitOnce(ctx, req); err != nil {
				return err
			}
		}
		done(page)
		if from = page.Next; len(from) == 0 {
			return nil
		}
	}
}

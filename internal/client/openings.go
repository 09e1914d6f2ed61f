package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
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

// DisableInIAM is ChangeIAM for a revocation. om writes an audit record.
func (c *Client) DisableInIAM(ctx context.Context, ifVersion uint64, documents []IAMDocument) (uint64, error) {
	req := ompb.New(&ompb.ChangeIAM{IfVersion: ifVersion, Documents: mapSlice(documents, iamDocumentTo)})
	req.UndoesSetting = true
	resp, err := c.submitOnce(ctx, req)
	return resp.GetIam().GetVersion(), err
}

// VisitOpenings calls visit for each page of what suspects have changed in a bucket. It sets the bucket and the
// position in the query. No policy is checked, so gateways must not offer this operation.
func (c *Client) VisitOpenings(ctx context.Context, ref BucketRef, query *ompb.ListOpenings,
	visit func(*ompb.Openings)) error {
	query.ComparesBytes = true
	query.Ref = bucketRefTo(ref)
	query.From = nil
	for {
		resp, err := c.submit(ctx, ompb.New(query))
		if err != nil {
			return err
		}
		if !resp.GetOpenings().GetComparesBytes() { // an older om has ignored the option
			return ozerr.New(ozerr.NotSupported, "upgrade all metadata servers first")
		}
		visit(resp.GetOpenings())
		query.From = resp.GetOpenings().GetNext()
		if len(query.From) == 0 {
			return nil
		}
	}
}

// RestoreSetting gives a setting the value that it had before the change with an OpenSetting.ChangeIndex. No policy is
// checked, so gateways must not offer this operation.
func (c *Client) RestoreSetting(ctx context.Context, ref BucketRef, name string, change uint64) error {
	resp, err := c.submit(ctx, ompb.New(&ompb.UndoSettings{Ref: bucketRefTo(ref), Setting: name, ChangeIndex: change}))
	if err != nil {
		return err
	}
	steps := resp.GetSettingsUndo().GetSteps()
	if len(steps) == 0 { // an older om has ignored the name of the setting
		return ozerr.New(ozerr.NotSupported, "upgrade all metadata servers first")
	}
	return ozerr.FromProto(steps[0].Error)
}

package client

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// undoWarnings returns the warnings of a page of a plan. The last page also warns of unfinished uploads.
func (c *Client) undoWarnings(ctx context.Context, ref BucketRef, o UndoOptions,
	plan *ompb.UndoPlan) (list undowarning.List, err error) {
	for _, w := range plan.GetWarnings() {
		list.Add(undowarning.Warning{Kind: undowarning.Kind(w.Kind), Count: w.Count, First: w.First})
	}
	if plan.GetIncomplete() {
		list.Add(undowarning.Warning{Kind: undowarning.Incomplete})
	}
	if plan.GetLostVersions() {
		list.Add(undowarning.Warning{Kind: undowarning.LostVersions})
	}
	if plan.GetLostDeletions() {
		list.Add(undowarning.Warning{Kind: undowarning.LostDeletions})
	}
	if hasMorePages := len(plan.GetNext()) > 0; hasMorePages {
		return list, nil
	}
	uploads, err := c.unfinishedUploads(ctx, ref, o, plan)
	return slices.Concat(list, uploads), err
}

// unfinishedUploads warns of the open multipart uploads that match the undo's keys, user and period. The undo does not
// abort them: they may belong to honest clients, and an abort cannot be undone.
func (c *Client) unfinishedUploads(ctx context.Context, ref BucketRef, o UndoOptions,
	plan *ompb.UndoPlan) (found undowarning.List, err error) {
	next := UploadListOptions{Prefix: o.Prefix}
	for {
		page, err := c.ListUploads(ctx, ref, next)
		if err != nil {
			return found, err
		}
		for _, upload := range page.Uploads {
			if o.SingleKey && upload.Key != o.Prefix {
				continue
			}
			ofUser := o.By == "" || o.By == ompb.UserName(upload.CreatedBy)
			// The undo reverts the changes after the raft index AtIndex, up to and including UntilIndex.
			inPeriod := plan.GetAtIndex() < upload.CreatedIndex && upload.CreatedIndex <= plan.GetUntilIndex()
			if ofUser && inPeriod {
				name := upload.Key + " by " + ompb.UserName(upload.CreatedBy)
				// Add merges warnings of the same kind: it sums the counts, and keeps the first name as an example.
				found.Add(undowarning.Warning{Kind: undowarning.Uploads, Count: 1, First: name})
			}
		}
		if !page.Truncated {
			return found, nil
		}
		next.AfterKey = page.NextKey
		next.AfterUploadID = page.NextUploadID
	}
}

package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ListOptions select a page of keys. Limit 0 means 1000.
type ListOptions struct {
	Prefix, Delimiter string
	After             string // exclusive; if it is a common prefix, all its keys are skipped
	Limit             int
	ExpectedOwner     string
	Metadata          bool        // with Object.Meta and Object.ACL
	At                PointInTime // the keys as they were then
	// EmptyAfter is how long the search for the first entry may take before an empty, truncated page is returned.
	// 0 means no limit.
	EmptyAfter time.Duration
}

// Listing is a page of keys, both lists in byte order.
type Listing struct {
	Objects        []ObjectInfo
	CommonPrefixes []string
	Truncated      bool
	Next           string // After of the next page
}

// ListObjects returns a page of a bucket's keys.
//
// om can return empty pages in the middle of a listing, for a past state or for a fork that is being copied.
// ListObjects skips such pages. If opts.EmptyAfter is set and that much time has passed, ListObjects stops skipping,
// and returns an empty page from which the caller can continue.
func (c *Client) ListObjects(ctx context.Context, ref BucketRef, opts ListOptions) (Listing, error) {
	for start := time.Now(); ; {
		page, err := c.listObjects(ctx, ref, opts)
		if err != nil {
			return Listing{}, err
		}
		isEmpty := len(page.Objects)+len(page.CommonPrefixes) == 0
		continues := page.Truncated && page.Next > opts.After // a position that does not advance would loop forever
		if !isEmpty || !continues {
			return page, nil
		}
		if opts.EmptyAfter > 0 && time.Since(start) >= opts.EmptyAfter {
			return page, nil
		}
		opts.After = page.Next
	}
}

// listObjects fetches one page from om. The page can be empty, because om limits how many keys it skips.
func (c *Client) listObjects(ctx context.Context, ref BucketRef, o ListOptions) (Listing, error) {
	op := &ompb.ListKeys{
		Ref: bucketRefTo(ref), Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.After,
		Limit: limit32(o.Limit), ExpectedOwner: o.ExpectedOwner, Metadata: o.Metadata, At: pointInTimeTo(o.At),
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return Listing{}, err
	}
	page := resp.GetKeys()
	return Listing{
		Objects:        mapSlice(page.GetKeys(), infoFrom),
		CommonPrefixes: page.GetCommonPrefixes(),
		Truncated:      page.GetTruncated(),
		Next:           page.GetNext(),
	}, nil
}

// VersionListOptions select a page of versions and delete markers.
type VersionListOptions struct {
	Prefix, Delimiter      string
	AfterKey, AfterVersion string // exclusive; without a version, all versions of the key are skipped
	Limit                  int
	ExpectedOwner          string
	Metadata               bool // with Object.Meta and Object.ACL
}

// VersionListing is a page of versions, by key, the newest first.
type VersionListing struct {
	Versions       []Object // without parts and blocks; DeleteMarker and Latest are set
	CommonPrefixes []string
	Truncated      bool
	NextKey        string
	NextVersion    string // "" when NextKey is a common prefix
}

// ListVersions returns a page of a bucket's versions and delete markers. om can return empty pages in the middle of the
// listing of a forked bucket that is still being copied. ListVersions skips such pages.
func (c *Client) ListVersions(ctx context.Context, ref BucketRef, opts VersionListOptions) (VersionListing, error) {
	for {
		page, err := c.listVersions(ctx, ref, opts)
		if err != nil {
			return VersionListing{}, err
		}
		hasEntries := len(page.Versions)+len(page.CommonPrefixes) > 0
		if hasEntries || !page.Truncated {
			return page, nil
		}
		if page.NextKey <= opts.AfterKey {
			return page, nil // om has not advanced, so asking again could loop forever
		}
		opts.AfterKey = page.NextKey
		opts.AfterVersion = page.NextVersion
	}
}

// listVersions fetches one page from om. The page can be empty in a fork that is being copied.
func (c *Client) listVersions(ctx context.Context, ref BucketRef, o VersionListOptions) (VersionListing, error) {
	op := &ompb.ListVersions{
		Ref: bucketRefTo(ref), Prefix: o.Prefix, Delimiter: o.Delimiter, AfterKey: o.AfterKey,
		AfterVersion: o.AfterVersion, Limit: limit32(o.Limit), ExpectedOwner: o.ExpectedOwner, Metadata: o.Metadata,
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return VersionListing{}, err
	}
	page := resp.GetVersions()
	return VersionListing{
		Versions:       mapSlice(page.GetVersions(), keyFrom),
		CommonPrefixes: page.GetCommonPrefixes(),
		Truncated:      page.GetTruncated(),
		NextKey:        page.GetNextKey(),
		NextVersion:    page.GetNextVersion(),
	}, nil
}

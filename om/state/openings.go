// An opening is a change of the access to a bucket or a version that a suspect has made, and that is still in effect.
// A read finds the openings page by page, so that the log only gets the work of closing them.

package state

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// authorsLevel is the feature level from which every om records the authors of labels, buckets and changes of IAM.
	authorsLevel = 2

	maxSearchedVersions = 20_000 // for a page
	maxOpenVersions     = 100    // in a page
)

func (c *call) recordsAuthors() bool { return FeatureLevel(c.tx) >= authorsLevel }

// mayBeSuspect reports whether the request is signed or anonymous. Other requests come from a holder of the admin key.
func (c *call) mayBeSuspect() bool { return c.req.HasSigner() || c.req.User == "" }

func (c *call) listOpenings(r *ompb.ListOpenings) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "")
	if err != nil {
		return nil, err
	}
	var page *ompb.Openings
	if len(r.From) == 0 {
		page = c.openingsOfBucket(b, r.Suspects)
	} else if err := checkCopied(b); err != nil {
		return nil, err
	} else if r.From[0] == uploadsTable {
		page = c.openUploads(b, r.Suspects, r.From)
	} else {
		page = c.openVersions(b, r.Suspects, r.From)
	}
	return &ompb.Response{Result: &ompb.Response_Openings{Openings: page}}, nil
}

// openingsOfBucket returns the first page.
func (c *call) openingsOfBucket(b *ompb.BucketInfo, suspects ompb.Suspects) *ompb.Openings {
	names := c.openSettings(b, suspects)
	for _, name := range c.unrevokedValues(b, suspects) {
		if !slices.Contains(names, name) {
			names = append(names, "earlier "+name+", which an undo could restore")
		}
	}
	names = append(names, c.openExpiries(b, suspects)...)
	return &ompb.Openings{Created: c.isCreatedBy(b, suspects), Settings: names, Next: []byte{uploadsTable}}
}

// openVersions searches a page of one table. from is the number of that table, followed by the end of a row key.
func (c *call) openVersions(b *ompb.BucketInfo, suspects ompb.Suspects, from []byte) *ompb.Openings {
	const past = 2
	rows := []table.KeyTable{table.Keys, table.Versions, table.Past}[min(from[0], past)]
	page, searched := &ompb.Openings{}, 0
	it := rows.Iter(c.tx, table.U64(b.Id))
	defer it.Close()
	for ok := it.Seek(append(table.U64(b.Id), from[1:]...)); ok; ok = it.Next() {
		if searched++; searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = slices.Concat(from[:1], it.Key()[8:])
			return page
		}
		if v := rows.Brief(c.tx, it.Key()); v != nil && revertLabels(v, suspects) {
			open := &ompb.OpenVersion{Key: v.Key, VersionId: versionName(v)}
			if from[0] >= past {
				open.PastRow = bytes.Clone(it.Key())
			}
			page.Versions = append(page.Versions, open)
		}
	}
	if from[0] < past {
		page.Next = []byte{from[0] + 1}
	}
	return page
}

func (c *call) closeOpenings(r *ompb.CloseOpenings) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, "")
	switch {
	case err != nil:
		return nil, err
	case len(r.Versions) > maxOpenVersions:
		return nil, ozerr.New(ozerr.InvalidArgument, "a request can close at most %d versions", maxOpenVersions)
	case len(r.Versions) == 0:
		c.cancelExpiries(b, r.Suspects)
		err := c.closeSettings(b, r.DeletedId != 0, r.Suspects)
		c.revokeValues(b, r.Suspects)
		return nil, err
	}
	for _, open := range r.Versions {
		if err := c.closeVersion(b, open, r.Suspects); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (c *call) closeVersion(b *ompb.BucketInfo, open *ompb.OpenVersion, suspects ompb.Suspects) error {
	if open.UploadId != "" {
		return c.removeUploadLabels(b, open, suspects)
	}
	if len(open.PastRow) > 0 {
		c.closePastVersion(open.PastRow, suspects)
		return nil
	}
	old := c.find(b, open.Key, open.VersionId)
	v := proto.CloneOf(old)
	if v == nil || !revertLabels(v, suspects) {
		return nil
	}
	c.moved = 0
	return c.change(b, byClosing, edit{old: old, new: v})
}

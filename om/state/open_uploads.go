// An unfinished upload gives its ACL, tags and locks to the object, whoever completes it.

package state

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// uploadsTable is the number of table.Uploads in Openings.next. The uploads are searched before the versions, so that
// an upload cannot escape by being completed during the search.
const uploadsTable = 3

// isOpenUpload reports whether a suspect has begun an upload with labels or locks. u may be nil.
func isOpenUpload(u *ompb.UploadInfo, suspects ompb.Suspects) bool {
	return u.GetCreatedBy() != nil && suspects.Include(u.CreatedBy) &&
		(u.Acl != nil || len(u.Meta.GetTags()) > 0 || u.LegalHold || u.Retention != nil)
}

// openUploads is like openVersions, for the uploads.
func (c *call) openUploads(b *ompb.BucketInfo, suspects ompb.Suspects, from []byte) *ompb.Openings {
	page, searched := &ompb.Openings{Next: []byte{0}}, 0
	for row, u := range table.Uploads.Scan(c.tx, table.U64(b.Id), append(table.U64(b.Id), from[1:]...)) {
		if searched++; searched > maxSearchedVersions || len(page.Versions) == maxOpenVersions {
			page.Next = slices.Concat(from[:1], row[8:])
			break
		}
		if isOpenUpload(u, suspects) {
			key, id := splitUploadRow(row)
			page.Versions = append(page.Versions, &ompb.OpenVersion{Key: key, UploadId: hex.EncodeToString(id)})
		}
	}
	return page
}

// removeUploadLabels removes the labels and locks that a suspect has given an upload. The object will have the same
// owner, and the default retention of its bucket. This releases no lock, because a lock protects only a version.
func (c *call) removeUploadLabels(b *ompb.BucketInfo, open *ompb.OpenVersion, suspects ompb.Suspects) error {
	u, err := c.findUpload(b, open.Key, open.UploadId)
	if err != nil || !isOpenUpload(u.info, suspects) {
		return err
	}
	u.info.Owner, u.info.Acl = cmp.Or(u.info.Acl.GetOwner(), u.info.Owner), nil
	u.info.Retention, u.info.LegalHold = nil, false
	if u.info.Meta != nil {
		u.info.Meta.Tags = nil
	}
	table.Uploads.Put(c.tx, u.row(), u.info)
	return nil
}

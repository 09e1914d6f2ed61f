// Open mode records as an object's owner whatever key the writer has made up. In secure mode, a bucket's policy would
// not cover such an object, and whoever gets that name would own it. So the first secure start hands every object over
// to the owner of its bucket. Like a rewrap, that is no edit: it leaves no history, no event and nothing to replicate.

package state

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// HandOver finds the uploads, versions and past versions that do not belong to the owners of their buckets. Its zero
// value begins with the first row. No client may change the store between its steps.
type HandOver struct {
	owners map[uint64]string // of the existing and the deleted buckets, by id
	table  uint32
	row    []byte
}

// Done reports whether all rows have been examined.
func (h HandOver) Done() bool { return h.table > ompb.InPast }

// Step examines further rows. It returns the request that hands them over, and how to go on after that request.
func (h HandOver) Step(tx *table.Txn) (*ompb.HandOverObjects, HandOver) {
	const rowsInStep = 20_000
	if h.owners == nil {
		h.owners = bucketOwners(tx)
	}
	request := &ompb.HandOverObjects{}
	examined := 0
	for ; !h.Done(); h.table++ {
		for row, owner := range ownersIn(tx, h.table, h.row) {
			if examined++; examined > rowsInStep || len(request.Rows) == MaxReplacements {
				h.row = bytes.Clone(row)
				return request, h
			}
			// The key of each row begins with the id of its bucket.
			if heir, known := h.owners[binary.BigEndian.Uint64(row)]; known && heir != owner {
				next := &ompb.HandOverObjects_Row{Table: h.table, Key: bytes.Clone(row), Owner: heir}
				request.Rows = append(request.Rows, next)
			}
		}
		h.row = nil
	}
	return request, h
}

func bucketOwners(tx *table.Txn) map[uint64]string {
	owners := map[uint64]string{}
	for _, bucket := range table.Buckets.Scan(tx, nil, nil) {
		owners[bucket.Id] = bucket.Owner
	}
	for _, history := range table.Histories.Scan(tx, nil, nil) {
		if bucket := history.Deleted; bucket != nil {
			owners[bucket.Id] = bucket.Owner
		}
	}
	return owners
}

// ownersIn yields the key and the owner of each row of a table such as ompb.InKeys, beginning with the row from.
func ownersIn(tx *table.Txn, tableID uint32, from []byte) iter.Seq2[[]byte, string] {
	return func(yield func([]byte, string) bool) {
		if tableID == ompb.InUploads {
			for row, upload := range table.Uploads.Scan(tx, nil, from) {
				if !yield(row, upload.Owner) {
					return
				}
			}
			return
		}
		versions := versionTable(tableID)
		rows := versions.Iter(tx, nil)
		defer rows.Close()
		for ok := rows.Seek(from); ok && yield(rows.Key(), versions.DecodeHead(rows).GetOwner()); {
			ok = rows.Next()
		}
	}
}

// handOverObjects gives uploads to their buckets' owners, and lets versions follow their buckets.
func (c *call) handOverObjects(r *ompb.HandOverObjects) (*ompb.Response, error) {
	for _, row := range r.Rows {
		if row.Table == ompb.InUploads {
			if upload := table.Uploads.Get(c.tx, row.Key); upload != nil {
				upload.Owner = row.Owner // by name, because only its owner can complete an upload
				if upload.Acl = handOverACL(upload.Acl); upload.Acl != nil {
					toOwner := &ompb.Grant{Id: identity.CanonicalID(row.Owner), Permission: "FULL_CONTROL"}
					upload.Acl.Grants = slices.Insert(upload.Acl.Grants, 0, toOwner)
				}
				table.Uploads.Put(c.tx, row.Key, upload)
			}
			continue
		}
		versions := versionTable(row.Table)
		if version := versions.Brief(c.tx, row.Key); version != nil {
			version.Writer = ompb.UserName(version.MadeCurrentBy()) // an undo by user still finds the writer
			version.Acl = handOverACL(version.Acl)
			version.Owner = "" // see KeyInfo.FollowsBucket
			versions.Change(c.tx, row.Key, version)
		}
	}
	return nil, nil
}

// handOverACL returns what is left of an ACL, or nil. Only the grants to groups stay, such as public-read: the others
// are one made-up name's gifts to another. Readers add the grant of whoever owns the bucket.
func handOverACL(acl *ompb.ACL) *ompb.ACL {
	toGroups := slices.DeleteFunc(acl.GetGrants(), func(g *ompb.Grant) bool { return g.Uri == "" })
	if len(toGroups) == 0 {
		return nil
	}
	return &ompb.ACL{Grants: toGroups}
}

// A rewrap changes nothing that a client sees. So it is no edit: locks do not prevent it, and it leaves no history, no
// event and nothing to replicate. It also reaches past versions, whose buckets may be gone.

package state

import (
	"bytes"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MaxReplacements is the largest number of data keys or secrets that one request replaces.
const MaxReplacements = 256

// replaceDataKeys stores data keys that were wrapped again with another encryption key. Each replacement names the row
// of an upload or of a version. If that row is gone, or no longer has the old wrapped key, it is skipped.
func (c *call) replaceDataKeys(r *ompb.ReplaceDataKeys) (*ompb.Response, error) {
	if err := checkReplacements(r.Replacements); err != nil {
		return nil, err
	}
	for _, replacement := range r.Replacements {
		row := replacement.Position.Row
		if replacement.Position.Table == ompb.InUploads {
			upload := table.Uploads.Get(c.tx, row)
			if replaceDataKey(upload.GetEncryption(), replacement) {
				table.Uploads.Put(c.tx, row, upload)
			}
			continue
		}

		// Brief and Change are like Get and Put, but leave a version's long lists of blocks and parts alone.
		versions := versionTable(replacement.Position.Table)
		version := versions.Brief(c.tx, row)
		if replaceDataKey(version.GetEncryption(), replacement) {
			versions.Change(c.tx, row, version)
		}
	}
	return nil, nil
}

// versionTable returns the table with the id ompb.InKeys, ompb.InVersions or ompb.InPast.
func versionTable(id uint32) table.KeyTable {
	return []table.KeyTable{ompb.InKeys: table.Keys, ompb.InVersions: table.Versions, ompb.InPast: table.Past}[id]
}

// checkReplacements validates the entries of a ReplaceDataKeys request. Each must name a row in a known table, and have
// values that are short enough to be stored.
func checkReplacements(replacements []*ompb.ReplaceDataKeys_Replacement) error {
	const (
		maxRowKey = 8 << 10
		lastTable = ompb.InPast // the tables with data keys are numbered from 0
	)
	if len(replacements) > MaxReplacements {
		return ozerr.New(ozerr.InvalidRequest, "too many data keys: %d", len(replacements))
	}

	for _, key := range replacements {
		position := key.GetPosition()
		isValidRow := len(position.GetRow()) > 0 && len(position.Row) <= maxRowKey
		if !isValidRow || position.Table > lastTable {
			return ozerr.New(ozerr.InvalidRequest, "a data key has no valid position")
		}
		if len(key.Wrapped) == 0 || len(key.Wrapped) > maxWrappedKey {
			return ozerr.New(ozerr.InvalidRequest, "a wrapped data key has %d bytes", len(key.Wrapped))
		}
		if err := checkShort(key.KeyId, key.KeyChecksum); err != nil {
			return err
		}
	}
	return nil
}

// replaceDataKey stores a newly wrapped data key in e, and reports whether it did. It does nothing if e is nil, or no
// longer holds the wrapped key for which the replacement was made.
func replaceDataKey(e *ompb.Encryption, key *ompb.ReplaceDataKeys_Replacement) bool {
	if e == nil || !bytes.Equal(e.WrappedKey, key.OldWrapped) {
		return false
	}
	e.WrappedKey = key.Wrapped
	e.KeyChecksum = key.KeyChecksum
	if e.Kind == "SSE-S3" { // with aws:kms, clients see the id, so it must stay
		e.KeyId = key.KeyId
	}
	return true
}

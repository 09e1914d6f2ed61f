package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MissingKeysError means that Restore would refuse a point, because its objects need further encryption keys.
type MissingKeysError struct {
	Number int      // of the point within its chain; the base is 0
	IDs    []string // of the keys
}

func (e *MissingKeysError) Error() string {
	return fmt.Sprintf("restore point %d of its chain lacks the encryption keys %q", e.Number, e.IDs)
}

// TryKeys tries the encryption keys of every point in a chain, up to the given one. It returns a *MissingKeysError for
// the first point that lacks some. It unpacks the metadata into a temporary folder.
func TryKeys(ctx context.Context, repo *backend.Backend, last *backup.Loaded, keyrings []backup.Keyring) (err error) {
	dir, err := os.MkdirTemp("", "ozone-verify-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	z, err := zstd.NewReader(&metadata{ctx: ctx, repo: repo, points: last.Files, progress: func(int) {}})
	if err != nil {
		return err
	}
	defer z.Close()
	number := 0        // of the next point to try
	tried := uint64(0) // the log index up to which all rows have their keys
	_, _, err = raftnode.UnpackInSteps(filepath.Join(dir, "table"), z, func(tx *table.Txn) error {
		// The tables are now at the log index tx.Index(). Try the points that this step has reached.
		for ; number < len(last.Files) && last.Files[number].Index <= tx.Index(); number++ {
			if ids := missingKeys(tx, tried, keyrings); len(ids) > 0 {
				return &MissingKeysError{number, ids}
			}
			tried = tx.Index()
		}
		return tx.Err()
	})
	if err == nil && number < len(last.Files) {
		return fmt.Errorf("the metadata end before entry %d of the log", last.Files[number].Index)
	}
	return err
}

// missingKeys returns the ids of the encryption keys that no keyring has, and that versions, past versions or uploads
// need. It may skip the rows that have not changed after an index of the log.
func missingKeys(tx *table.Txn, after uint64, keyrings []backup.Keyring) (ids []string) {
	for from := (&ompb.DataKeyPosition{WrittenAfter: after}); from != nil; {
		page := datakeys.Page(tx, from)
		for _, key := range page.Keys {
			if !slices.Contains(ids, key.KeyId) && backup.LacksKey(key, keyrings...) {
				ids = append(ids, key.KeyId)
			}
		}
		from = page.Next
	}
	return ids
}

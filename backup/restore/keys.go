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

// TryKeys verifies that the keyrings can decrypt the objects of the restore point last, and of all earlier points on
// which it builds. It returns a *MissingKeysError for the first point that needs a further key.
//
// To see the objects, it replays the backed-up metadata into a temporary database.
func TryKeys(ctx context.Context, repo *backend.Backend, last *backup.Loaded, keyrings []backup.Keyring) (err error) {
	dir, err := os.MkdirTemp("", "ozone-verify-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	points := last.Files // one file per restore point, oldest first
	stream, err := zstd.NewReader(&metadata{ctx: ctx, repo: repo, points: points, progress: func(int) {}})
	if err != nil {
		return err
	}
	defer stream.Close()

	nextPoint := 0
	checkedUpTo := uint64(0) // a raft index; rows that have not changed since need no second check
	checkReachedPoints := func(tx *table.Txn) error {
		// When the replay reaches the raft index of a point, tx shows the objects of that point.
		for nextPoint < len(points) && points[nextPoint].Index <= tx.Index() {
			if ids := missingKeys(tx, checkedUpTo, keyrings); len(ids) > 0 {
				return &MissingKeysError{Number: nextPoint, IDs: ids}
			}
			checkedUpTo = tx.Index()
			nextPoint++
		}
		return tx.Err()
	}
	if _, _, err := raftnode.UnpackInSteps(filepath.Join(dir, "table"), stream, checkReachedPoints); err != nil {
		return err
	}
	if nextPoint < len(points) {
		return fmt.Errorf("the metadata end before entry %d of the log", points[nextPoint].Index)
	}
	return nil
}

// missingKeys returns the ids of the encryption keys that objects in tx need, but that none of the keyrings has. Past
// versions and unfinished uploads count as objects too.
//
// checkedUpTo is a raft index at which the caller has already found no key missing, or 0 to check everything. Objects
// that have not changed since that index may be skipped.
func missingKeys(tx *table.Txn, checkedUpTo uint64, keyrings []backup.Keyring) (ids []string) {
	position := &ompb.DataKeyPosition{WrittenAfter: checkedUpTo}
	for position != nil {
		// Each encrypted object has its own data key, which is in turn encrypted with the key that KeyId names.
		page := datakeys.Page(tx, position)
		for _, dataKey := range page.Keys {
			if !slices.Contains(ids, dataKey.KeyId) && backup.LacksKey(dataKey, keyrings...) {
				ids = append(ids, dataKey.KeyId)
			}
		}
		position = page.Next
	}
	return ids
}

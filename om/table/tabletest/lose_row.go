package tabletest

import (
	"errors"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// LoseRow removes a row from the closed database in dir, as a defect of badger would: all checksums are good, and the
// sum of the rows is not updated. key begins with the byte of the table.
func LoseRow(dir, key string) error {
	o := badger.DefaultOptions(dir).WithLogger(nil).WithCompression(options.None).WithBlockCacheSize(0)
	db, err := badger.OpenManaged(o)
	if err != nil {
		return err
	}
	tx := db.NewTransactionAt(db.MaxVersion(), true)
	if _, err = tx.Get([]byte(key)); err == nil {
		deleteErr := tx.Delete([]byte(key))
		commitErr := tx.CommitAt(db.MaxVersion(), nil)
		err = errors.Join(deleteErr, commitErr)
	}
	tx.Discard()
	return errors.Join(err, db.Close())
}

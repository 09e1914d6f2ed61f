// Package tabletest helps tests to compare and to damage the tables of oms.
package tabletest

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// Hash returns a digest of all rows, to compare oms at the same index. It reads every row.
func Hash(tx *table.Txn) [32]byte {
	h := sha256.New()
	var frame []byte
	for key, value := range tx.All() {
		frame = binary.AppendUvarint(frame[:0], uint64(len(key)))
		frame = binary.AppendUvarint(append(frame, key...), uint64(len(value)))
		h.Write(append(frame, value...))
	}
	return [32]byte(h.Sum(nil))
}

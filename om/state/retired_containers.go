// om remembers the containers that it has forgotten, with one bit for each, because a datanode may bring one back.
//
// Invariant: a container is retired only by the entry of the log that has found it fenced and without a block. No later
// state can refer to such a container. Older metadata lacks the bit, so a restored om keeps the container. That an id
// is low and has no row proves nothing: a recovery skips the ids of all containers that the restored metadata lacks.

package state

import (
	"encoding/binary"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// IsRetired reports whether om has forgotten a container after the deletion of its last block.
func IsRetired(tx *table.Txn, container uint64) bool {
	return retiredBits(tx, container)&(1<<(container%64)) != 0
}

func retiredBits(tx *table.Txn, container uint64) uint64 {
	if v, ok := table.Retired.Get(tx, table.U64(container/64)); ok && len(v) == 8 {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

func (c *call) retire(container uint64) {
	if FeatureLevel(c.tx) >= ompb.RetiredContainerLevel {
		table.Retired.Put(c.tx, table.U64(container/64), table.U64(retiredBits(c.tx, container)|1<<(container%64)))
	}
}

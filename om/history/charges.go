// This file keeps what counts against the budgets. A measurement finds the bytes that evicting the unprotected past
// versions would free, so budgets and eviction have the same unit. Until the next measurement the figures only fall:
// a budget may wait, but an eviction is final.

package history

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// charges is what one measurement counts against the budgets, less what has been dropped since the measurement began.
type charges struct {
	term     uint64 // in which the measurement began
	byBucket map[uint64]charge
}

type charge struct {
	bytes uint64 // see state.SharingPage.Charged
	total uint64 // the sum of the sizes of the past versions
}

// add charges more bytes to a bucket.
func (c charges) add(bucketID, bytes uint64) {
	sum := c.byBucket[bucketID]
	sum.bytes += bytes
	c.byBucket[bucketID] = sum
}

func (c charges) deduct(bucketID uint64, paid charge) {
	if old, isCharged := c.byBucket[bucketID]; isCharged {
		c.byBucket[bucketID] = charge{subOrZero(old.bytes, paid.bytes), subOrZero(old.total, paid.total)}
	}
}

// deductDropped takes the result of a request that drops past versions off the charges of a bucket. dropped is nil if
// the outcome is unknown, and then nothing remains of these charges.
func (s *Service) deductDropped(bucketID uint64, dropped *ompb.Dropped) {
	if dropped == nil {
		delete(s.charges.byBucket, bucketID)
		delete(s.measuring.charges.byBucket, bucketID)
		return
	}
	s.charges.deduct(bucketID, charge{dropped.FreedBytes, dropped.Bytes})
	// A running measurement may have charged blocks to these versions, and will charge the blocks that are not freed
	// again, to their next version.
	s.measuring.charges.deduct(bucketID, charge{max(dropped.FreedBytes, dropped.Bytes), dropped.Bytes})
}

// chargedBytes returns how many bytes of a bucket's history count against the budgets. That is 0 until a measurement
// of this term has ended, because another leader may have evicted what an earlier measurement has found.
func (s *Service) chargedBytes(bkt bucket) uint64 {
	if term, _ := s.node.Leading(); term != s.charges.term {
		return 0
	}
	last := s.charges.byBucket[bkt.id]
	purged := subOrZero(last.total, bkt.Bytes) // purges do not pass through this service
	return subOrZero(last.bytes, purged)
}

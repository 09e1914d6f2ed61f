package table

import "maps"

// ReadAhead warms the read cache of an Update transaction in the background. It runs prefetch on another goroutine,
// with a read-only view at the same index. The returned function waits for that goroutine, and adds the rows that were
// read to the cache. It must be called before the transaction ends.
//
// Prefetching cannot change any result. Nothing commits while the transaction is open, and the transaction's own writes
// take precedence over its cache. A row that could not be read is not cached, so the transaction meets the error
// itself.
func (t *Txn) ReadAhead(prefetch func(view *Txn)) (wait func()) {
	view := &Txn{
		db:        t.db,
		index:     t.index,
		badger:    t.db.badger.NewTransactionAt(t.index, false /* update */),
		lastWrite: t.lastWrite,
		reads:     make(map[string][]byte, usualReadAhead),
		done:      true, // so that prefetch can neither commit nor discard the view
	}

	prefetched := make(chan struct{})
	go func() {
		defer close(prefetched)
		defer view.badger.Discard()
		prefetch(view)
	}()
	return func() {
		<-prefetched
		maps.Copy(t.reads, view.reads)
	}
}

// usualReadAhead is the number of rows for which ReadAhead allocates memory.
const usualReadAhead = 48

// smallMap is the number of elements that every map of Go holds without growing.
const smallMap = 8

// Expect sizes the maps of a new Update transaction for the rows that it will probably read and write.
func (t *Txn) Expect(reads, writes int) {
	isNew := len(t.reads) == 0 && len(t.writes) == 0
	if isNew && writes > smallMap {
		t.reads = make(map[string][]byte, reads)
		t.writes = make(map[string][]byte, writes)
	}
}

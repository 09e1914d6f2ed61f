package table

import "maps"

// ReadAhead calls read on another goroutine, with a view of the state on which the Update transaction t builds. wait
// waits for read and hands its rows to t, which then does not have to find them in badger. The caller must call wait
// before t ends.
//
// This cannot change what t reads: badger has the same rows for both, because nothing commits while t is open, and t
// looks at its own writes first. A row that could not be read is not handed over, so t meets the error itself.
func (t *Txn) ReadAhead(read func(view *Txn)) (wait func()) {
	view := &Txn{
		db: t.db, index: t.index, b: t.db.b.NewTransactionAt(t.index, false), lastWrite: t.lastWrite,
		reads: make(map[string][]byte, usualReadAhead),
		done:  true, // so that read can neither commit nor discard the view
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer view.b.Discard()
		read(view)
	}()
	return func() {
		<-done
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

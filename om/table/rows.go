package table

import (
	"bytes"
	"iter"

	"google.golang.org/protobuf/proto"
)

// deterministic marshals rows, because oms compare them byte by byte.
var deterministic = proto.MarshalOptions{Deterministic: true}

// message is a pointer to M that is a protobuf message.
type message[M any] interface {
	*M
	proto.Message
}

// Rows is a table whose values are messages M.
type Rows[M any, P message[M]] struct{ Raw }

func rowsOf[M any, P message[M]](prefix byte) Rows[M, P] { return Rows[M, P]{Raw{prefix}} }

// Get returns the row, nil if there is none.
func (r Rows[M, P]) Get(t *Txn, key []byte) P {
	var m P
	if !t.get(r.key(key), func(v []byte) error { m = new(M); return proto.Unmarshal(v, m) }) {
		return nil
	}
	return m
}

// Shared is like Get, but the caller must not modify the result. For cached tables (hotTables), the row is decoded only
// once, and all transactions share the same message.
func (r Rows[M, P]) Shared(t *Txn, key []byte) P {
	name := r.key(key)
	// A row that this transaction has written is not committed yet, so it bypasses the shared cache.
	if _, written := t.writes[string(name)]; written || t.err != nil {
		return r.Get(t, key)
	}
	if row, ok := t.db.hot.get(name, t.index); ok && row.decoded != nil {
		return row.decoded.(P)
	}
	m := r.Get(t, key)
	if m != nil {
		t.db.hot.cacheDecoded(name, m, t.index)
	}
	return m
}

// Put stores a row.
func (r Rows[M, P]) Put(t *Txn, key []byte, m P) { t.putMessage(r.key(key), m) }

func (t *Txn) putMessage(key []byte, m proto.Message) {
	v, err := deterministic.MarshalAppend([]byte{format}, m)
	if err != nil {
		t.Fail(err)
		return
	}
	t.put(key, v)
}

// Scan returns the rows with the prefix, in byte order of keys. It starts at the key `from`, or at the
// first row if `from` is nil. The loop must not write to this table. A key is valid for one iteration.
func (r Rows[M, P]) Scan(t *Txn, prefix, from []byte) iter.Seq2[[]byte, P] {
	return func(yield func([]byte, P) bool) {
		for key, value := range r.Raw.Scan(t, prefix, from) {
			m := P(new(M))
			if err := proto.Unmarshal(value, m); err != nil {
				t.Fail(err)
				return
			}
			if !yield(key, m) {
				return
			}
		}
	}
}

// Decode decodes the current row of an Iter of this table.
func (r Rows[M, P]) Decode(it *Iter) P {
	m := P(new(M))
	it.Value(func(v []byte) error { return proto.Unmarshal(v, m) })
	return m
}

// Raw is a table whose values are bytes.
type Raw struct{ prefix byte }

// Get returns a copy of the row's bytes, and whether there is one.
func (r Raw) Get(t *Txn, key []byte) (value []byte, ok bool) {
	ok = t.get(r.key(key), func(v []byte) error { value = bytes.Clone(v); return nil })
	return value, ok
}

// Put stores a row.
func (r Raw) Put(t *Txn, key, value []byte) {
	v := make([]byte, 1, 1+len(value))
	v[0] = format
	t.put(r.key(key), append(v, value...))
}

// Has reports whether the row exists.
func (r Raw) Has(t *Txn, key []byte) bool { return t.get(r.key(key), nil) }

// Iter returns an iterator over the rows with a prefix. Call Iter.Seek first.
func (r Raw) Iter(t *Txn, prefix []byte) *Iter { return t.iter(r.prefix, prefix) }

// Delete removes a row.
func (r Raw) Delete(t *Txn, key []byte) { t.del(r.key(key)) }

// Scan works like Rows.Scan. Values are valid for one iteration too.
func (r Raw) Scan(t *Txn, prefix, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { t.iter(r.prefix, prefix).scan(from, yield) }
}

func (r Raw) key(key []byte) []byte {
	k := make([]byte, 1, 1+len(key))
	k[0] = r.prefix
	return append(k, key...)
}

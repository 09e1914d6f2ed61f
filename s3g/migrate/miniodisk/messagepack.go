package miniodisk

import (
	"cmp"
	"errors"

	"github.com/tinylib/msgp/msgp"
)

// decoder reads MessagePack values one after the other. After an error, all values are zero. It allocates nothing for
// a length that the input merely claims.
type decoder struct {
	rest []byte
	err  error
}

func decode[T any](d *decoder, read func([]byte) (T, []byte, error)) (value T) {
	if d.err == nil {
		value, d.rest, d.err = read(d.rest)
	}
	return value
}

func (d *decoder) fail(why string) { d.err = cmp.Or(d.err, errors.New(why)) }

func (d *decoder) number() int64 { return decode(d, msgp.ReadInt64Bytes) }

// bytes reads a string, binary data or nil. The result is a part of the input.
func (d *decoder) bytes() []byte {
	if d.skipNil() {
		return nil
	}
	return decode(d, msgp.ReadMapKeyZC)
}

func (d *decoder) skipNil() bool {
	isNil := msgp.IsNil(d.rest)
	if isNil {
		d.rest = d.rest[1:]
	}
	return isNil
}

func (d *decoder) numbers() (list []int64) {
	if d.skipNil() {
		return nil
	}
	for n := decode(d, msgp.ReadArrayHeaderBytes); n > 0 && d.err == nil; n-- {
		list = append(list, d.number())
	}
	return list
}

// fields yields the keys of a map. A value that the loop's body does not read is skipped.
func (d *decoder) fields(yield func(key string) bool) {
	if d.skipNil() {
		return
	}
	for n := decode(d, msgp.ReadMapHeaderBytes); n > 0 && d.err == nil; n-- {
		key := d.bytes()
		unread := len(d.rest)
		if !yield(string(key)) {
			return
		}
		if d.err == nil && len(d.rest) == unread {
			d.rest, d.err = msgp.Skip(d.rest)
		}
	}
}

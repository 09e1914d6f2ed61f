package table

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fill sets every field of a message to a value that no other field of it has, down to a depth.
func fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case f.Message() != nil && !f.IsMap() && depth == 0:
		case f.IsMap():
			value := m.NewField(f).Map().NewValue()
			if f.MapValue().Message() != nil {
				fill(value.Message(), depth)
			} else {
				value = scalar(f.MapValue())
			}
			m.Mutable(f).Map().Set(scalar(f.MapKey()).MapKey(), value)
		case f.IsList() && f.Message() != nil:
			fill(m.Mutable(f).List().AppendMutable().Message(), depth-1)
		case f.IsList():
			m.Mutable(f).List().Append(scalar(f))
		case f.Message() != nil:
			fill(m.Mutable(f).Message(), depth-1)
		default:
			m.Set(f, scalar(f))
		}
	}
}

func scalar(f protoreflect.FieldDescriptor) protoreflect.Value {
	n := uint64(f.Number())
	switch f.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(string(f.Name()))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(f.Name()))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(1)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return protoreflect.ValueOfInt64(int64(n))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	}
	return protoreflect.ValueOfUint64(n) // panics in Set if the kind is another one
}

// TestKeyRowsKeepEveryField: whichever way a version is written, a read returns all its fields, also
// those that are new. Listings need only some of them.
func TestKeyRowsKeepEveryField(t *testing.T) {
	want := &ompb.KeyInfo{}
	fill(want.ProtoReflect(), 3)
	want.Latest = false // not stored
	row, moved := ObjectKey(5, want.Key), VersionKey(5, want.Key, 6, 7)

	db := open(t, t.TempDir())
	defer closed(t, db)
	tx := db.Update()
	defer tx.Discard()
	check := func(how string, got *ompb.KeyInfo) {
		t.Helper()
		if !proto.Equal(got, want) {
			t.Errorf("%s:\n%v, want\n%v", how, got, want)
		}
	}
	changed := proto.CloneOf(want)
	changed.Latest = true
	Keys.Put(tx, 1, row, changed)
	check("Put", Keys.Get(tx, row))
	Keys.Change(tx, row, changed)
	check("Change", Keys.Get(tx, row))
	Keys.Move(tx, row, Versions, moved)
	check("Move", Versions.Get(tx, moved))

	more := &ompb.KeyInfo{}
	for range InlinePieces { // so that the pieces move to a body row
		more.Blocks = append(more.Blocks, want.Blocks[0])
	}
	Versions.Extend(tx, 2, moved, changed, more)
	want.Blocks = append(want.Blocks, more.Blocks...)
	check("Extend", Versions.Get(tx, moved))

	want.Blocks, want.Parts = nil, nil
	check("Brief", Versions.Brief(tx, moved))
	it := Versions.Iter(tx, nil)
	defer it.Close()
	it.Seek(nil)
	want.LockChanges, want.LabelChanges = nil, nil
	check("DecodeMeta", Versions.DecodeMeta(it))

	want.Meta = &ompb.KeyMeta{StorageClass: want.Meta.StorageClass}
	want.Encryption, want.Acl, want.Retention, want.Appends = nil, nil, nil, nil
	want.LegalHold, want.LegalHoldOff, want.Imported, want.Replicated = false, false, false, false
	want.FormerId, want.ForeignEtag, want.Layout = "", false, nil
	want.PublishedIndex = 0 // it is read together with the ACL
	check("Head", Versions.Head(tx, moved))
	check("DecodeHead", Versions.DecodeHead(it))
}

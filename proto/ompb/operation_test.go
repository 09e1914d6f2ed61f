package ompb

import "testing"

func TestEveryRequestTypeDeclaresItsKind(t *testing.T) {
	for typ, op := range operations() {
		if op.GetKind() == Operation_UNKNOWN {
			t.Errorf("%v has no kind in om.proto", typ)
		}
		if op.GetRepeatable() && op.Kind != Operation_LEADER {
			t.Errorf("%v: repeatable is for requests of kind LEADER", typ)
		}
	}
	if (&Request{}).Operation().GetKind() != Operation_UNKNOWN {
		t.Error("a request without an operation has a kind")
	}
}

func BenchmarkOperation(b *testing.B) {
	req := &Request{Op: &Request_CommitKey{CommitKey: &CommitKey{}}}
	for b.Loop() {
		if !req.Operation().Logged() {
			b.Fatal("commit_key is not logged")
		}
	}
}

// TestNew also fails if two operations have the same type of message.
func TestNew(t *testing.T) {
	fields := (&Request{}).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		op := (&Request{}).ProtoReflect().NewField(field).Message().Interface()
		if req := New(op).ProtoReflect(); !req.Has(field) || req.Get(field).Message().Interface() != op {
			t.Errorf("%s: got %v", field.Name(), req.Interface())
		}
	}
}

func BenchmarkNew(b *testing.B) {
	op := &GetKey{}
	for b.Loop() {
		New(op)
	}
}

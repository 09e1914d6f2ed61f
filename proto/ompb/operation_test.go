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
	if got := (&Request{}).Operation().GetKind(); got != Operation_UNKNOWN {
		t.Errorf("kind of a request without an operation: got %v, want UNKNOWN", got)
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
		if req := New(op).ProtoReflect(); !req.Has(field) {
			t.Errorf("%v: got %v, want the field to be set", field.Name(), req.Interface())
		} else if got := req.Get(field).Message().Interface(); got != op {
			t.Errorf("%v: operation: got %p, want %p", field.Name(), got, op)
		}
	}
}

func BenchmarkNew(b *testing.B) {
	op := &GetKey{}
	for b.Loop() {
		New(op)
	}
}

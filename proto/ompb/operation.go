package ompb

import (
	"fmt"
	"reflect"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// New returns the request for an operation, such as a *CommitKey. It panics if op is another message.
func New(op proto.Message) *Request {
	switch op := op.(type) { // GET and PUT go without reflection
	case *GetKey:
		return &Request{Op: &Request_GetKey{op}}
	case *CommitKey:
		return &Request{Op: &Request_CommitKey{op}}
	}
	// protobuf wraps each case of Request.Op in a struct with one field, as above. Build that struct by reflection.
	wrapper, ok := wrappers()[reflect.TypeOf(op)]
	if !ok {
		panic(fmt.Sprintf("ompb: %T is not an operation", op))
	}
	w := reflect.New(wrapper)
	w.Elem().Field(0).Set(reflect.ValueOf(op))
	return &Request{Op: w.Interface().(isRequest_Op)}
}

// wrappers maps the Go type of each operation to the struct in which Request.op contains it.
var wrappers = sync.OnceValue(func() map[reflect.Type]reflect.Type {
	m := make(map[reflect.Type]reflect.Type)
	for pointer := range operations() {
		m[pointer.Elem().Field(0).Type] = pointer.Elem()
	}
	return m
})

// Operation returns the properties of the request's type, as om.proto declares them. They
// are empty (kind UNKNOWN) for a request without an operation.
func (x *Request) Operation() *Operation { return operations()[reflect.TypeOf(x.GetOp())] }

// operations maps the Go types of Request.op to the options of their fields.
var operations = sync.OnceValue(func() map[reflect.Type]*Operation {
	m := make(map[reflect.Type]*Operation)
	fields := (&Request{}).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		req := &Request{}
		req.ProtoReflect().Set(field, req.ProtoReflect().NewField(field))
		m[reflect.TypeOf(req.Op)] = operationOf(field)
	}
	return m
})

func operationOf(field protoreflect.FieldDescriptor) *Operation {
	return proto.GetExtension(field.Options(), E_Operation).(*Operation)
}

// Logged reports whether the request is applied from the raft log.
func (x *Operation) Logged() bool {
	return x.GetKind() == Operation_CHANGE || x.GetKind() == Operation_INTERNAL
}

// Idempotent reports whether the request may be repeated without a client id.
func (x *Operation) Idempotent() bool {
	kindIsRepeatable := x.GetKind() == Operation_READ || x.GetKind() == Operation_LOCAL
	return kindIsRepeatable || x.GetRepeatable()
}

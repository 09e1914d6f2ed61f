package dnclient

import (
	"context"
	"net"
	"reflect"
	"sync"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// withAllFields returns a message in which no field has its zero value. Strings are "x".
func withAllFields[T any]() *T {
	message := new(T)
	for _, field := range reflect.ValueOf(message).Elem().Fields() {
		if !field.CanSet() {
			continue
		}
		switch field.Kind() {
		case reflect.Bool:
			field.SetBool(true)
		case reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		case reflect.String, reflect.Slice:
			field.Set(reflect.ValueOf("x").Convert(field.Type()))
		default:
			field.Set(reflect.ValueOf(1).Convert(field.Type()))
		}
	}
	return message
}

func TestEveryFieldReachesTheDatanode(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, received := rpc.NewServer(zerolog.Nop()), make(chan proto.Message, 1)
	server.Unary("dn.Write", func(_ context.Context, r *dnpb.WriteRequest) (*dnpb.WriteResponse, error) {
		received <- r
		return &dnpb.WriteResponse{}, nil
	})
	server.Unary("dn.Read", func(_ context.Context, r *dnpb.ReadRequest) (*dnpb.ReadResponse, error) {
		received <- r
		return &dnpb.ReadResponse{}, nil
	})
	server.Unary("dn.ListBlocks", func(_ context.Context, r *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
		received <- r
		return &dnpb.ListBlocksResponse{}, nil
	})
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer serving.Wait()
	defer server.Close()
	pool := NewPool(Options{})
	defer pool.Close()
	node := pool.Node(&commonpb.Node{Id: "x", Address: listener.Addr().String()}).(*Node)

	check := func(sent proto.Message, err error) {
		if err != nil {
			t.Fatal(err)
		}
		if got := <-received; !proto.Equal(got, sent) {
			t.Errorf("sent     %v\nreceived %v", sent, got)
		}
	}
	write, read, list := withAllFields[dnpb.WriteRequest](), withAllFields[dnpb.ReadRequest](), withAllFields[dnpb.ListBlocksRequest]()
	check(write, node.Write(t.Context(), write, nil))
	_, _, err = node.Read(t.Context(), read, nil)
	check(read, err)
	_, err = node.ListBlocks(t.Context(), list)
	check(list, err)
}

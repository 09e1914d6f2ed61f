package rpc

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// A connection can be lost after a call has chosen it, and before that call has sent anything.
func TestCallThatBeginsOnALostConnectionIsUnavailable(t *testing.T) {
	server := startServer(t)
	c := startClient(t, server.addr, ClientOptions{})
	ctx := within(t, time.Minute)
	conn, err := c.control.get(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.do(ctx, "echo", &commonpb.Node{}, nil, nil, nil); err != nil {
		t.Fatalf("call before the loss: got error %v, want none", err)
	}

	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	c.wg.Wait() // the connection's goroutines end when they have noticed the loss
	for _, payload := range [][]byte{nil, {7}} {
		_, err := conn.do(ctx, "echo", &commonpb.Node{}, payload, nil, nil)
		wantCode(t, err, ozerr.Unavailable)
	}
}

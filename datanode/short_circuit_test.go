package datanode_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/internal/system/fdpass"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// TestOpenFile: a client on the same machine gets the file that contains a block that it may
// read. The file is open for reading only.
func TestOpenFile(t *testing.T) {
	cfg := config(t)
	cfg.AdminKey, cfg.FileSocket = adminKey, "@"+t.TempDir()
	key := tokenKey(1)
	s := start(t, cfg, knowing(key))
	tokens, in := blocktoken.NewMinter(key), time.Now().Add(time.Hour)
	id, data := &commonpb.BlockID{Container: 5, Local: 1}, bytes.Repeat([]byte("some bytes"), 40_000)
	putInTime(t, s, commitOf(id, data, tokens.Write(id, uint64(len(data)), "u", in)), data)

	pool := dnclient.NewPool(dnclient.Options{RPC: rpc.ClientOptions{Key: adminKey}, FileSocket: cfg.FileSocket})
	defer pool.Close()
	open := func(node string, token []byte) (*dnpb.ReadResponse, []byte, error) {
		n := pool.Node(&commonpb.Node{Id: node, Address: s.RPCAddr()}).(client.LocalBlocks)
		resp, f, err := n.OpenFile(ctx, &dnpb.ReadRequest{Block: id, Token: token})
		if err != nil {
			return nil, nil, err
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte("x"), 0); err == nil {
			t.Error("the client can write")
		}
		var got []byte
		for _, p := range resp.Location.Pieces {
			piece := make([]byte, p.Length)
			if _, err := f.ReadAt(piece, int64(p.Offset)); err != nil {
				t.Error(err)
			}
			got = append(got, piece...)
		}
		return resp, got, nil
	}
	resp, got, err := open(s.ID(), tokens.Read(id, "u", in))
	if err != nil || !bytes.Equal(got, data) || len(resp.Checksums) != 2 {
		t.Fatalf("%d bytes, %v, %v", len(got), resp, err)
	}
	if _, _, err := open(s.ID(), tokens.Read(&commonpb.BlockID{Container: 5, Local: 2}, "u", in)); !errors.Is(err, ozerr.BlockTokenRefused) {
		t.Errorf("with the token of another block: %v", err)
	}
	if _, _, err := open("another", tokens.Read(id, "u", in)); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a datanode that is not on this machine: %v", err)
	}

	c, err := fdpass.Dial(fdpass.Address(cfg.FileSocket, s.ID()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte{7: 5, 23: 1}); err != nil { // container 5, with a wrong key
		t.Fatal(err)
	}
	if f, err := fdpass.Receive(c); err == nil {
		t.Errorf("received %v with a wrong key", f)
	}
}

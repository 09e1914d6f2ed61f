package om

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// plainStream connects raft's own transport without TLS.
type plainStream struct {
	net.Listener
	network rpc.Network
}

func (s plainStream) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.network.Dial(context.Background(), string(address))
}

// The oms of a secure cluster elect a leader and replicate its log. A process without the admin key can
// neither request votes nor send entries.
func TestRaftWantsTheAdminKey(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		var network rpc.Network
		servers := threeServers(t, func(c *Config) {
			network = c.Raft.Network
			c.Secure, c.AdminKeyFile, c.SecretKeyFile = true, filepath.Join(dir, "admin.key"), filepath.Join(dir, "secret.key")
		})
		l, err := network.Listen(":0")
		if err != nil {
			t.Fatal(err)
		}
		client := raft.NewNetworkTransport(plainStream{l, network}, 1, time.Second, io.Discard)
		defer client.Close()
		for _, s := range servers {
			var vote raft.RequestVoteResponse
			err := client.RequestVote(raft.ServerID(s.cfg.ID), raft.ServerAddress(s.cfg.ID+":9872"), &raft.RequestVoteRequest{Term: 1000}, &vote)
			if err == nil {
				t.Errorf("%s answers a client without the key: %+v", s.cfg.ID, vote)
			}
		}
		ctx := testContext(t)
		testenv.Eventually(t, "an om leads", func() bool {
			for _, s := range servers {
				_, err := s.Submit(ctx, secretRequest("alice", ompb.GetSecret_SET, "long-enough"))
				if err == nil {
					return true
				}
				if c := ozerr.CodeOf(err); c != ozerr.NotLeader && c != ozerr.Unavailable && c != ozerr.Timeout {
					t.Fatalf("%s answers %v", s.cfg.ID, err)
				}
			}
			return false
		})
	})
}

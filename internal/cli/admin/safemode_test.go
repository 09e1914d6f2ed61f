package admin

import (
	"context"
	"io"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// oneHealthyNode is a cluster with one datanode and one problem.
type oneHealthyNode struct {
	cli.Nodes
	problem string
}

func (oneHealthyNode) ListNodes(context.Context) ([]client.NodeInfo, error) {
	return []client.NodeInfo{{Health: healthy}}, nil
}

func (c oneHealthyNode) Status(context.Context) (client.ClusterStatus, error) {
	return client.ClusterStatus{Problems: []client.Problem{{Kind: c.problem}}}, nil
}

func TestSafemodeLastsWhileObjectsCannotBeStored(t *testing.T) {
	var session cli.Session
	session.Out = io.Discard
	for problem, want := range map[string]bool{"safe-mode": false, "store-full": false, "writes-degraded": true} {
		ready, err := printSafemode(t.Context(), &session, 1, oneHealthyNode{problem: problem})
		if err != nil || ready != want {
			t.Errorf("with the problem %s, ready is %v: %v", problem, ready, err)
		}
	}
}

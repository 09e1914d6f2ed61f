package membership

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
)

func TestFailedHandOverIsLoggedAsAFailure(t *testing.T) {
	var log strings.Builder
	noSuccessors := map[string]*rpc.Client{}
	m := &Member{ctx: t.Context(), log: zerolog.New(&log), node: nodetest.Open(t), peers: noSuccessors}
	m.HandOver()
	if want := "could not hand leadership over"; !strings.Contains(log.String(), want) {
		t.Errorf("the log has %q, want %q", log.String(), want)
	}
}

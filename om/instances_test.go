package om

import (
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// TestSecondProcessOfADatanode: two processes have the same datanode id, because the data directory
// was copied. om accepts the first one and refuses the second. When the first one has ended, its
// successor is accepted at once, but the known clone is not.
func TestSecondProcessOfADatanode(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Address = "127.0.0.1:0"
	s := openServer(t, cfg)
	defer closeServer(t, s)
	process := func(number uint64, address string) (beat func() error, end func()) {
		c := rpc.NewClient(s.RPCAddr(), rpc.ClientOptions{})
		hb := &dnpb.Heartbeat{Node: &commonpb.Node{Id: "dn1", Address: address}, Process: number, FullReport: true}
		return func() error {
			hb.Sequence++
			return c.Call(testContext(t), "om.Heartbeat", hb, &dnpb.HeartbeatResponse{})
		}, func() { c.Close() }
	}
	registered := func(want string) {
		t.Helper()
		if got := nodeInfo(t, s, "dn1").GetNode().GetAddress(); got != want {
			t.Errorf("datanode registered at %s, want %s", got, want)
		}
	}
	first, endFirst := process(1, "a:9859")
	second, endSecond := process(2, "b:9859")
	defer endSecond()
	if err := first(); err != nil {
		t.Fatal(err)
	}
	if err := second(); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("before it is known whether the first still runs: %v", err)
	}
	for range fleet.ProvenBeats {
		if err := first(); err != nil {
			t.Errorf("the first process: %v", err)
		}
	}
	if err := second(); !errors.Is(err, ozerr.DuplicateNode) {
		t.Errorf("the second process while the first runs: %v", err)
	}
	registered("a:9859")
	endFirst()
	until(t, nil, "the known clone is told to wait", func() bool { return errors.Is(second(), ozerr.Unavailable) })
	registered("a:9859")
	successor, endSuccessor := process(3, "c:9859")
	defer endSuccessor()
	if err := successor(); err != nil {
		t.Errorf("the successor of the first process: %v", err)
	}
	registered("c:9859")
	late, endLate := process(1, "a:9859")
	defer endLate()
	if err := late(); err == nil {
		t.Error("the first process was admitted again beside its successor")
	}
}

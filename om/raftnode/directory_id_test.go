package raftnode

import (
	"errors"
	"strings"
	"testing"
)

// Open refuses the directory of another om and changes nothing in it. This is not damage, because
// damaged state would be moved.
func TestDirectoryOfAnotherNode(t *testing.T) {
	cfg := oneConfig(t, t.TempDir())
	n := openOne(t, cfg)
	mustPropose(t, n, createVolume("kept"))
	closeNode(t, n)
	other := cfg
	other.ID, other.Peers = "om2", []Peer{{ID: "om2", RPCAddress: "om2:9862"}}
	if n, err := Open(other); err == nil {
		closeNode(t, n)
		t.Fatal("om2 works with the directory of om1")
	} else if errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), `belongs to metadata server "om1", but this is "om2"`) {
		t.Error(err)
	}
	n = openOne(t, cfg)
	defer closeNode(t, n)
	if resp, err := n.Propose(testContext(t), createVolume("kept")); err != nil {
		t.Errorf("Propose: got %v, want no error", err)
	} else if resp.Error == nil {
		t.Errorf("its volume is gone: creating it again gives %v, want a refusal", resp)
	}
}

package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestRedundancy loses a datanode permanently and then decommissions another one. Each time, every
// container must have three replicas again, and every object must be readable.
func TestRedundancy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: 5, Conf: map[string]string{
		"ozone.scm.stale.node.interval": "5s", "ozone.scm.dead.node.interval": "10s",
		"hdds.scm.replication.thread.interval": "1s", "mini.om.replication.settle": "1s"}})
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("heals"), 40_000)
	s3.MustPut(t, "/heals", nil)
	names := make([]string, 20)
	for i := range names {
		names[i] = fmt.Sprintf("/heals/%d", i)
		s3.MustPut(t, names[i], body)
	}
	admin := func(args ...string) string {
		t.Helper()
		return c.Admin(t).Run("admin " + strings.Join(args, " "))
	}
	c.Datanodes[4].Kill()
	awaitHealed(t, admin, "a datanode killed", func() (string, bool) {
		var dead []struct{ ID string }
		if err := json.Unmarshal([]byte(admin("datanode", "list", "--node-state", "DEAD", "--json")), &dead); err != nil || len(dead) != 1 {
			return "", false
		}
		return dead[0].ID, true
	})
	for _, name := range names {
		s3.MustGet(t, name, body)
	}
	var list []struct{ ID, OpState string }
	if err := json.Unmarshal([]byte(admin("datanode", "list", "--node-state", "HEALTHY", "--json")), &list); err != nil {
		t.Fatalf("decoding the list: got error %v, want none", err)
	} else if len(list) != 4 {
		t.Fatalf("healthy datanodes: got %v, want 4", list)
	}
	leaver := list[0].ID
	admin("datanode", "decommission", leaver)
	awaitHealed(t, admin, "a datanode decommissioned", func() (string, bool) {
		return leaver, strings.Contains(admin("datanode", "list", "--node-id", leaver), "Operational State: DECOMMISSIONED")
	})
	for _, name := range names {
		s3.MustGet(t, name, body)
	}
}

// awaitHealed waits until a datanode is gone and every container with blocks is on three others. Closed
// containers must also be healthy.
func awaitHealed(t *testing.T, admin func(...string) string, what string, gone func() (node string, ok bool)) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(admin("container", "report"), admin("datanode", "list"))
		}
	}()
	testenv.EventuallyWithin(t, harness.HealedWithin, what+", and the containers are healed", func() (any, bool) {
		node, ok := gone()
		out := admin("container", "list", "--all")
		return out, ok && healed(t, out, node)
	})
}

func healed(t *testing.T, list, without string) bool {
	t.Helper()
	var containers []struct {
		State, Health  string
		NumberOfBlocks uint64
		Datanodes      []string
	}
	if err := json.Unmarshal([]byte(list), &containers); err != nil {
		t.Fatal(err)
	}
	full := 0
	for _, c := range containers {
		if c.NumberOfBlocks == 0 {
			continue
		}
		if slices.Contains(c.Datanodes, without) || len(c.Datanodes) != 3 || c.State == "CLOSING" ||
			c.State == "CLOSED" && c.Health != "HEALTHY" {
			return false
		}
		full++
	}
	return full > 0
}

package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// The machine of one of three oms is installed again, and om runs before the settings of the cluster are
// there. It leads a new cluster at an address that all servers know. They must not believe it, and with the
// right settings it must not bring its metadata into the cluster.
func TestOMOfAnotherCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, body := t.TempDir(), []byte("kept")
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, OMs: 3})
	s3 := s3raw.New(c.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket/before", body)

	om, own := c.OMs[0], filepath.Join(dir, c.OMs[0].Name)
	settings := om.Args
	check(t, om.Stop())
	check(t, os.RemoveAll(own))
	om.Args = append(slices.Clone(settings), "-D", "ozone.om.nodes."+harness.Service+"="+om.Name)
	om.MustStart(t)
	c.S3G.Kill() // it has to find its cluster again
	c.S3G.MustStart(t)
	s3.MustGet(t, "/bucket/before", body)
	s3.MustPut(t, "/bucket/during", body)

	check(t, om.Stop())
	om.Args = settings
	check(t, om.Start())
	if err := om.WaitReady(t.Context()); err == nil {
		t.Error("with the metadata of another cluster: got no error, want one")
	} else if !strings.Contains(err.Error(), "it ended") {
		t.Errorf("with the metadata of another cluster: got error %q, want it to contain %q", err, "it ended")
	}
	if tail := om.Tail(2 << 10); !strings.Contains(tail, "but om2 and om3 belong to cluster CID-") {
		t.Errorf("it says:\n%s", tail)
	}
	om.Kill()
	check(t, os.RemoveAll(own))
	om.MustStart(t)
	waitVoters(t, c, 3)
	s3.MustGet(t, "/bucket/during", body)
	for _, p := range c.Datanodes {
		if err := p.WaitReady(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

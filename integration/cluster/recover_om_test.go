package cluster

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestTwoOfThreeOMsAreLost recovers from the loss of two of three oms. The survivor never leads by
// itself. After "ozone admin om recover" and "adopt" it leads and has everything that was acknowledged, and the
// others join it with empty directories. If a lost om comes back, its old state has no effect.
func TestTwoOfThreeOMsAreLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, OMs: 3})
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("survives"), 5000)
	s3.MustPut(t, "/recovered", nil)
	s3.MustPut(t, "/recovered/before", body)
	waitVoters(t, c, 3)
	ozone := func(args ...string) (string, error) { return adminOM(t, c, args...) }
	survivor, err := c.WaitLeader(t.Context()) // it has everything that was acknowledged
	check(t, err)
	own := filepath.Join(dir, c.OMs[survivor].Name)
	if out, err := ozone("recover", "--dir", own, "--yes"); err == nil {
		t.Fatalf("a running om was recovered:\n%s", out)
	}
	var lost []*harness.Process
	for i, om := range c.OMs {
		om.Kill()
		if i != survivor {
			lost = append(lost, om)
			check(t, os.Rename(filepath.Join(dir, om.Name), filepath.Join(dir, "lost-"+om.Name)))
		}
	}
	if out, err := ozone("recover", "--dir", own); err == nil { // its input has no "yes"
		t.Fatalf("recovered without confirmation:\n%s", out)
	}
	if out, err := ozone("recover", "--dir", own, "--yes"); err != nil {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	c.OMs[survivor].MustStart(t)
	adopt(t, c)
	s3.MustGet(t, "/recovered/before", body)
	s3.MustPut(t, "/recovered/alone", body)
	for _, om := range lost {
		om.MustStart(t)
	}
	waitVoters(t, c, 3)
	s3.MustPut(t, "/recovered/three", body)
	c.Admin(t).AwaitPassedCheck()

	// One of the lost oms is found, and started with its old directory.
	found := lost[0]
	check(t, found.Stop())
	check(t, os.RemoveAll(filepath.Join(dir, found.Name)))
	check(t, os.Rename(filepath.Join(dir, "lost-"+found.Name), filepath.Join(dir, found.Name)))
	check(t, found.Start())
	s3.MustPut(t, "/recovered/beside", body)
	for _, name := range []string{"before", "alone", "three", "beside"} {
		s3.MustGet(t, "/recovered/"+name, body)
	}
}

// TestEveryOMIsLost continues with a backup. One om is restored, and the others join it. The gateway is
// not restarted, and has allocated blocks that the backup does not know.
func TestEveryOMIsLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, backups := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, OMs: 3})
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("restored"), 5000)
	s3.MustPut(t, "/restored", nil)
	if out, err := adminOM(t, c, "backup", backups); err != nil {
		t.Fatalf("backup: got error %v, want none\n%v", err, out)
	} else if !strings.Contains(out, "verified") {
		t.Fatalf("backup: output: got %q, want it to contain %q", out, "verified")
	}
	s3.MustPut(t, "/restored/unknown", body) // in a container that the backup does not know
	for _, om := range c.OMs {
		om.Kill()
		check(t, os.RemoveAll(filepath.Join(dir, om.Name)))
	}
	first := c.OMs[0]
	if out, err := adminOM(t, c, "restore", backups, "--to", filepath.Join(dir, first.Name), "--id", "om7"); err == nil {
		t.Errorf("restored for an om that does not exist:\n%s", out)
	}
	if out, err := adminOM(t, c, "restore", backups, "--to", filepath.Join(dir, first.Name), "--id", first.Name); err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	first.MustStart(t)
	adopt(t, c)
	for _, om := range c.OMs[1:] {
		om.MustStart(t)
	}
	waitVoters(t, c, 3)
	if status, err := s3.Put("/restored/new-0", body); err != nil {
		t.Errorf("the first PUT: got error %v, want none", err)
	} else if status != http.StatusOK && status != http.StatusServiceUnavailable {
		t.Errorf("the first PUT: got status %v, want 200, or 503, which every SDK retries", status)
	}
	for i := range 20 {
		s3.MustPut(t, fmt.Sprintf("/restored/new-%d", i), body)
	}
	for i := range 20 {
		s3.MustGet(t, fmt.Sprintf("/restored/new-%d", i), body)
	}
	if status, _, err := s3.Get("/restored/unknown"); err != nil {
		t.Errorf("an object that the backup does not know: got error %v, want none", err)
	} else if status != http.StatusNotFound {
		t.Errorf("an object that the backup does not know: status: got %v, want %v", status, http.StatusNotFound)
	}
	c.Admin(t).AwaitPassedCheck()
}

// adopt runs "ozone admin om adopt" as soon as the recovered om leads.
func adopt(t *testing.T, c *harness.Store) {
	t.Helper()
	_, err := c.WaitLeader(t.Context())
	check(t, err)
	out, err := adminOM(t, c, "adopt", "--discard-newer")
	if err != nil {
		t.Fatalf("adopt: got error %v, want none\n%v", err, out)
	}
	if !strings.Contains(out, "Adopted 3 datanodes") {
		t.Fatalf("adopt: output: got %q, want it to contain %q", out, "Adopted 3 datanodes")
	}
}

// adminOM runs ozone admin om.
func adminOM(t *testing.T, c *harness.Store, args ...string) (string, error) {
	t.Helper()
	return c.Admin(t).Output("admin om " + strings.Join(args, " "))
}

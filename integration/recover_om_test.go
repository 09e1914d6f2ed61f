package integration

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestTwoOfThreeOMsAreLost recovers from the loss of two of three oms. The survivor never leads by
// itself. After "ozone admin om recover" and "adopt" it leads and has everything that was acknowledged, and the
// others join it with empty directories. If a lost om comes back, its old state has no effect.
func TestTwoOfThreeOMsAreLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	c := Start(t, Options{Bin: programs(t), Dir: dir, OMs: 3})
	s3 := &plainS3{endpoint: c.Endpoint, http: &http.Client{Timeout: requestTimeout}}
	body := bytes.Repeat([]byte("survives"), 5000)
	mustPut(t, s3, "/recovered", nil)
	mustPut(t, s3, "/recovered/before", body)
	waitVoters(t, c, 3)
	ozone := func(args ...string) (string, error) { return adminOM(t, c, args...) }
	survivor, err := c.WaitLeader(t.Context()) // it has everything that was acknowledged
	check(t, err)
	own := filepath.Join(dir, c.OMs[survivor].Name)
	if out, err := ozone("recover", "--dir", own, "--yes"); err == nil {
		t.Fatalf("a running om was recovered:\n%s", out)
	}
	var lost []*Process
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
	start(t, c.OMs[survivor])
	adopt(t, c)
	mustGet(t, s3, "/recovered/before", body)
	mustPut(t, s3, "/recovered/alone", body)
	for _, om := range lost {
		start(t, om)
	}
	waitVoters(t, c, 3)
	mustPut(t, s3, "/recovered/three", body)
	operatorOf(t, c).awaitPassedCheck()

	// One of the lost oms is found, and started with its old directory.
	found := lost[0]
	check(t, found.Stop())
	check(t, os.RemoveAll(filepath.Join(dir, found.Name)))
	check(t, os.Rename(filepath.Join(dir, "lost-"+found.Name), filepath.Join(dir, found.Name)))
	check(t, found.Start())
	mustPut(t, s3, "/recovered/beside", body)
	for _, name := range []string{"before", "alone", "three", "beside"} {
		mustGet(t, s3, "/recovered/"+name, body)
	}
}

// TestEveryOMIsLost continues with a backup. One om is restored, and the others join it. The gateway is
// not restarted, and has allocated blocks that the backup does not know.
func TestEveryOMIsLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir, backups := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	c := Start(t, Options{Bin: programs(t), Dir: dir, OMs: 3})
	s3 := &plainS3{endpoint: c.Endpoint, http: &http.Client{Timeout: requestTimeout}}
	body := bytes.Repeat([]byte("restored"), 5000)
	mustPut(t, s3, "/restored", nil)
	if out, err := adminOM(t, c, "backup", backups); err != nil || !strings.Contains(out, "verified") {
		t.Fatalf("backup: %v\n%s", err, out)
	}
	mustPut(t, s3, "/restored/unknown", body) // in a container that the backup does not know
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
	start(t, first)
	adopt(t, c)
	for _, om := range c.OMs[1:] {
		start(t, om)
	}
	waitVoters(t, c, 3)
	if status, err := s3.put("/restored/new-0", body); err != nil || status != http.StatusOK && status != http.StatusServiceUnavailable {
		t.Errorf("the first PUT: status %d, %v", status, err) // 503 is repeated by every SDK
	}
	for i := range 20 {
		mustPut(t, s3, fmt.Sprintf("/restored/new-%d", i), body)
	}
	for i := range 20 {
		mustGet(t, s3, fmt.Sprintf("/restored/new-%d", i), body)
	}
	if status, _, err := s3.get("/restored/unknown"); err != nil || status != http.StatusNotFound {
		t.Errorf("an object that the backup does not know: status %d, %v", status, err)
	}
	operatorOf(t, c).awaitPassedCheck()
}

// adopt runs "ozone admin om adopt" as soon as the recovered om leads.
func adopt(t *testing.T, c *Cluster) {
	t.Helper()
	_, err := c.WaitLeader(t.Context())
	check(t, err)
	if out, err := adminOM(t, c, "adopt", "--discard-newer"); err != nil || !strings.Contains(out, "Adopted 3 datanodes") {
		t.Fatalf("adopt: %v\n%s", err, out)
	}
}

// adminOM runs ozone admin om.
func adminOM(t *testing.T, c *Cluster, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()
	var all []string
	for _, d := range c.Settings {
		all = append(all, "-D", d)
	}
	all = append(all, "admin", "om")
	out, err := exec.CommandContext(ctx, filepath.Join(programs(t), "ozone"), append(all, args...)...).CombinedOutput()
	return string(out), err
}

package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestLostAndDamagedOM deletes the directory of one of three oms, and later damages it. The om must not
// vote with that state. It asks the other oms, joins them again as a new member, and keeps the damaged
// state. Then it must count: the cluster works with it and without one of the others.
func TestLostAndDamagedOM(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, OMs: 3})
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("lost"), 5000)
	s3.MustPut(t, "/lost", nil)
	for i, harm := range []struct {
		name   string
		do     func(dir string) error
		asides int
	}{
		{"wiped", os.RemoveAll, 0},
		{"log damaged", scribbleLog, 1},
	} {
		leader, err := c.WaitLeader(t.Context())
		check(t, err)
		victim := (leader + 1 + i%2) % 3
		before := fmt.Sprintf("/lost/before-%d", i)
		s3.MustPut(t, before, body)
		check(t, c.OMs[victim].Stop())
		s3.MustPut(t, before+"-more", body)
		own := filepath.Join(dir, c.OMs[victim].Name)
		check(t, harm.do(own))
		c.OMs[victim].MustStart(t)
		waitVoters(t, c, 3)
		asides, err := filepath.Glob(filepath.Join(own, "damaged-*"))
		check(t, err)
		if len(asides) < harm.asides {
			t.Errorf("%s: %v is all that is kept aside", harm.name, asides)
		}
		// Now it must count.
		leader, err = c.WaitLeader(t.Context())
		check(t, err)
		other := 3 - leader - victim
		if leader == victim {
			other = (victim + 1) % 3
		}
		c.OMs[other].Kill()
		s3.MustPut(t, before+"-after", body)
		for _, name := range []string{before, before + "-more", before + "-after"} {
			s3.MustGet(t, name, body)
		}
		c.OMs[other].MustStart(t)
		waitVoters(t, c, 3)
	}
	// With damage and no peer to ask, om refuses to start with a one-line message, and moves nothing.
	for _, om := range c.OMs {
		check(t, om.Stop())
	}
	own := filepath.Join(dir, c.OMs[0].Name)
	check(t, scribbleLog(own))
	check(t, c.OMs[0].Start())
	if err := c.OMs[0].WaitReady(t.Context()); err == nil {
		t.Error("an om with damage, alone: got no error, want one")
	} else if !strings.Contains(err.Error(), "it ended") {
		t.Errorf("an om with damage, alone: got error %q, want it to contain %q", err, "it ended")
	}
	if tail := c.OMs[0].Tail(2 << 10); !strings.Contains(tail, "no leader of the other metadata servers was found") {
		t.Errorf("it says:\n%s", tail)
	}
	if _, err := os.Stat(filepath.Join(own, "log")); err != nil {
		t.Errorf("the damaged log was moved: %v", err)
	}
}

// scribbleLog overwrites parts of every file of an om's log.
func scribbleLog(dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "log", "*"))
	if err != nil || len(files) == 0 {
		return fmt.Errorf("no log in %s: %w", dir, err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		for i := 0; i < len(b); i += 64 {
			b[i] ^= 0xff
		}
		if err := os.WriteFile(f, b, 0o600); err != nil {
			return err
		}
	}
	return nil
}

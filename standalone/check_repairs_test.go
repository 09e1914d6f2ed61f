package standalone

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/check"
)

// startWithVictim starts a store that repairs at once. Each datanode gets one log, for the object "victim".
func startWithVictim(t *testing.T, datanodes int, scheme string, body []byte) (c *Cluster, logs []string) {
	t.Helper()
	c = start(t, Options{DataDir: t.TempDir(), Datanodes: datanodes, Conf: set(t, map[string]string{
		"mini.om.encoding.default": scheme, "mini.om.replication.settle": "0s",
		"hdds.scm.replication.thread.interval": "200ms",
	})})
	openBucket(t, c)
	do(t, "PUT", c.Endpoint()+"/bucket/victim", body)
	logs, _ = filepath.Glob(filepath.Join(c.DataDir(), "datanode-*", "containers", "*.log"))
	for _, path := range logs {
		awaitMark(t, path)
	}
	return c, logs
}

func awaitPassedCheck(t *testing.T, c *Cluster) {
	t.Helper()
	testenv.Eventually(t, "the check passes again", func() bool {
		return isWhole(runCheck(t, c, client.CheckOptions{ReadData: true}))
	})
}

// flipUnits damages units of the first chunk in a log.
func flipUnits(t *testing.T, path string, units ...int) {
	t.Helper()
	for _, unit := range units {
		if err := flipBit(path, int64(unit)*format.Unit+format.Unit/2); err != nil {
			t.Fatal(err)
		}
	}
}

// Each unit has just enough good copies, so each repair also needs the log that it repairs.
func TestScatteredDamageHeals(t *testing.T) {
	testenv.Long(t)
	for scheme, units := range map[string][][]int{"none": {{0, 1}, {1, 2}, {0, 2}}, "rs-2-1-1024k": {{0}, {1}, {2}}} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			c, logs := startWithVictim(t, 3, scheme, randomBody(1, 2<<20+77))
			for i, path := range logs {
				flipUnits(t, path, units[i]...)
			}
			r := runCheck(t, c, client.CheckOptions{ReadData: true})
			wantFinding(t, r, check.KindDamagedCopy, "victim")
			if r.DeletionsStopped {
				t.Errorf("nothing is lost, but the check finds %v", r)
			}
			awaitPassedCheck(t, c)
		})
	}
}

func TestTheOnlyLogIsWrittenAgain(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	body := randomBody(1, 1000)
	c, logs := startWithVictim(t, 1, "none", body)
	if err := testenv.DeleteInUse(filepath.Dir(logs[0])); err != nil {
		t.Fatal(err)
	}
	awaitPassedCheck(t, c)
	logWith(t, c.DataDir(), body)
}

func TestAnIncompleteCheckDoesNotResumeDeletions(t *testing.T) {
	t.Parallel()
	c, _ := startWithVictim(t, 3, "none", randomBody(1, format.Unit))
	plantUnknownContainer(t, c)
	if err := errors.Join(c.Close(), os.RemoveAll(filepath.Join(c.DataDir(), datanodeName(3)))); err != nil {
		t.Fatal(err)
	}
	c = start(t, Options{DataDir: c.DataDir(), Datanodes: 2})
	for range 2 {
		if r := runCheck(t, c, client.CheckOptions{}); !r.DeletionsStopped {
			t.Fatalf("without a datanode, the check finds %v", r)
		}
	}
}

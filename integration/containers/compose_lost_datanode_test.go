package containers

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

const lostContent = "written before the loss"

// The volume of the only datanode is lost while the cluster is down.
func TestComposeAdviceAfterTheOnlyCopyIsLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startWithOneObject(t, "1")
	c.run("down")
	c.shell("docker volume rm " + c.project + "_datanode-data")
	c.up()

	c.decommissionAsAdvised()
	c.awaitStatus("Restore the objects from a copy, or delete them")
	c.run("exec", "-T", "om", "ozone", "sh", "key", "delete", "/s3v/bucket1/key")
	c.awaitStatus("A purge ends it sooner")
	c.run("exec", "-T", "om", "ozone", "sh", "bucket", "purge-history", "/s3v/bucket1", "--yes")
	c.awaitStatus("Healthy.\n")

	s3 := c.gateway("s3g")
	s3.MustPut(t, "/bucket1/key", []byte("new"))
	s3.MustGet(t, "/bucket1/key", []byte("new"))
}

// The folder of one of three datanodes is lost while that datanode runs.
func TestComposeAdviceAfterOneOfThreeCopiesIsLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startWithOneObject(t, "3")
	c.run("exec", "-T", "datanode", "mv", "/data/hdds/slot-1", "/data/lost")
	c.awaitStatus("4 datanodes") // Docker has restarted the datanode

	c.decommissionAsAdvised()
	c.awaitStatus("Healthy.\n")
	c.gateway("s3g").MustGet(t, "/bucket1/key", []byte(lostContent))
}

// startWithOneObject starts compose/ozones3 with a number of copies, and stores /bucket1/key.
func startWithOneObject(t *testing.T, copies string) *compose {
	testenv.Need(t, "docker", "docker-compose")
	c := prepareCompose(t, "ozones3", harness.WithFreePorts)
	c.write(".env", "OZONE_REPLICATION_FACTOR="+copies)
	c.write("docker-config", c.read("docker-config")+"OZONE-SITE.XML_ozone.scm.dead.node.interval=20s\n")
	c.up()
	s3 := c.gateway("s3g")
	s3.MustPut(t, "/bucket1", nil)
	s3.MustPut(t, "/bucket1/key", []byte(lostContent))
	return c
}

// decommissionAsAdvised takes a command and the id of the datanode that is down from the status, and runs the command.
func (c *compose) decommissionAsAdvised() {
	c.t.Helper()
	downID := regexp.MustCompile(`1 datanode down\n +\S+ \((\S+)\)`)
	var status string
	testenv.EventuallyWithin(c.t, 2*time.Minute, "a datanode is down", func() (any, bool) {
		status, _ = c.try("exec", "-T", "om", "ozone", "admin", "status") // an error is in the output
		return status, downID.MatchString(status)
	})
	for _, useless := range []string{"datanode=", "OZONE_REPLICATION_FACTOR"} {
		if strings.Contains(status, useless) {
			c.t.Errorf("the status asks for more datanodes with %q:\n%s", useless, status)
		}
	}
	advised := regexp.MustCompile(`"(ozone admin datanode decommission) ID"`).FindStringSubmatch(status)
	if advised == nil {
		c.t.Fatalf("the status names no command that gives up the datanode:\n%s", status)
	}
	c.shell("docker-compose exec -T om " + advised[1] + " " + downID.FindStringSubmatch(status)[1])
}

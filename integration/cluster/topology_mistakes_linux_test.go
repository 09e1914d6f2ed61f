package cluster

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The topology names the mount points, but the server has its data one level below.
func TestLineThatMissesTheServerFormsNoStore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1)
	first, server, third := c.all[0], c.all[1], c.all[2]
	data := server.Path("disk1/data")
	server.start(data)
	c.wantServing(server)
	server.stop()

	first.start(c.line())
	third.start(c.line())
	server.refuses(server.Host+" has a store in "+data+",", c.line())
	if files := slices.Concat(first.Files(), server.Files(), third.Files()); !slices.Equal(files, []string{data}) {
		t.Fatalf("after the refusal, the disks have %v", files)
	}

	t.Log("the operator does want an empty store")
	check(t, os.WriteFile(server.Path("disk1/new"), nil, 0o600))
	server.start(c.line())
	c.wantServing(c.all...)
}

func TestReplacementWithOtherFolders(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1)
	replaced, survivor := c.all[0], c.all[1]
	for _, m := range c.all {
		m.start(quickRepairs + c.line())
	}
	c.wantServing(c.all...)
	survivor.createUserAndBucket()
	survivor.write()
	survivor.await("admin ok-to-stop " + replaced.Host)
	replaced.Destroy()

	folder := replaced.Path("disk1/other")
	line := quickRepairs + strings.Replace(c.line(), replaced.Folders(), folder, 1)
	replaced.refuses(`create an empty file "new" in `+folder, line)
	check(t, os.Mkdir(folder, 0o700))
	check(t, os.WriteFile(folder+"/new", nil, 0o600))
	replaced.start(line)
	c.wantServing(replaced)
	replaced.await("admin status --check", "3 datanodes", "Healthy. Survives the loss of any 1 disk or 1 machine")

	t.Log("a survivor gets the new line without an outage")
	replaced.await("admin ok-to-stop " + survivor.Host)
	survivor.stop()
	replaced.readAll()
	survivor.start(line)
	c.wantServing(survivor)
}

// A member may start with another root password, because the machines get a new one in turn.
func TestStatusWarnsOfDifferentRootPasswords(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1)
	for _, m := range c.all {
		m.start(c.line())
	}
	c.wantServing(c.all...)
	changePassword := func(machines ...*serverMachine) {
		for _, m := range machines {
			m.stop()
			m.start(c.line(), "MINIO_ROOT_PASSWORD=another-password")
			c.wantServing(m)
		}
	}
	changePassword(c.all[2])
	quotes := advice.Quotes{"root-credentials-differ": "the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD"}
	advice.Status{Problems: c.all[2].problems}.Follow(t, quotes, func() { changePassword(c.all[:2]...) })
}

// problems returns the kinds and the advice of the problems in the status.
func (m *serverMachine) problems() (all []*ompb.Problem, _ error) {
	var status struct {
		Problems []struct{ Kind, Action string }
	}
	err := json.Unmarshal([]byte(m.await("admin status --json")), &status)
	for _, p := range status.Problems {
		all = append(all, &ompb.Problem{Kind: p.Kind, Action: p.Action})
	}
	return all, err
}

func TestGrowingServerNamesItsMissingDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 2, 1, 1)
	server := c.all[0]
	server.start(server.Folders())
	c.wantServing(server)
	server.stop()
	for _, name := range server.Files() {
		if strings.HasPrefix(name, server.Path("disk2")) {
			check(t, os.RemoveAll(name))
		}
	}
	for _, m := range c.all[1:] {
		m.start(c.line())
	}
	server.refuses("only with all its disks, but lacks "+server.Path("disk2"), c.line())
}

// addNamesake returns a machine that takes itself for m, while the other machines reach m, and the topology for it.
func (m *serverMachine) addNamesake() (namesake *serverMachine, line string) {
	line = m.line()
	namesake = m.addMachine(len(m.Disks))
	m.all = m.all[:len(m.all)-1]
	args := m.net.Command(namesake.Name, "sh", "-ec",
		"echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore; ip addr add "+m.Host+"/32 dev lo")
	check(m.t, exec.Command(args[0], args[1:]...).Run())
	return namesake, strings.Replace(line, m.Folders(), namesake.Folders(), 1)
}

func TestReplacedMachineBootsOnceMore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1)
	first, second, third := c.all[0], c.all[1], c.all[2]
	old, oldLine := third.addNamesake()
	for _, m := range c.all {
		m.start(quickRepairs + c.line())
	}
	c.wantServing(c.all...)
	first.createUserAndBucket()
	first.write()
	third.stop()
	check(t, exec.Command("cp", "-aT", third.Path("disk1"), old.Path("disk1")).Run())
	third.Destroy()

	t.Log("the old machine waits while its name leads nowhere, and stops when the replacement answers")
	old.start(oldLine)
	old.awaitLog("does not reach this machine")
	third.start(quickRepairs + c.line())
	old.awaitExit("another machine has this name")
	first.await("admin status --check", "3 datanodes")

	t.Log("the old machine starts while it reaches no other")
	check(t, c.net.Cut(old.Name, harness.Drop, first.Name, second.Name))
	old.start(oldLine)
	old.awaitLog("waiting: ")
	check(t, c.net.Heal())
	old.awaitExit("another machine has this name")
	first.await("admin status --check", "3 datanodes")

	t.Log("the status does not hide a machine that is out of service")
	first.await("admin datanode decommission --force " + third.Host)
	quotes := advice.Quotes{"machine-decommissioned": "ozone admin datanode recommission HOST"}
	advice.Status{Problems: first.problems}.Follow(t, quotes, func() {
		first.await("admin datanode recommission " + third.Host)
	})
	first.await("admin ok-to-stop " + second.Host)
	second.stop()
	first.write()
	third.readAll()
}

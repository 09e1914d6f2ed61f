package disks

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

var everyPair = flag.Bool("erasure.pairs", false, "TestAnyTwoOfFourDisks loses every pair of disks, not two of them")

// quickEncoding returns settings with which a store does within seconds what usually takes minutes.
func quickEncoding() map[string]string {
	return map[string]string{
		"mini.om.encoding.after": "0s", "mini.om.encoding.min.size": "0", "hdds.heartbeat.interval": "200ms",
		"hdds.scm.replication.thread.interval": "300ms", "mini.om.replication.settle": "1s",
		"ozone.om.block.deleting.grace": "1s", "ozone.block.deleting.service.interval": "500ms",
		"ozone.scm.stale.node.interval": "3s", "ozone.scm.dead.node.interval": "5s", "ozone.scm.block.size": "1MB",
		"mini.om.undo.window": "0s",
		// On a busy machine, a write may be repeated in another container. Its first block takes space until then.
		"ozone.om.open.key.expire.threshold": "30s", "mini.datanode.quarantine": "1s",
	}
}

// encoding is a part of the output of "ozone admin container report".
type encoding struct {
	Replicated, Waiting, Encoded, Degraded struct{ Containers, Bytes, DiskBytes int64 }
	SavedBytes                             int64
}

// awaitEncoding waits until the report about containers is as wanted.
func awaitEncoding(o harness.Operator, what string, done func(encoding) bool) {
	o.T.Helper()
	o.Await(what, func() bool {
		var report struct{ Encoding encoding }
		return o.Read("admin container report --json", &report) && done(report.Encoding)
	})
}

// awaitEncoded waits until at least so many bytes are encoded, and no container waits or is degraded.
func awaitEncoded(o harness.Operator, what string, least int64) {
	o.T.Helper()
	awaitEncoding(o, what, func(e encoding) bool {
		return e.Encoded.Bytes >= least && e.Waiting.Containers+e.Degraded.Containers == 0
	})
}

// storedFiles returns the files with replicas and shards below dir, and the space that they take.
func storedFiles(dir string) (paths []string, space int64) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // files come and go
		if folder := filepath.Base(filepath.Dir(path)); err == nil && (folder == "containers" || folder == "encoded") {
			if info, err := d.Info(); err == nil {
				paths, space = append(paths, path), space+info.Sys().(*syscall.Stat_t).Blocks*512
			}
		}
		return nil
	})
	return paths, space
}

// awaitSpace waits until replicas and shards take at most factor times the size of the objects, and 1 MiB for the
// headers, indexes and last pages of their files.
func awaitSpace(o harness.Operator, dir string, factor float64, of s3raw.Objects) {
	o.T.Helper()
	o.Await(fmt.Sprintf("%.2f times the size", factor), func() bool {
		_, space := storedFiles(dir)
		return float64(space) <= factor*float64(of.Size())+1<<20
	})
}

// TestAnyTwoOfFourDisks gives a store with one folder three more. It must encode its old data without a command.
// Then it loses two disks, one with the newest metadata perhaps, and after they were replaced the other two.
// It goes on only when the operator says that they are lost, with the command that it names.
func TestAnyTwoOfFourDisks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, stored := t.TempDir(), s3raw.Objects{}
	disk := func(i int) string { return fmt.Sprintf("%s/disk%d", dir, i+1) }
	var args []string
	for key, value := range quickEncoding() {
		args = append(args, "-D", key+"="+value)
	}
	store := harness.StartServer(t, disk(0), args...)
	s3 := s3raw.New(store.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	stored.Put(t, s3, "/bucket/old", 16)
	check(t, store.Stop())
	var admin harness.Operator
	restart := func() {
		store = harness.StartServer(t, dir+"/disk{1...4}", args...)
		s3.Endpoint, admin = store.Endpoint, store.Admin(t)
	}
	restart()
	encoded := stored.Size()
	awaitEncoded(admin, "encoded", encoded)
	awaitSpace(admin, dir, 2.05, stored)
	admin.Run("admin status", "erasure coding (rs-2-2-1024k) saves")
	waitWhole(t, store.OMAddress)

	order := testenv.Rand(t).Perm(4)
	pairs := [][2]int{{0, 1}, {2, 3}}
	if *everyPair {
		pairs = append(pairs, [2]int{0, 2}, [2]int{1, 3}, [2]int{0, 3}, [2]int{1, 2})
	}
	for i, pair := range pairs {
		stored.Put(t, s3, fmt.Sprintf("/bucket/last%d-", i), 1) // acknowledged just before the loss
		admin.AwaitOutput(fmt.Sprintf("debug replicas verify s3v/bucket/last%d-0", i), `"pass" : true`)
		stored[fmt.Sprintf("/bucket/empty%d", i)] = nil
		s3.MustPut(t, fmt.Sprintf("/bucket/empty%d", i), nil)
		check(t, store.Stop())
		t.Logf("losing %s and %s", disk(order[pair[0]]), disk(order[pair[1]]))
		for _, lost := range pair {
			check(t, os.RemoveAll(disk(order[lost])))
		}
		admin.Run(refusedWithHalfOfTheDisks(t, dir+"/disk{1...4}") + " --yes")
		restart()
		stored.Verify(t, s3)
		waitWhole(t, store.OMAddress)
		awaitEncoding(admin, "rebuilt", func(e encoding) bool { return e.Encoded.Bytes >= encoded && e.Degraded.Containers == 0 })
	}
	stored.Verify(t, s3)
	check(t, store.Stop()) // om ends with it, before its folder is removed
}

// refusedWithHalfOfTheDisks starts a store of which two disks may only be absent. If it went on, the other two could
// do the same at the next start. It returns the arguments of the command that the refusal names.
func refusedWithHalfOfTheDisks(t *testing.T, dirs string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, filepath.Join(harness.Programs(t), "ozone"), "server", dirs,
		"--address", "127.0.0.1:0", "-D", "ozone.om.address=127.0.0.1:0", "-D", "ozone.security.enabled=false").CombinedOutput()
	command := regexp.MustCompile(`admin disk recover \S+ \S+`).Find(out)
	if ctx.Err() != nil {
		t.Fatalf("the server keeps running with half of the disks, want a refusal:\n%s", out)
	}
	if err == nil {
		t.Fatalf("the start with half of the disks has ended without an error, want one:\n%s", out)
	}
	if command == nil {
		t.Fatalf("want the command \"admin disk recover\" in:\n%s", out)
	}
	return string(command)
}

// TestStripesAtOnce: with default settings, large objects take 1.5 times their size as soon as they are acknowledged,
// and any two disks may be lost at that moment.
func TestStripesAtOnce(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir, stored := t.TempDir(), s3raw.Objects{}
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Dir: dir, Datanodes: 6,
		Conf: map[string]string{"mini.om.encoding.default": "auto"}})
	s3 := s3raw.New(c.Endpoint)
	admin := c.Admin(t)
	admin.AwaitOutput("admin container report", "auto stands for rs-4-2-1024k")
	s3.MustPut(t, "/bucket", nil)
	for i, size := range []int{1 << 20, 5 << 20, 13<<20 + 1, 40_000, 1000} {
		name := fmt.Sprint("/bucket/", i)
		stored[name] = s3raw.RandomBytes(size)
		s3.MustPut(t, name, stored[name])
	}
	// On a busy machine a datanode may be too slow for a write. That closes a container, and takes more space.
	_, space := storedFiles(dir)
	if admin.Run("admin container list --all --state CLOSING")+admin.Run("admin container list --all --state CLOSED") == "[]\n[]\n" {
		if float64(space) > 1.55*float64(stored.Size()) {
			t.Errorf("%d bytes take %d", stored.Size(), space)
		}
	} else {
		t.Log("a datanode was too slow")
		admin.AwaitOutput("debug replicas verify /s3v/bucket", `"pass" : true`)
	}
	for _, i := range testenv.Rand(t).Perm(6)[:2] {
		c.Datanodes[i].Kill()
	}
	stored.Verify(t, s3)
	stored.Put(t, s3, "/bucket/degraded", 4)
	stored.Verify(t, s3)
}

// encodedCluster is a cluster with a bucket whose data are encoded as 3+2.
type encodedCluster struct {
	*harness.Store
	harness.Operator
	dir    string
	s3     *s3raw.Client
	stored s3raw.Objects
}

// TestErasureCoding takes the data of one bucket through everything that an operator does, and that can happen to
// them. Each step needs the earlier ones.
func TestErasureCoding(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := &encodedCluster{dir: t.TempDir(), stored: s3raw.Objects{}}
	conf := quickEncoding()
	conf["mini.s3g.storage.classes"] = "STANDARD_IA=rs-2-1-1024k"
	conf["hdds.container.scrub.data.scan.interval"], conf["hdds.container.scrub.volume.bytes.per.second"] = "3s", "50MB"
	c.Store = harness.Start(t, harness.Options{Kind: harness.Separate, Dir: c.dir, Datanodes: 6, Conf: conf,
		Env: func(process string) []string { // two datanodes in each rack
			return []string{fmt.Sprintf(rackVariable+"/rack%d", process[len(process)-1]%3)}
		}})
	c.s3 = s3raw.New(c.Endpoint)
	for _, step := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"convert", c.convert}, {"two shards lost", c.loseTwo}, {"three shards lost", c.loseThree}, {"scrub", c.scrub},
		{"racks", c.moveRack}, {"maintenance", c.maintain}, {"decommission and balance", c.decommission},
		{"delete", c.delete}, {"storage class", c.storageClass}, {"back to replicas", c.convertBack},
		{"restore", c.restore},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			c.Operator = c.Admin(t)
			step.do(t)
			c.stored.Verify(t, c.s3)
		}) {
			return
		}
	}
	c.Admin(t).AwaitPassedCheck()
}

const (
	lockedKey    = "/data/locked"
	rackVariable = "OZONE-SITE.XML_mini.datanode.rack="
)

// send sends a request that must get the status.
func (c *encodedCluster) send(t *testing.T, want int, method, path string, body []byte, headers ...string) http.Header {
	t.Helper()
	sum := md5.Sum(body)
	headers = append(headers, "Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	resp := c.s3.Do(t.Context(), method, path, body, headers...)
	if resp.Err != nil {
		t.Fatalf("%v %v: got error %v, want none\n%s", method, path, resp.Err, resp.Body)
	}
	if resp.Status != want {
		t.Fatalf("%v %v: status: got %v, want %v\n%s", method, path, resp.Status, want, resp.Body)
	}
	return resp.Header
}

func (c *encodedCluster) convert(t *testing.T) {
	c.send(t, http.StatusOK, http.MethodPut, "/data", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true")
	for range 2 {
		body := s3raw.RandomBytes(70_000)
		header := c.send(t, http.StatusOK, http.MethodPut, lockedKey, body, "X-Amz-Object-Lock-Mode", "COMPLIANCE",
			"X-Amz-Object-Lock-Retain-Until-Date", "2099-01-01T00:00:00Z")
		c.stored[lockedKey+"?versionId="+header.Get("X-Amz-Version-Id")] = body
	}
	c.stored.Put(t, c.s3, "/data/key", 32)
	c.Run("admin container report", "ENCODED: 0")
	c.Run("sh bucket set-replication-config /s3v/data -t EC -r rs-3-2-1024k")
	c.Run("sh bucket info /s3v/data", `"replicationType" : "EC"`, `"data" : 3`)
	awaitEncoded(c.Operator, "encoded", c.stored.Size())
	awaitSpace(c.Operator, c.dir, 1.72, c.stored)
	c.Run("admin status", "erasure coding (rs-3-2-1024k) saves")
	c.Run("sh key info /s3v/data/key3", `"replicationType" : "EC"`)
	c.Run("admin container info "+c.largest().ID(), "Replication: EC/rs-3-2-1024k", "ReplicaIndex: 5")
	c.Run("debug replicas verify /s3v/data", `"pass" : true`)
}

// encodedContainer is a part of the output of "ozone admin container list".
type encodedContainer struct {
	ContainerID, UsedBytes int64
	Datanodes              []string // of the shards, in their order
}

func (c encodedContainer) ID() string { return fmt.Sprint(c.ContainerID) }

// encoded returns the encoded containers.
func (c *encodedCluster) encoded() (list []encodedContainer) {
	c.T.Helper()
	c.Await("a list", func() bool { return c.Read("admin container list --all -t EC", &list) })
	return list
}

func (c *encodedCluster) largest() encodedContainer {
	return slices.MaxFunc(c.encoded(), func(a, b encodedContainer) int { return int(a.UsedBytes - b.UsedBytes) })
}

// datanode returns the process of a datanode, and its rack.
func (c *encodedCluster) datanode(id string) (*harness.Process, string) {
	c.T.Helper()
	var list []struct{ HTTPAddress, NetworkLocation string }
	if !c.Read("admin datanode list --json --node-id "+id, &list) {
		c.T.Fatalf("listing datanode %v fails, want success", id)
	}
	if len(list) != 1 {
		c.T.Fatalf("datanodes with the id %v: got %v, want 1", id, len(list))
	}
	return c.Datanodes[slices.IndexFunc(c.Datanodes, func(p *harness.Process) bool { return p.HTTP == list[0].HTTPAddress })],
		list[0].NetworkLocation
}

// kill kills the datanodes with some shards of the largest container.
func (c *encodedCluster) kill(shards ...int) (killed []*harness.Process) {
	nodes := c.largest().Datanodes
	for _, shard := range shards {
		p, _ := c.datanode(nodes[shard])
		killed = append(killed, p)
	}
	for _, p := range killed {
		p.Kill()
	}
	return killed
}

// loseTwo loses two data shards. One is rebuilt on the sixth datanode, the other when its own returns without a disk.
func (c *encodedCluster) loseTwo(t *testing.T) {
	killed := c.kill(0, 2)
	c.stored.Verify(t, c.s3)
	c.AwaitStatus("degraded")
	for _, p := range killed {
		check(t, os.RemoveAll(filepath.Join(c.dir, p.Name, "containers")))
		p.MustStart(t)
	}
	c.Await("all shards on the disks", func() bool {
		_, space := storedFiles(c.dir)
		return space > c.stored.Size()*5/3
	})
	awaitEncoded(c.Operator, "rebuilt", c.stored.Size())
}

// loseThree loses one shard too many. The report must name all objects that are unreadable.
func (c *encodedCluster) loseThree(t *testing.T) {
	c.Run("admin replicationmanager stop") // shards must stay where they are while the report is read
	killed := c.kill(0, 3, 4)
	c.AwaitStatus("cannot be read")
	var unreadable, named []string
	c.Await("a report that names the unreadable objects", func() bool {
		var report struct {
			MissingObjects []struct{ Key, VersionID string }
		}
		named = nil
		c.Read("admin container report --json", &report)
		for _, o := range report.MissingObjects {
			named = append(named, "/data/"+o.Key)
			if "/data/"+o.Key == lockedKey {
				named[len(named)-1] += "?versionId=" + o.VersionID
			}
		}
		unreadable = c.unreadable(t)
		slices.Sort(named)
		t.Logf("%d objects are unreadable, %d named", len(unreadable), len(named))
		return len(named) > 0 && !slices.ContainsFunc(unreadable, func(name string) bool { return !slices.Contains(named, name) })
	})
	if len(unreadable) == 0 {
		t.Errorf("%d of %d objects cannot be read", len(unreadable), len(c.stored))
	}
	for _, p := range killed {
		p.MustStart(t)
	}
	c.Run("admin replicationmanager start")
	awaitEncoded(c.Operator, "whole again", c.stored.Size())
}

// unreadable returns the sorted names of the objects whose GET fails.
func (c *encodedCluster) unreadable(t *testing.T) (names []string) {
	failed := make(chan string)
	for name, want := range c.stored {
		go func() { // at once, because the gateway tries for a while
			status, got, err := c.s3.Get(name)
			if err == nil && status == http.StatusOK {
				if !bytes.Equal(got, want) {
					t.Errorf("GET %s returns other bytes", name)
				}
				name = ""
			}
			failed <- name
		}()
	}
	for range c.stored {
		if name := <-failed; name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// scrub damages a parity shard, which no client reads.
func (c *encodedCluster) scrub(t *testing.T) {
	p, _ := c.datanode(c.largest().Datanodes[4])
	files, _ := storedFiles(filepath.Join(c.dir, p.Name))
	var path string
	var good []byte
	for _, file := range files {
		if content, err := os.ReadFile(file); err == nil && strings.HasSuffix(file, "-3-2-4.log") && len(content) > len(good) {
			path, good = file, content
		}
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	_, err = f.WriteAt([]byte{^good[len(good)/2]}, int64(len(good)/2))
	check(t, err)
	check(t, f.Close())
	c.Await("the repair of "+path, func() bool {
		now, err := os.ReadFile(path)
		return os.IsNotExist(err) || bytes.Contains(now, good[len(good)/2:][:16]) // it may be rebuilt on the spare datanode
	})
	awaitEncoded(c.Operator, "repaired", c.stored.Size())
}

// moveRack moves a datanode into a rack that has two shards already. One shard has to leave it.
func (c *encodedCluster) moveRack(t *testing.T) {
	fullest := func() (rack string, shards int, mover *harness.Process) {
		in, racks := map[string]int{}, map[*harness.Process]string{}
		for _, id := range c.largest().Datanodes {
			p, r := c.datanode(id)
			racks[p], in[r] = r, in[r]+1
			if in[r] > shards {
				rack, shards = r, in[r]
			}
		}
		for p, r := range racks {
			if in[r] == 2 && r != rack {
				mover = p
			}
		}
		return rack, shards, mover
	}
	var rack string
	var mover *harness.Process
	spread := func() bool {
		var shards int
		rack, shards, mover = fullest()
		return shards == 2
	}
	c.Await("two shards in a rack at most", spread)
	p, env := mover, mover.Env
	check(t, p.Stop())
	p.Env = []string{rackVariable + rack}
	p.MustStart(t)
	c.Await("the new rack", func() bool { return strings.Count(c.Run("admin printTopology"), rack) == 3 })
	c.Await("two shards in a rack again", spread)
	check(t, p.Stop())
	p.Env = env
	p.MustStart(t)
	awaitEncoded(c.Operator, "moved", c.stored.Size())
}

// delete deletes most objects for good. Their space must come back, and locked versions must stay.
func (c *encodedCluster) delete(t *testing.T) {
	for i, name := range slices.Sorted(maps.Keys(c.stored)) {
		switch {
		case strings.HasPrefix(name, lockedKey):
			c.send(t, http.StatusForbidden, http.MethodDelete, name, nil)
		case i%5 != 0:
			version := c.send(t, http.StatusOK, http.MethodHead, name, nil).Get("X-Amz-Version-Id")
			c.send(t, http.StatusNoContent, http.MethodDelete, name+"?versionId="+version, nil)
			delete(c.stored, name)
		}
	}
	awaitSpace(c.Operator, c.dir, 1.72, c.stored)
	awaitEncoded(c.Operator, "still encoded", c.stored.Size())
}

func (c *encodedCluster) maintain(t *testing.T) {
	id := c.largest().Datanodes[1]
	c.Run("admin datanode maintenance " + id)
	c.AwaitOutput("admin datanode list --node-id "+id, "State: IN_MAINTENANCE")
	p, _ := c.datanode(id)
	check(t, p.Stop())
	c.stored.Verify(t, c.s3)
	p.MustStart(t)
	c.Run("admin datanode recommission " + id)
}

// decommission empties a datanode, and then lets the balancer fill it again.
func (c *encodedCluster) decommission(t *testing.T) {
	id := c.largest().Datanodes[0]
	hasShard := func() bool {
		return slices.ContainsFunc(c.encoded(), func(e encodedContainer) bool { return slices.Contains(e.Datanodes, id) })
	}
	c.Run("admin datanode decommission " + id)
	c.AwaitOutput("admin datanode list --node-id "+id, "State: DECOMMISSIONED")
	if hasShard() {
		t.Error("the decommissioned datanode still has a shard")
	}
	awaitEncoded(c.Operator, "all shards elsewhere", c.stored.Size())
	c.Run("admin datanode recommission " + id)
	if len(c.encoded()) < 2 {
		return // moving the only shard of a datanode makes nothing more even
	}
	c.Await("a shard from the balancer", func() bool {
		_, _ = c.Try("admin containerbalancer start -t 0.0000001") // fails while it runs
		return hasShard()
	})
	_, _ = c.Try("admin containerbalancer stop") // it may have ended
}

// storageClass writes an object with a class that has a scheme, and copies another one into this class.
func (c *encodedCluster) storageClass(t *testing.T) {
	c.s3.MustPut(t, "/plain", nil)
	body := s3raw.RandomBytes(300_000)
	c.stored["/plain/put"], c.stored["/plain/copied"] = body, body
	c.send(t, http.StatusOK, http.MethodPut, "/plain/put", body, "X-Amz-Storage-Class", "STANDARD_IA")
	c.s3.MustPut(t, "/plain/copied", body)
	c.send(t, http.StatusOK, http.MethodPut, "/plain/copied", nil, "X-Amz-Copy-Source", "/plain/copied",
		"X-Amz-Storage-Class", "STANDARD_IA")
	var open []encodedContainer // the stripes are narrower if the gateway still avoids datanodes, until they are widened
	c.Read("admin container list --all --state OPEN", &open)
	for _, container := range open {
		c.Run("admin container close " + container.ID())
	}
	for _, key := range []string{"put", "copied"} {
		c.AwaitOutput("sh key info /s3v/plain/"+key, `"replicationType" : "EC"`, "rs-2-1-1024k")
	}
}

func (c *encodedCluster) convertBack(t *testing.T) {
	c.Run("sh bucket set-replication-config /s3v/data -t RATIS -r THREE")
	c.AwaitOutput("admin container list -r rs-3-2-1024k", "[]")
	awaitEncoded(c.Operator, "replicated", 1)
	c.Run("debug replicas verify /s3v/data", `"pass" : true`)
}

// restore restores a backup that knows only replicas, when there are only shards.
func (c *encodedCluster) restore(t *testing.T) {
	backups, om := t.TempDir(), filepath.Join(c.dir, c.OM.Name)
	c.Run("admin om backup " + backups)
	c.Run("sh bucket set-replication-config /s3v/data -t EC -r rs-4-2-1024k")
	c.AwaitOutput("admin container report", "With rs-4-2-1024k")
	awaitEncoded(c.Operator, "encoded", c.stored.Size())
	awaitSpace(c.Operator, c.dir, 1.55, c.stored)
	c.OM.Kill()
	check(t, os.RemoveAll(om))
	c.Run("admin om restore " + backups + " --to " + om)
	c.OM.MustStart(t)
	c.Run("admin om adopt --discard-newer")
}

package faults

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// layout is a kind of store, with its workload. The faults strike the process Store.OM.
type layout struct {
	name       string
	cluster    func(o harness.Options, root string) (*harness.Store, error)
	victims    string // a pattern for the names of the folders of that process
	files      string // a regular expression for the kinds of files that get faults; "": all
	redundant  bool   // it must go on in spite of the fault
	supervised bool   // the process may end because of the fault, and is then started again
	steps      []step
}

// step is a part of the workload. After each step, everything is read.
type step struct {
	name string
	run  func(*trial)
}

func layouts() []layout {
	create, fill, churn := step{"create", (*trial).create}, step{"fill", (*trial).fill}, step{"churn", (*trial).churn}
	crash, restart := step{"crash", (*trial).crash}, step{"restart", (*trial).restart}
	oneMachine := func(folders string) func(harness.Options, string) (*harness.Store, error) {
		return func(o harness.Options, root string) (*harness.Store, error) {
			o.Folders = filepath.Join(root, folders)
			o.Conf["ozone.s3g.sse.keys"] = "key:" + strings.Repeat("A", 43) + "="
			return harness.New(o)
		}
	}
	threeOMs := func(o harness.Options, root string) (*harness.Store, error) {
		o.Kind, o.Dir, o.OMs, o.Datanodes = harness.Separate, root, 3, 1
		o.Conf["ozone.s3g.sse.keys"] = "key:" + strings.Repeat("A", 43) + "="
		o.Conf["mini.datanode.om.backup.interval"] = "0s" // after a backup, the log stays whole for ten minutes
		return harness.New(o)
	}
	secure := func(o harness.Options, root string) (*harness.Store, error) {
		o.Conf["ozone.security.enabled"] = "true"
		return oneMachine("disk{1...6}")(o, root)
	}
	return []layout{
		{name: "one-disk", cluster: oneMachine("disk"), victims: "disk", supervised: true,
			steps: []step{create, fill, churn, crash, restart}},
		{name: "six-disks", cluster: oneMachine("disk{1...6}"), victims: "disk?", redundant: true,
			steps: []step{create, fill, churn, crash, restart, {"rebuild", (*trial).swapDisk}}},
		{name: "secure", cluster: secure, victims: "disk?", files: `(admin|secret)\.key|^om$`, redundant: true,
			steps: []step{{"create", (*trial).createSecure}, crash, restart, {"rebuild", (*trial).swapDisk}}},
		{name: "three-oms", cluster: threeOMs, victims: "om1", redundant: true, supervised: true,
			steps: []step{create, {"lead", (*trial).lead}, churn, crash, restart, {"rebuild", (*trial).wipeOM},
				{"send", (*trial).sendSnapshot}}},
	}
}

// brief returns the layout with only the steps that lead to a fault, and a crash afterwards, which shows what the fault
// has left on the disk. A fault for good is followed by a restart anyway.
func (l layout) brief(f fault) layout {
	at := slices.IndexFunc(l.steps, func(s step) bool { return s.name == f.step })
	needsChurn := regexp.MustCompile(`\.sst|base|om-backup`).MatchString(f.file)
	l.steps = slices.DeleteFunc(slices.Clone(l.steps[:at+1]), func(s step) bool {
		return !(s.name == f.step || s.name == "create" || s.name == "lead" || (s.name == "churn" && needsChurn))
	})
	if !f.forGood {
		l.steps = append(l.steps, step{"last", (*trial).crash})
	}
	return l
}

// settings make files small and waits short, so that little work reaches compactions, checkpoints and repairs.
func settings() map[string]string {
	return map[string]string{
		"mini.om.table.memtable.size":          "1MB",
		"ozone.om.ratis.segment.size":          "1MB",
		"ozone.om.ratis.log.purge.gap":         "16",
		"mini.om.marker.period":                "1s",
		"mini.datanode.om.backup.interval":     "2s",
		"hdds.heartbeat.interval":              "1s",
		"ozone.scm.stale.node.interval":        "3s",
		"ozone.scm.dead.node.interval":         "4s",
		"hdds.scm.replication.thread.interval": "500ms",
		"mini.om.replication.settle":           "1s",
	}
}

func (t *trial) create() {
	for _, p := range t.cluster.All() {
		t.must(p.Start())
	}
	t.insist(t.client.createBucket)
	t.change(3)
}

// change makes n changes to twelve objects. They are too small for erasure coding, or have one stripe, or are deleted.
func (t *trial) change(n int) {
	sizes := []int{100, 40_000, 5_000, 300_000, len(absent)}
	for range n {
		t.changes++
		content := make([]byte, sizes[t.changes%len(sizes)])
		_, _ = rand.NewChaCha8([32]byte{byte(t.changes)}).Read(content) // never fails
		t.insist(func() error { return t.client.write(fmt.Sprintf("%s/%d", bucket, t.changes%12), string(content)) })
	}
}

func (t *trial) fill() { t.change(12) }

// lead fills the store while the om with the fault leads, if that om is able to.
func (t *trial) lead() {
	if !t.hasStruck() {
		_ = t.takeLeadership() // the fault may prevent it
	}
	t.fill()
}

func (t *trial) takeLeadership() error {
	t.awaitHealth()
	_, err := t.admin("om", "transfer", "-n", t.cluster.OM.Name)
	return err
}

// churn writes so much metadata that om compacts its tables, and that its journal gets a base or its log is shortened.
func (t *trial) churn() {
	for i := range 100 {
		cors := corsWith(fmt.Sprintf("http://%d.%s", i, strings.Repeat("x", 7_000)), 9)
		t.insist(func() error { return t.client.write(corsPath, cors) })
		if i%25 == 0 {
			t.change(1)
		}
	}
}

func (t *trial) crash() {
	t.cluster.OM.Kill()
	t.start()
	t.change(3)
}

func (t *trial) restart() {
	t.whileStopped(func() {})
	t.change(3)
}

// swapDisk puts an empty disk in the place of the one with om's tables. The tables and its data are rebuilt.
func (t *trial) swapDisk() {
	t.whileStopped(func() {
		tables, _ := filepath.Glob(filepath.Join(t.injector.root, "*", "tables-*"))
		if len(tables) == 0 {
			t.Fatal("no disk has tables")
		}
		disk := filepath.Dir(tables[0])
		t.must(os.RemoveAll(disk))
		t.must(os.Mkdir(disk, 0o750))
	})
	t.change(3)
}

// wipeOM deletes the state of the om with the fault. It joins again, and gets a raft snapshot.
func (t *trial) wipeOM() {
	t.whileStopped(func() { t.must(os.RemoveAll(filepath.Join(t.injector.root, t.cluster.OM.Name))) })
	t.change(3)
}

// sendSnapshot lets another om fall so far behind that the om with the fault sends it a raft snapshot. The step is left
// out after a fault, because two of the three oms could be down.
func (t *trial) sendSnapshot() {
	if t.hasStruck() {
		return
	}
	step := t.injector.step
	t.injector.begin(unharmed)
	t.await("the om does not lead", t.takeLeadership)
	t.must(t.cluster.OMs[1].Stop())
	own, other := t.newestLogFile(t.cluster.OM), t.newestLogFile(t.cluster.OMs[1])
	t.churn()
	t.awaitRemoval(own)
	t.injector.begin(step)
	t.must(t.cluster.OMs[1].Start())
	t.awaitRemoval(other) // the snapshot replaces its log
}

func (t *trial) newestLogFile(om *harness.Process) string {
	files, _ := filepath.Glob(filepath.Join(t.injector.root, om.Name, "log", "*.wal")) // the pattern is valid
	return files[len(files)-1]
}

func (t *trial) awaitRemoval(logFile string) {
	t.await("the log is not shortened", func() error {
		t.change(1) // only a change leads to a checkpoint
		if _, err := os.Stat(logFile); !os.IsNotExist(err) {
			return fmt.Errorf("%s still exists", logFile)
		}
		return nil
	})
}

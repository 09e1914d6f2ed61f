package faults

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

var writeIn = flag.String("faults.write-in", "", "internal: TestSuccessIsDurable is the watched program, in this folder")

// TestSuccessIsDurable watches the system calls of each part that writes files. Whenever the part reports a success,
// it must have synced all that it has written, in the right order. That must also hold if a sync fails.
func TestSuccessIsDurable(t *testing.T) {
	testenv.Medium(t)
	for name, write := range map[string]func(writer){
		"key": writer.key, "datanode": writer.datanodeFile, "journal": writer.journal, "om": writer.om,
		"tables": writer.tables, "backup": writer.backup, "om-backup": writer.omBackup,
	} {
		t.Run(name, func(t *testing.T) {
			if *writeIn != "" {
				write(writer{t, filepath.Join(*writeIn, "new", "folder")})
				return
			}
			t.Parallel()
			for _, f := range watchWriter(t, fault{}) {
				if isTried(f) && !t.Failed() {
					watchWriter(t, f)
				}
			}
		})
	}
}

// isTried selects the first two syncs of each kind of file. It leaves to TestEveryFault the files that the libraries
// write and repair in their own ways. A restore builds its files with the same code as a running om.
func isTried(f fault) bool {
	leftOut := regexp.MustCompile(`restoring|wal|(table|next)(/N\.|/[^M]|/MANIFEST|$)`)
	return f.call == "sync" && f.errno == unix.EIO && !f.forGood && f.n <= 2 && !leftOut.MatchString(f.file)
}

// watchWriter runs the test again in another process, and returns the faults for the calls that the process has made.
func watchWriter(t *testing.T, f fault) []fault {
	root, err := filepath.EvalSymlinks(testenv.FastTempDir(t))
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(root)
	var mu sync.Mutex
	in, state := newInjector(root, f), newUnsynced()
	out, err := runWatched(t, root, func(call intercept.Call) unix.Errno {
		mu.Lock()
		defer mu.Unlock()
		errno := in.judge(call)
		if errno != 0 {
			state.failSync(call.Path)
		} else if within(call.Path, root) {
			state.follow(call)
		}
		return errno
	})
	struck, _ := in.state()
	if struck == "" {
		if err != nil {
			t.Errorf("without a fault: got error %v, want none\n%s", err, out)
		} else if state.promises == 0 {
			t.Errorf("without a fault: promises: got 0, want at least 1\n%s", out)
		}
	}
	if len(state.violations) > 0 {
		t.Errorf("with the fault %v at %q:\n%s", f, struck, strings.Join(state.violations, "\n"))
	}
	return in.faults()
}

func runWatched(t *testing.T, root string, judge intercept.Judge) (output []byte, exit error) {
	supervisor, err := intercept.Start(judge)
	if err != nil {
		t.Fatal(err)
	}
	words := supervisor.Command(func(c intercept.Call) bool { return c.Effect > intercept.Reads || c.Kind == "stat" })
	only := strings.ReplaceAll(t.Name(), "/", "/^") + "$"
	words = append(words, "/proc/self/exe", "-test.run", only, "-test.timeout=2m", "-faults.write-in", root)
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	// A call that a signal interrupts may be seen twice.
	cmd.Env = append(os.Environ(), "GODEBUG=asyncpreemptoff=1", "GORACE=atexit_sleep_ms=0")
	output, exit = cmd.CombinedOutput()
	if err := supervisor.Close(); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(output, []byte("install the filter")) {
		testenv.Unavailable(t, "the interception of system calls needs Linux 5.19")
	}
	return output, exit
}

// writer is the watched program. It ends at the first error. Its folder does not exist at first.
type writer struct {
	*testing.T
	dir string
}

func (w writer) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// promise says that everything in a folder is durable, unless there was an error.
func (w writer) promise(dir string, err error) {
	w.Helper()
	w.must(err)
	exists(filepath.Join(dir, promiseFile))
}

func (w writer) key() {
	_, _, err := keyfile.LoadOrCreate(w.dir + "/key")
	w.promise(w.dir, err)
}

// datanodeFile uses the real file system of a datanode. The tests of datanode/store check the order of its calls.
func (w writer) datanodeFile() {
	files := disks.Folder(w.dir + "/no-disk").Files()
	w.promise(w.dir, vfs.MkdirSynced(files, w.dir))
	w.promise(w.dir, vfs.WriteFile(files, w.dir+"/file", []byte("content")))
}

// journal writes labels, keys, two log files and three bases. A disk that has dropped out promises nothing.
func (w writer) journal() {
	set, err := disks.Open(w.Context(), disks.Options{Paths: []string{w.dir + "/1", w.dir + "/2", w.dir + "/3"},
		Fstab: w.dir + "/fstab", Keys: func(keys map[string][]byte) error {
			keys[disks.SecretKey] = keyfile.New()
			return nil
		}})
	promise := func(err error) {
		w.must(err)
		for _, d := range set.InUse() {
			w.promise(d.Path, nil)
		}
	}
	promise(err)
	journal := set.Journal(w.Context())
	for i, size := range []int{10, 1 << 20, 10} {
		index := uint64(i + 1)
		_, err := journal.Append(index, make([]byte, size))
		promise(err)
		promise(journal.AddBasePart(index, 0, []byte("first"), false))
		promise(journal.AddBasePart(index, 1, []byte("last"), true))
	}
	promise(set.SetTables(w.Context(), "tables-other"))
	w.must(set.Close())
}

// om logs a change, makes a checkpoint, sets its state aside, and is restored.
func (w writer) om() {
	cfg := raftnode.DefaultConfig()
	cfg.ID, cfg.Dir, cfg.Bootstrap, cfg.Peers = "om1", w.dir, true, []raftnode.Peer{{ID: "om1", RPCAddress: "om1:1"}}
	cfg.SegmentBytes, cfg.MemTableSize, cfg.Fatal = 1<<20, 1<<20, func(err error) { panic(err) }
	node, err := raftnode.Open(cfg)
	w.must(err)
	w.must(node.WaitLeader(w.Context()))
	_, err = node.Change(w.Context(), ompb.New(&ompb.InitCluster{ClusterId: "CID-A", FeatureLevel: ompb.FeatureLevel}))
	w.promise(w.dir+"/log", err)
	var export bytes.Buffer
	w.must(node.View(func(tx *table.Txn) error { return tx.Export(&export) }))
	w.promise(w.dir, node.Close())
	w.promise(w.dir+"-restored", raftnode.Restore(w.dir+"-restored", cfg.ID, &export, time.Now()))
	if _, err := raftnode.QuarantineState(w.dir, errors.New("a test"), time.Now()); err == nil { // it needs free space
		w.promise(w.dir, nil)
	}
}

// tables makes a checkpoint, and replaces the tables as a raft snapshot does.
func (w writer) tables() {
	dir, next, options := w.dir+"/table", w.dir+"/next", table.Options{MemTableSize: 1 << 20}
	db, err := table.Open(dir, options)
	w.must(err)
	w.must(db.Update().Commit(1, 1))
	_, _, err = db.Barrier()
	w.promise(dir, err)
	var export bytes.Buffer
	view := db.View()
	w.must(view.Export(&export))
	view.Discard()
	w.must(db.Close())
	_, _, err = table.Import(next, &export, options)
	w.promise(next, err)
	w.promise(dir, table.Replace(dir, next))
}

func (w writer) backup() {
	p, err := backend.Open(w.Context(), backend.Options{Address: w.dir, Password: "long enough"}, true)
	w.promise(w.dir, err)
	w.promise(w.dir, p.Write(w.Context(), "packs/a/file", append(backend.Buffer(7), "content"...), time.Time{}))
}

// spooled is an om that serves only backups.
type spooled struct{ *ombackup.Spool }

func (s spooled) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	part, err := s.Read(ctx, req.GetGetBackup(), 1)
	return &ompb.Response{Result: &ompb.Response_Backup{Backup: part}}, err
}

func (w writer) omBackup() {
	export := func(_ *ompb.GetBackup, write func(ombackup.Header, func(io.Writer) error) error) error {
		return write(ombackup.Header{Cluster: "CID-A", Index: 1}, func(to io.Writer) error {
			_, err := fmt.Fprint(to, "tables")
			return err
		})
	}
	om := spooled{ombackup.NewSpool(w.TempDir(), export, func() (uint64, error) { return 1 << 30, nil })}
	_, _, err := ombackup.Fetch(w.Context(), om, &ompb.GetBackup{}, w.dir, nil)
	w.promise(w.dir, err)
}

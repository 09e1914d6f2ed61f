package chaos

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// replacedWithin limits the time from the detection of a bad replica to its replacement.
const replacedWithin = time.Minute

// TestBadReplicaIsReplaced flips a bit of an object on one of three datanodes, with the default
// intervals. Readers must get the right bytes at once. The bad replica must be replaced after such a
// read, and also after the datanode has verified its data.
func TestBadReplicaIsReplaced(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c, s := start(t, harness.Options{Dir: dir, Datanodes: 3, Conf: map[string]string{"hdds.heartbeat.interval": "3s"}})
	st := behind(t, c)
	body := noise(3_000_000)
	mustDo(t, s, request{method: http.MethodPut, path: objectPath("damaged"), body: body})
	victim := c.Datanodes[1]
	inTime := func(t *testing.T, since time.Time) {
		t.Helper()
		took := time.Since(since)
		t.Logf("FIGURE bad replica replaced after %v", took.Round(time.Millisecond))
		if took > replacedWithin {
			t.Errorf("it took %v, at most %v", took, replacedWithin)
		}
	}
	t.Run("read", func(t *testing.T) {
		flipIn(t, filepath.Join(dir, victim.Name), body[2_000_000:2_000_100])
		why, err := st.redundant(t.Context())
		if err != nil {
			t.Fatalf("checking the redundancy: got error %v, want none", err)
		}
		if why == "" {
			t.Fatal("got full redundancy, want a read to detect the damage")
		}
		began := time.Now()
		wait(t, "a bad block is replaced", func(ctx context.Context) (string, error) {
			at := time.Now()
			a := s.do(ctx, 0, request{method: http.MethodGet, path: objectPath("damaged")})
			if !a.OK() {
				t.Fatalf("GET beside two good replicas: got %v, want success", a)
			}
			if !bytes.Equal(a.Body, body) {
				t.Fatalf("GET beside two good replicas: got %d bytes that differ from the %d wanted",
					len(a.Body), len(body))
			}
			if took := time.Since(at); took > 5*time.Second {
				t.Errorf("the read took %v", took)
			}
			return st.redundant(ctx)
		})
		inTime(t, began)
	})
	t.Run("scrub", func(t *testing.T) {
		victim.Kill()
		flipIn(t, filepath.Join(dir, victim.Name), body[1_000_000:1_000_100])
		// Without a record of an earlier pass, the next one begins at once, otherwise within a week.
		if err := os.Remove(filepath.Join(dir, victim.Name, "scrub")); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if err := errors.Join(victim.Start(), victim.WaitReady(t.Context())); err != nil {
			t.Fatal(err)
		}
		wait(t, "a bad block is replaced", st.redundant)
		inTime(t, began)
	})
}

// flipIn flips a bit in the last occurrence of these bytes in the containers below a datanode's
// directory. Earlier occurrences are from before a repair.
func flipIn(t *testing.T, dir string, what []byte) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "containers", "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range logs {
		log, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		at := bytes.LastIndex(log, what)
		if at < 0 {
			continue
		}
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte{what[0] ^ 4}, int64(at))
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("no container below %s has the bytes", dir)
}

// TestSlowReadersEndWhole checks that a reader gets all of an object, however slowly it reads, while
// the object is deleted or overwritten, and while all datanodes that had it leave.
func TestSlowReadersEndWhole(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c, s := start(t, harness.Options{Dir: dir, Datanodes: 6, Conf: map[string]string{
		"ozone.scm.block.size": "4MB", "ozone.block.deleting.service.interval": "1s",
		"mini.om.undo.window":                  "0s",
		"hdds.scm.replication.thread.interval": "1s", "mini.om.replication.settle": "1s",
	}})
	st := behind(t, c)
	first, others := c.Datanodes[:3], c.Datanodes[3:]
	setStates(t, st, dir, others, ompb.Decommissioning) // so that the objects are on the first
	const size = 20 << 20                               // more than the gateway and the kernel buffer
	readers := map[string]*slowReader{}
	for i, key := range []string{"deleted", "overwritten", "left alone"} {
		body := noise(size + i)
		mustDo(t, s, request{method: http.MethodPut, path: objectPath(key), body: body})
		readers[key] = readSlowly(t, s, key, body)
	}
	mustDo(t, s, request{method: http.MethodDelete, path: objectPath("deleted")})
	mustDo(t, s, request{method: http.MethodPut, path: objectPath("overwritten"), body: noise(10)})
	setStates(t, st, dir, others, ompb.InService)

	takeAway(t, st, dir, first[:1])
	readers["deleted"].rest(t)
	readers["overwritten"].rest(t)
	takeAway(t, st, dir, first[1:])
	readers["left alone"].rest(t)
}

// takeAway takes datanodes out of service like an operator: they are stopped when om no longer needs
// them.
func takeAway(t *testing.T, st *storage, dir string, nodes []*harness.Process) {
	t.Helper()
	setStates(t, st, dir, nodes, ompb.Decommissioning)
	for _, p := range nodes {
		p.Kill()
	}
}

// setStates changes the state of datanodes. If they are to leave, it waits until they have left.
func setStates(t *testing.T, st *storage, dir string, nodes []*harness.Process, to ompb.NodeState) {
	t.Helper()
	ids := map[string]bool{}
	for _, p := range nodes {
		id, err := os.ReadFile(filepath.Join(dir, p.Name, "datanode.id"))
		if err != nil {
			t.Fatal(err)
		}
		ids[strings.TrimSpace(string(id))] = true
	}
	for id := range ids {
		if _, err := st.change(t.Context(), &ompb.Request{Op: &ompb.Request_SetNodeState{SetNodeState: &ompb.SetNodeState{Node: id, OpState: string(to)}}}); err != nil {
			t.Fatal(err)
		}
	}
	wait(t, "datanodes leave", func(ctx context.Context) (string, error) {
		resp, err := st.om.Submit(ctx, &ompb.Request{Op: &ompb.Request_ListNodes{ListNodes: &ompb.ListNodes{}}})
		for _, n := range resp.GetNodes().GetNodes() {
			if ids[n.Node.Id] && n.State() == ompb.Decommissioning {
				return n.Node.Id + " is still needed", nil
			}
		}
		return "", err
	})
}

// slowReader is a GET of which only the beginning has been read.
type slowReader struct {
	key  string
	body io.ReadCloser
	want []byte // the rest
}

func readSlowly(t *testing.T, s *s3, key string, want []byte) *slowReader {
	t.Helper()
	resp, err := s.gateway(0).Open(t.Context(), http.MethodGet, objectPath(key), nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	first := make([]byte, 1<<20)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %s, want 200", key, resp.Status)
	}
	if _, err := io.ReadFull(resp.Body, first); err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	if !bytes.Equal(first, want[:len(first)]) {
		t.Fatalf("%s: the first %d bytes differ from the stored ones", key, len(first))
	}
	return &slowReader{key, resp.Body, want[len(first):]}
}

// rest reads the rest.
func (r *slowReader) rest(t *testing.T) {
	t.Helper()
	got, err := io.ReadAll(r.body)
	if err != nil {
		t.Errorf("the rest for the reader of what was %v: got error %v, want none", r.key, err)
	} else if !bytes.Equal(got, r.want) {
		t.Errorf("the rest for the reader of what was %v: got %d bytes that differ from the %d wanted",
			r.key, len(got), len(r.want))
	}
}

package root

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/standalone"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Without the answer "yes" nothing is deleted and the command fails.
func TestDeletionsWithoutConfirmationFail(t *testing.T) {
	for _, command := range []string{"sh bucket delete -r vol1/bucket1", "sh volume delete -r vol1", "s3 user delete alice"} {
		for _, answer := range []string{"", "no\n"} {
			c := newFakeCluster()
			for _, create := range []string{"volume create vol1", "bucket create vol1/bucket1"} {
				runWith(c, "", strings.Fields("sh "+create)...)
			}
			r := runWith(c, answer, strings.Fields(command)...)
			if r.code != daemon.ExitFailure || !strings.Contains(r.err, "CANCELED") {
				t.Errorf("%s, answered %q: %v", command, answer, r)
			}
		}
	}
}

var update = flag.Bool("update", false, "rewrite the transcripts in testdata with the current output")

// TestTranscripts replays each session in testdata/*.txt on a new cluster and compares every
// byte. In a transcript
//
//	# text          is a comment
//	$ ozone sh …    is a command; WORK in it is a new directory
//	< text          is its standard input
//	! text          is a line on standard error
//	= 255           is its exit code, unless 0
//
// and every other line is standard output.
func TestTranscripts(t *testing.T) {
	replayAll(t, "testdata/*.txt", func(*testing.T) cli.Cluster { return testCluster() })
}

// TestTranscriptsOnACluster replays the sessions in testdata/cluster on a real one.
func TestTranscriptsOnACluster(t *testing.T) {
	replayAll(t, "testdata/cluster/*.txt", func(t *testing.T) cli.Cluster { return standalone.ClientOf(ozonetest.Start(t)) })
}

func replayAll(t *testing.T, pattern string, start func(*testing.T) cli.Cluster) {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatal("no transcripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := replay(t, string(want), start(t))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o666); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("%s differs (go test -update rewrites it):\n%s", file, difference(string(want), got))
			}
		})
	}
}

// testCluster has three datanodes, one of them dead, and a few containers.
func testCluster() *fakeCluster {
	f := newFakeCluster()
	for i, health := range []string{"HEALTHY", "HEALTHY", "DEAD"} {
		n := i + 1
		f.nodes = append(f.nodes, client.NodeInfo{
			ID: fmt.Sprintf("00000000-0000-4000-8000-00000000000%d", n), Host: fmt.Sprintf("dn%d", n),
			Address: fmt.Sprintf("10.0.0.%d:9859", n), HTTPAddress: fmt.Sprintf("10.0.0.%d:9882", n), Version: "v1",
			Health: health, OpState: "IN_SERVICE", Capacity: 100 << 30, Used: uint64(n) << 30, Remaining: 90 << 30, Containers: uint64(n),
			Registered: f.now, LastHeartbeat: f.now,
		})
	}
	id := func(i int) string { return f.nodes[i].ID }
	f.containers = []*ompb.ContainerInfo{
		{Id: 1, State: dnpb.ContainerState_OPEN, Replication: "ONE", Nodes: []string{id(0)},
			CreatedNs: f.now.UnixNano(), ModifiedNs: f.now.UnixNano(), UsedBytes: 4096, Blocks: 3},
		{Id: 2, State: dnpb.ContainerState_CLOSED, Replication: "THREE", Nodes: []string{id(0), id(1), id(2)},
			CreatedNs: f.now.UnixNano(), ModifiedNs: f.now.UnixNano(), UsedBytes: 5 << 30, Blocks: 99, Health: "UNDER_REPLICATED"},
		{Id: 7, State: dnpb.ContainerState_CLOSED, Replication: "ONE", Nodes: []string{id(2)},
			CreatedNs: f.now.UnixNano(), ModifiedNs: f.now.UnixNano(), Health: "MISSING"},
	}
	f.roles = client.Roles{SupportedLevel: 1, ClusterID: "c1", Roles: []client.Role{
		{ID: "om1", Address: "host1:9862", Role: "LEADER"}, {ID: "om2", Address: "host2:9862", Role: "FOLLOWER"},
	}}
	f.report = client.ReplicationReport{
		Running: true, Ready: true, Reported: f.now, Orders: 1, BytesToCopy: 5 << 30,
		ByState:  map[string]uint64{"OPEN": 1, "CLOSED": 2},
		ByHealth: map[string]uint64{"UNDER_REPLICATED": 1, "MISSING": 1},
		Samples:  map[string][]uint64{"UNDER_REPLICATED": {2}, "MISSING": {7}},
	}
	return f
}

// replay runs the commands of a transcript and returns the transcript of this run.
func replay(t *testing.T, transcript string, c cli.Cluster) string {
	work := t.TempDir()
	lines := strings.Split(strings.TrimRight(transcript, "\n"), "\n")
	var got strings.Builder
	for i, line := range lines {
		if strings.HasPrefix(line, "#") {
			fmt.Fprintln(&got, line)
			continue
		}
		command, ok := strings.CutPrefix(line, "$ ozone")
		if !ok {
			continue
		}
		fmt.Fprintln(&got, line)
		var in string
		for _, next := range lines[i+1:] {
			text, ok := strings.CutPrefix(next, "< ")
			if !ok {
				break
			}
			in += text + "\n"
			fmt.Fprintln(&got, next)
		}
		r := runWith(c, in, strings.Fields(strings.ReplaceAll(command, "WORK", work))...)
		got.WriteString(stable(strings.ReplaceAll(r.String(), work, "WORK")))
	}
	return got.String()
}

// stable replaces times and the ids of blocks, which differ in every run.
func stable(text string) string {
	text = regexp.MustCompile(`(block \d+/)\d+`).ReplaceAllString(text, "${1}ID")
	text = regexp.MustCompile(`generated at \S+`).ReplaceAllString(text, "generated at TIME")
	return regexp.MustCompile(`"reportTimeStamp" : "[^"]+"`).ReplaceAllString(text, `"reportTimeStamp" : "TIME"`)
}

// outcome is the output and the exit code of a command.
type outcome struct {
	out, err string
	code     int
}

func (o outcome) String() string {
	var b strings.Builder
	b.WriteString(o.out)
	if o.out != "" && !strings.HasSuffix(o.out, "\n") {
		b.WriteString("\n")
	}
	for line := range strings.Lines(o.err) {
		b.WriteString(strings.TrimRight("! "+line, " \n") + "\n")
	}
	if o.code != 0 {
		fmt.Fprintf(&b, "= %d\n", o.code)
	}
	return b.String()
}

// runWith runs one command line against a cluster, as user alice.
func runWith(c cli.Cluster, in string, args ...string) outcome {
	var out, errs bytes.Buffer
	env := cli.Environment{
		In: strings.NewReader(in), Out: &out, Err: &errs, User: "alice",
		Connect: func(context.Context, []string, []byte) (cli.Cluster, func() error, error) {
			return c, func() error { return nil }, nil
		},
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	code := run(ctx, env, args)
	return outcome{out.String(), errs.String(), code}
}

// difference describes the first line that differs.
func difference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range max(len(w), len(g)) {
		at := func(lines []string) string {
			if i < len(lines) {
				return lines[i]
			}
			return "(end)"
		}
		if at(w) != at(g) {
			return fmt.Sprintf("line %d\nwant %s\ngot  %s\n\nall of it:\n%s", i+1, at(w), at(g), got)
		}
	}
	return ""
}

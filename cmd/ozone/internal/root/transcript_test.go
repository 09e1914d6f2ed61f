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

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// Without the answer "yes" nothing is deleted and the command fails.
func TestDeletionsWithoutConfirmationFail(t *testing.T) {
	c, _ := connect(t, ozonetest.Start(t))
	for _, create := range []string{"volume create vol1", "bucket create vol1/bucket1"} {
		runWith(c, "", strings.Fields("sh "+create)...)
	}
	for _, command := range []string{"sh bucket delete -r vol1/bucket1", "sh volume delete -r vol1", "s3 user delete alice"} {
		for _, answer := range []string{"", "no\n"} {
			r := runWith(c, answer, strings.Fields(command)...)
			if r.code != daemon.ExitFailure {
				t.Errorf("%v, answered %q: exit code: got %v, want %v\n%v",
					command, answer, r.code, daemon.ExitFailure, r)
			}
			if !strings.Contains(r.err, "CANCELED") {
				t.Errorf("%v, answered %q: stderr: got %q, want it to contain %q", command, answer, r.err, "CANCELED")
			}
		}
	}
}

var update = flag.Bool("update", false, "rewrite the transcripts in testdata with the current output")

// TestTranscripts replays each session in testdata/*.txt on a new, real store and compares every
// byte, except for what stable replaces. In a transcript
//
//	# text          is a comment
//	$ ozone sh …    is a command; WORK in it is a new directory, and GENERATION the last one that was printed
//	@ A => B        from here on, om answers the request A with B: see fixedReplies.add
//	@ file          does the same for each paragraph of a file
//	< text          is its standard input
//	! text          is a line on standard error
//	= 255           is its exit code, unless 0
//
// and every other line is standard output.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatalf("transcripts: got error %v, want none", err)
	}
	if len(files) == 0 {
		t.Fatal("transcripts: got 0, want at least 1")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := replay(t, string(want))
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

// replay runs the commands of a transcript and returns the transcript of this run.
func replay(t *testing.T, transcript string) string {
	work, generation := t.TempDir(), ""
	c, replies := connect(t, ozonetest.Start(t, ozonetest.Datanodes(3), ozonetest.Replication(1)))
	lines := strings.Split(strings.TrimRight(transcript, "\n"), "\n")
	var got strings.Builder
	for i, line := range lines {
		reply, isReply := strings.CutPrefix(line, "@ ")
		if isReply {
			replies.add(t, reply)
		}
		if isReply || strings.HasPrefix(line, "#") {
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
		command = strings.NewReplacer("WORK", work, "GENERATION", generation).Replace(command)
		r := runWith(c, in, strings.Fields(command)...)
		if m := regexp.MustCompile(`"generation" : (\d+)`).FindStringSubmatch(r.out); m != nil {
			generation = m[1]
		}
		got.WriteString(stable(strings.ReplaceAll(r.String(), work, "WORK")))
	}
	return got.String()
}

// stable replaces times, ids and ports, which differ in every run. The fixed replies have times in 2001, which stay.
func stable(text string) string {
	text = regexp.MustCompile(`(block \d+/)\d+`).ReplaceAllString(text, "${1}ID")
	text = regexp.MustCompile(`("(generation|localID)" : "?)\d+`).ReplaceAllString(text, "${1}ID")
	text = regexp.MustCompile(`\d+(,\s+"localID")`).ReplaceAllString(text, "ID$1")
	text = regexp.MustCompile(`(--at @)\d+`).ReplaceAllString(text, "${1}INDEX") // om's background work takes log indexes too
	text = regexp.MustCompile(`(127\.0\.0\.1:)\d{5}`).ReplaceAllString(text, "${1}PORT")
	return regexp.MustCompile(`20[2-9]\d-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,3})?Z`).ReplaceAllString(text, "TIME")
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
func runWith(c *client.Client, in string, args ...string) outcome {
	var out, errs bytes.Buffer
	env := cli.Environment{
		In: strings.NewReader(in), Out: &out, Err: &errs, User: "alice",
		Connect: func(context.Context, []string, []byte) (*client.Client, func() error, error) {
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

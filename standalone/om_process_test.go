package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Go's runtime writes a line in many pieces.
func TestOutputOfOMInPieces(t *testing.T) {
	var logged strings.Builder
	o := &omOutput{log: zerolog.New(&logged).Level(zerolog.WarnLevel)}
	for _, piece := range []string{"\npanic: ", "it ", "broke"} {
		n, err := o.Write([]byte(piece))
		if err != nil {
			t.Fatal(err)
		}
		if n != len(piece) {
			t.Fatalf("bytes written = %v, want %v", n, len(piece))
		}
	}
	if err := o.explain(nil); !strings.HasSuffix(err.Error(), ": panic: it broke") {
		t.Errorf("error = %v, want it to end with %q", err, ": panic: it broke")
	} else if strings.Count(logged.String(), "\n") != 1 {
		t.Errorf("log = %q, want one line", &logged)
	}
}

func TestLinesOfOMAreNotNested(t *testing.T) {
	var logged strings.Builder
	o := &omOutput{log: zerolog.New(&logged)}
	fmt.Fprintln(o, `{"level":"error","program":"om","disk":"/d1","time":"2027-01-01T00:00:00Z","message":"failed"}`)
	if want := `{"level":"error","disk":"/d1","message":"failed"}` + "\n"; logged.String() != want {
		t.Errorf("got %s, want %s", &logged, want)
	}
}

// shortLived is the value of asOM for reportReadyAndEnd.
const shortLived = "short-lived"

// reportReadyAndEnd acts like an om whose disk fails just after its start.
func reportReadyAndEnd() {
	if conn, err := connOf(4); err == nil {
		_, _ = newLink(conn).do(call{Method: "Ready", Addresses: [2]string{"127.0.0.1:1", "127.0.0.1:1"}})
	}
	os.Exit(1)
}

// The start of the server goes on with the next om.
func TestOMEndsWhenItIsReady(t *testing.T) {
	t.Parallel()
	o, oms := Options{DataDirs: []string{filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")}}, 0
	o.Host.LaunchOM = OMCommand(func() *exec.Cmd {
		cmd := omCommand()
		if oms++; oms == 1 {
			cmd.Env = []string{asOM + "=" + shortLived}
		}
		return cmd
	})
	start(t, o)
}

func TestWarningsOfOMReachTheLog(t *testing.T) {
	t.Parallel()
	waiting, logged := context.WithTimeout(t.Context(), time.Minute)
	defer logged()
	log := zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if message == "client reported a bad replica" {
			logged()
		}
	}))
	dirs := []string{filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")}
	c := start(t, Options{DataDirs: dirs, Host: testHost(), Log: log})
	if _, err := c.om.Submit(t.Context(), ompb.New(&ompb.ReportBadReplica{})); err != nil {
		t.Fatal(err)
	}
	<-waiting.Done()
	if errors.Is(waiting.Err(), context.DeadlineExceeded) {
		t.Error("the log says nothing about the damaged replica")
	}
}

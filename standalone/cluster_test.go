package standalone

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestMain(m *testing.M) {
	if os.Getenv(asOM) == shortLived {
		reportReadyAndEnd()
	} else if os.Getenv(asOM) != "" {
		os.Exit(RunOM(os.Environ(), os.Stdout, os.Stderr))
	}
	goleak.VerifyTestMain(m)
}

func start(t *testing.T, o Options) *Cluster {
	t.Helper()
	c, err := Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// do sends a request without signature and returns the body of a 2xx answer.
func do(t *testing.T, method, url string, body []byte) []byte {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	if resp.StatusCode/100 != 2 {
		t.Fatalf("%s %s: status = %v, want 2xx: %s", method, url, resp.StatusCode, answer)
	}
	return answer
}

func TestStartsWithinASecond(t *testing.T) {
	began := time.Now()
	c := start(t, Options{DataDir: t.TempDir()})
	do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
	took := time.Since(began)
	t.Logf("first bucket %s after the start", took)
	if took > time.Second && !testenv.Race {
		t.Errorf("it took %s", took)
	}
}

func TestSurvivesRestart(t *testing.T) {
	for _, n := range []int{1, 3} {
		dir := t.TempDir()
		body := bytes.Repeat([]byte("data "), 1<<18)
		c := start(t, Options{DataDir: dir, Datanodes: n})
		if want := min(n, 3); c.Replication() != want {
			t.Errorf("replication %d", c.Replication())
		}
		do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
		do(t, http.MethodPut, c.Endpoint()+"/bucket/a/key", body)
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		c = start(t, Options{DataDir: dir}) // one datanode is configured, but all existing ones are started
		if c.Datanodes() != n {
			t.Errorf("%d datanodes after %d", c.Datanodes(), n)
		}
		if got := do(t, http.MethodGet, c.Endpoint()+"/bucket/a/key", nil); !bytes.Equal(got, body) {
			t.Errorf("%d datanodes: %d bytes came back", n, len(got))
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// With a relative path, the next start finds the same directories wherever it is done.
func TestRelativeDirectory(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if o, err := (Options{DataDir: "data"}).withDefaults().completeForOneFolder(); err != nil {
		t.Error(err)
	} else if o.DataDir != filepath.Join(dir, "data") {
		t.Errorf("o.DataDir = %v, want %v", o.DataDir, filepath.Join(dir, "data"))
	}
}

func TestOneProcessPerDirectory(t *testing.T) {
	dir := t.TempDir()
	start(t, Options{DataDir: dir})
	_, err := Start(t.Context(), Options{DataDir: dir})
	if !errors.Is(err, dirlock.ErrInUse) {
		t.Errorf("second start: error = %v, want %v", err, dirlock.ErrInUse)
	} else if !strings.Contains(err.Error(), dir) {
		t.Errorf("second start: error = %v, want it to contain %q", err, dir)
	}
}

func TestEphemeralLeavesNothing(t *testing.T) {
	parent := t.TempDir()
	c := start(t, Options{Ephemeral: true, DataDir: parent})
	do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
	if c.DataDir() == parent {
		t.Error("the ephemeral store uses the given directory, want a subfolder")
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(parent); err != nil {
		t.Errorf("left over: %v", err)
	} else if len(left) != 0 {
		t.Errorf("left over: got the files %v, want none", left)
	}
}

func TestDirectCallsAndGatewayAgree(t *testing.T) {
	c := start(t, Options{DataDir: t.TempDir()})
	do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
	ref := client.KeyRef{BucketRef: client.S3Bucket("bucket"), Key: "k"}
	if _, err := c.Client().PutObject(t.Context(), ref, strings.NewReader("hello"), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if got := do(t, http.MethodGet, c.Endpoint()+"/bucket/k", nil); string(got) != "hello" {
		t.Errorf("got %q", got)
	}
}

func TestBadOptions(t *testing.T) {
	for name, o := range map[string]Options{
		"no directory":                 {},
		"no datanodes":                 {Ephemeral: true, Datanodes: -1},
		"ephemeral on several disks":   {Ephemeral: true, DataDirs: []string{t.TempDir(), t.TempDir()}},
		"too many datanodes":           {Ephemeral: true, Datanodes: 21},
		"more replicas than datanodes": {Ephemeral: true, Datanodes: 2, Conf: set(t, map[string]string{"ozone.replication": "3"})},
	} {
		if c, err := Start(t.Context(), o); err == nil {
			t.Errorf("%s: no error", name)
			_ = c.Close()
		}
	}
}

// The setting with a datanode's directories is a list, but the name of a store's folder is not.
func TestCommaInTheFolder(t *testing.T) {
	parent := t.TempDir()
	t.Chdir(parent)
	c := start(t, Options{DataDir: filepath.Join(parent, "photos,videos")})
	do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
	do(t, http.MethodPut, c.Endpoint()+"/bucket/key", []byte("content"))
	if entries, err := os.ReadDir(parent); err != nil {
		t.Error(err)
	} else if len(entries) != 1 {
		t.Errorf("the store has written outside its folder: got %v, want one entry", entries)
	}
}

func TestOnlyGatewayDrainsBriefly(t *testing.T) {
	c := start(t, Options{DataDir: t.TempDir()})
	if got := c.s3g.DrainTimeout(); got != 5*time.Second {
		t.Errorf("a paused download holds up a restart for %v, want 5s", got)
	}
}

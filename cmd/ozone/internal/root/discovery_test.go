package root

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Commands find the stores of this machine and their admin keys without a setting.
func TestRunningStore(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), ".ozone")}
	start := func(secure string) *standalone.Cluster {
		c := conf.Default()
		if err := c.Set("ozone.security.enabled", secure, "test"); err != nil {
			t.Fatal(err)
		}
		store, err := standalone.Start(t.Context(), standalone.Options{DataDir: t.TempDir(), Conf: c, Announce: dirs})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = store.Close() })
		return store
	}
	inDocker := false
	ozone := func(line string) outcome {
		var out, errs bytes.Buffer
		env := cli.Environment{In: strings.NewReader(""), Out: &out, Err: &errs, User: "alice", Running: dirs, Connect: cli.ConnectWithin(cli.OMBudget)}
		env.Listens = func(string) bool { return inDocker }
		code := run(t.Context(), env, strings.Fields(line))
		return outcome{out.String(), errs.String(), code}
	}
	secure := start("true")
	for _, command := range []string{"admin status", "admin token", "s3 getsecret -u alice", "sh volume create only-secure"} {
		r := ozone(command)
		if r.code != 0 {
			t.Errorf("%v: exit code: got %v, want 0\n%v", command, r.code, r)
		}
		if r.err != "" {
			t.Errorf("%v: stderr: got %q, want none", command, r.err)
		}
	}

	inDocker = true
	if r := ozone("sh volume list"); !strings.Contains(r.err, "Using the store in "+secure.DataDir()) {
		t.Errorf("beside a cluster in Docker: stderr: got %q, want it to contain %q",
			r.err, "Using the store in "+secure.DataDir())
	} else if !strings.Contains(r.err, ":9862") {
		t.Errorf("beside a cluster in Docker: stderr: got %q, want it to contain %q", r.err, ":9862")
	}
	inDocker = false

	open := start("false")
	withTwo := ozone("sh volume list")
	withTwo.wantCode(t, 255)
	wantContains(t, withTwo.err, "--om "+open.OMAddress()+" ("+open.DataDir()+")")
	wantContains(t, withTwo.err, "--om "+secure.OMAddress()+" ("+secure.DataDir()+")")
	for store, found := range map[*standalone.Cluster]bool{secure: true, open: false} {
		_, port, _ := strings.Cut(store.OMAddress(), ":")
		for _, flag := range []string{"--om " + store.OMAddress(), "-D ozone.om.address=localhost:" + port} {
			r := ozone("sh volume list " + flag)
			r.wantCode(t, 0)
			wantEqual(t, "errors with "+flag, r.err, "")
			wantEqual(t, flag+" reaches the secure store", strings.Contains(r.out, "only-secure"), found)
		}
	}

	if err := secure.Close(); err != nil {
		t.Error(err)
	}
	withOne := ozone("sh volume list")
	withOne.wantCode(t, 0)
	wantEqual(t, "errors after the end of one store", withOne.err, "")
	wantCount(t, withOne.out, "only-secure", 0)
}

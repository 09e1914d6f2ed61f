package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestExecute(t *testing.T) {
	om := ozonetest.Start(t).OMAddress()
	r := runNetwork(t, om, "sh", "--execute", "volume create vol1", "--execute", "bucket  create vol1/bucket1",
		"--execute", `key put "vol1/bucket1/it's $1" execute.go`, "--execute", "key list vol1/bucket1",
		"--execute", "volume create vol1", "--execute", "volume create vol2")
	r.wantCode(t, daemon.ExitFailure)
	wantContains(t, r.out, `"name" : "it's $1"`)
	wantMatch(t, r.err, "^VOLUME_ALREADY_EXISTS")
	if r := runNetwork(t, om, "sh", "--execute", "volume create 'vol2"); r.code != daemon.ExitUsage {
		t.Errorf("a missing quote: %s", r)
	}
	if r := runNetwork(t, om, "sh", "volume", "info", "vol2"); !strings.HasPrefix(r.err, "VOLUME_NOT_FOUND") {
		t.Errorf("a command ran after a failure: %s", r)
	}
}

func TestSCMNamesTheOM(t *testing.T) {
	om := ozonetest.Start(t).OMAddress()
	if r := runNetwork(t, "127.0.0.1:1", "admin", "datanode", "list", "--scm", om); r.code != daemon.ExitOK {
		t.Error(r)
	}
}

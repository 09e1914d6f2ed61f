package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Each refused command once succeeded, and did less or more than it seemed to.
func TestMisleadingCommandsAreRefused(t *testing.T) {
	c := standalone.ClientOf(ozonetest.Start(t))
	nodes, err := c.ListNodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ line, refusal string }{
		{"sh bucket create /s3v/photos -u owner", ""},
		{"s3 user create alice", ""},
		{"s3 user setquota alice --space-quota 1TB", ""},
		{"s3 user setquota owner --space-quota 1TB", ""},
		{"s3 user setquota alcie --space-quota 1TB", "alcie"},
		{"sh volume setquota s3v --space-quota 1TB", "limit a bucket"},
		{"sh bucket setquota /s3v/photos --space-quota 1TB", ""},
		{"sh volume delete -r -y s3v", "delete each bucket"},

		{"sh bucket update /s3v/photos --undo-window 30d", ""},
		{"sh key put /s3v/photos/key -", ""},
		{"sh key delete /s3v/photos/key", ""},
		{"sh bucket update /s3v/photos --undo-window default", "soft-deleted object"},
		{"sh bucket update /s3v/photos --undo-window default -y", ""},

		{"fs -mkdir -p /vol/first/folder /vol/second", ""},
		{"sh snapshot create /vol/second monday", ""},
		{"sh volume delete -r -y -t 1 vol", "1 snapshot"},
		{"fs -test -d /vol/first/folder", ""},

		{"fs -cp -p /vol/first/folder /vol/first/copy", "leave out -p"},
		{"fs -put -p - /vol/first/file", "leave out -p"},
		{"fs -get -p /vol/first/folder " + t.TempDir(), "leave out -p"},

		{"admin datanode list --node-state DOWN", "no state DOWN"},
		{"admin datanode decommission --force " + nodes[0].ID, ""},
		{"admin datanode maintenance --force " + nodes[0].ID, "recommission"},
		{"admin datanode recommission " + nodes[0].ID, ""},
		{"admin datanode maintenance --force " + nodes[0].ID, ""},
	} {
		r := runWith(c, "no\n", strings.Fields(step.line)...)
		if (r.code == 0) != (step.refusal == "") {
			t.Errorf("%v: got exit code %v, want success: %v\n%v", step.line, r.code, step.refusal == "", r)
		}
		if !strings.Contains(r.out+r.err, step.refusal) {
			t.Errorf("%v: output: got %q, want it to contain %q", step.line, r.out+r.err, step.refusal)
		}
	}
	if r := runWith(c, "", "admin", "status"); !strings.Contains(r.out, "datanode recommission "+nodes[0].ID) {
		t.Errorf("the status does not say how to end the maintenance: %v", r)
	}
}

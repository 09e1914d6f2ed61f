package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestShareFolder(t *testing.T) {
	om, key := secureCluster(t)
	for _, step := range []struct {
		args     string
		succeeds bool
		says     string
	}{
		{"s3 getsecret -u bob", true, ""},
		{"s3 share team/reports -u bob", false, "team"},
		{"sh bucket create s3://team", true, ""},
		{"s3 share team", true, "team/ has no shares."},
		{"s3 share team -u bob", false, "Name a folder"},
		{"s3 share team/reports --write", false, "--user"},
		{"s3 share team/reports --user=", false, "--user"},
		{"s3 share team/reports -u bob --write --remove", false, "either"},
		{"s3 share team/reports -u bobby", false, `no user "bobby"`},
		{"s3 share team/reports -u bob", true, "bob can read s3://team/reports/\nNote: team/reports/ has no objects"},
		{"s3 share s3://team/reports/in/ -u bob --write", true, "bob can read and write s3://team/reports/in/"},
		{"s3 share team/reports", true, "team/reports/     bob   read\nteam/reports/in/  bob   read and write\n"},
		{"s3 share team/rep", true, "no shares"},
		{"s3 share team/reports -u bob --remove", false, "still has access through the share of team/reports/in/"},
		{"s3 share team/reports -u bob --remove", false, "is not shared with bob"},
		{"s3 share team/reports/in -u bob --remove", true, "no longer shared"},
		{"s3 share team", true, "no shares"},
	} {
		r := runNetwork(t, om, append([]string{"-D", "ozone.admin.key.file=" + key}, strings.Fields(step.args)...)...)
		if (r.code == 0) != step.succeeds {
			t.Errorf("%s: exit code = %d, want success: %t\n%s", step.args, r.code, step.succeeds, r.err)
		}
		if !strings.Contains(r.out+r.err, step.says) {
			t.Errorf("%s: got %q, want it to contain %q", step.args, r.out+r.err, step.says)
		}
	}
}

func TestShareFolderInOpenMode(t *testing.T) {
	om := ozonetest.Start(t).OMAddress()
	runNetwork(t, om, "sh", "bucket", "create", "s3://team").wantCode(t, 0)
	r := runNetwork(t, om, "s3", "share", "team/reports", "-u", "bob")
	r.wantCode(t, 255)
	if !strings.Contains(r.err, "INVALID_REQUEST The store is in open mode") {
		t.Errorf("got %q, want it to name open mode", r.err)
	}
}

package root

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestRestoreBesideALeader: a restore is needless while the cluster of the backup has a leader. The leader of another
// cluster, such as the one that oms with empty disks have formed, says nothing about it.
func TestRestoreBesideALeader(t *testing.T) {
	testenv.Medium(t)
	own, other := ozonetest.Start(t).OMAddress(), ozonetest.Start(t).OMAddress()
	dir := t.TempDir()
	backups, om := filepath.Join(dir, "backups"), filepath.Join(dir, "om")
	must(t, own, "admin", "om", "backup", backups)
	restore := []string{"admin", "om", "restore", backups, "--to", om, "--id", "om1"}
	recovery := []string{"admin", "om", "recover", "--dir", om, "--yes"}
	for _, command := range [][]string{restore, recovery} {
		if r := withGroup(t, own, command); r.code == 0 {
			t.Errorf("%v beside its own cluster: exit code: got 0, want a failure\n%v", command[2], r)
		} else if !strings.Contains(r.String(), "nothing is lost") {
			t.Errorf("%v beside its own cluster: output: got %q, want it to contain %q",
				command[2], r.String(), "nothing is lost")
		}
		if r := withGroup(t, other, command); r.code != 0 {
			t.Fatalf("%s beside another cluster: %s", command[2], r)
		}
	}
}

// TestRecoverShowsTheDate: an operator can judge the age of the metadata before the recovery is confirmed.
func TestRecoverShowsTheDate(t *testing.T) {
	testenv.Medium(t)
	before, store := time.Now().Truncate(time.Second), ozonetest.Start(t).OMAddress()
	backups, om := t.TempDir(), t.TempDir()
	must(t, store, "admin", "om", "backup", backups)
	must(t, store, "admin", "om", "restore", backups, "--to", om, "--id", "om1")
	r := runVariables(t, nil, []string{"admin", "om", "recover", "--dir", om})
	_, date, _ := strings.Cut(r.String(), "written on ")
	date, _, _ = strings.Cut(date, ".")
	written, err := time.ParseInLocation(time.DateTime, date, time.Local)
	if err != nil {
		t.Fatalf("want a date in the question: %v\n%s", err, r)
	}
	if written.Before(before) || written.After(time.Now()) {
		t.Errorf("got the date %s, want one between %s and now", written, before)
	}
	if r.code == 0 {
		t.Errorf("the recovery has succeeded without confirmation, want a failure: %s", r)
	}
}

// withGroup runs a command with the settings of two oms, of which the first is at this address.
func withGroup(t *testing.T, address string, args []string) outcome {
	t.Helper()
	args = append([]string{"-D", "ozone.om.service.ids=oz", "-D", "ozone.om.nodes.oz=om1,om2",
		"-D", "ozone.om.address.oz.om1=" + address, "-D", "ozone.om.address.oz.om2=127.0.0.1:1",
		"-D", "ozone.om.ratis.port.oz.om2=2", "-D", "ozone.om.http-address.oz.om2=127.0.0.1:3"}, args...)
	return runVariables(t, nil, args)
}

func TestRestoredStoreStaysSecure(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const password = "-Dmini.backup.password=a-long-password-for-tests"
	for mode, want := range map[string]error{"true": securemode.ErrWasSecure, "false": nil} {
		dir := t.TempDir()
		original := ozonetest.Start(t, ozonetest.Set("ozone.security.enabled", mode), ozonetest.DataDir(dir+"/old"))
		var key []string
		if want != nil {
			key = []string{"-Dozone.admin.key.file=" + dir + "/old/admin.key"}
		}
		must(t, original.OMAddress(),
			append(key, "backup", "run", "--new", "--without-keys", dir+"/backup", password)...)
		must(t, original.OMAddress(), append(key, "admin", "om", "backup", dir+"/om-backup")...)
		if err := original.Close(); err != nil {
			t.Fatal(err)
		}
		must(t, original.OMAddress(), "backup", "restore", dir+"/backup", dir+"/whole", password)
		must(t, original.OMAddress(), "admin", "om", "restore", dir+"/om-backup", "--to", dir+"/metadata/om")

		for _, folder := range []string{"whole", "metadata"} {
			if err := new(securemode.Mode).Check(filepath.Join(dir, folder, "om")); !errors.Is(err, want) {
				t.Errorf("%s, from secure = %s: a start without the setting gets %v, want %v", folder, mode, err, want)
			}
		}
	}
}

package root

import (
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// Commands that cannot be carried out fail.
func TestRefusals(t *testing.T) {
	om := ozonetest.Start(t).OMAddress()
	t.Chdir(t.TempDir())
	must(t, om, "fs", "-mkdir", "-p", "/vol/bkt")
	must(t, om, "fs", "-touch", "/vol/bkt/file", "/vol/bkt/file2")
	for command, want := range map[string]string{
		"fs -mkdir -p /vol/bkt/file":            "`/vol/bkt/file': Is not a directory",
		"fs -mkdir /vol/bkt/file/a":             "`/vol/bkt/file': Is not a directory",
		"fs -mkdir -p /vol/bkt/file/b/c":        "`/vol/bkt/file': Is not a directory",
		"fs -cp -f /vol/bkt/file* /vol/bkt/one": "`/vol/bkt/one': No such file or directory",
		"fs -get -f /vol/bkt/file* one":         "`one': No such file or directory",
		"admin containerbalancer start -t NaN":  "between 0 and 100",
		"server data":                           "does not use --om",
		"local run --ephemeral":                 "does not use --om",

		"fs -cp ofs://" + om + "/vol/bkt/file ofs://other/vol/bkt/copy": "different metadata servers",
	} {
		r := runNetwork(t, om, strings.Fields(command)...)
		if r.code == 0 {
			t.Errorf("%v: exit code: got 0, want a failure\n%v", command, r)
		}
		if !strings.Contains(r.String(), want) {
			t.Errorf("%v: output: got %q, want it to contain %q", command, r.String(), want)
		}
	}
}

// The value of a flag is not the verb of "ozone fs".
func TestFlagValueLikeVerb(t *testing.T) {
	om := ozonetest.Start(t).OMAddress()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("test", []byte("<configuration/>"), 0o666); err != nil {
		t.Fatal(err)
	}
	must(t, om, "fs", "--conf", "test", "-ls", "/")
	must(t, om, "fs", "--conf=test", "--verbose", "ls", "/")
}

package local

import (
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/standalone"
)

// TestLocalDefines checks that -D replaces the default of a flag, and that the flag overrides -D.
func TestLocalDefines(t *testing.T) {
	c, err := conf.Load(conf.Options{
		Defines: []string{"ozone.replication=1", "ozone.s3g.http-address=0.0.0.0:77", "ozone.om.address=om:78"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		given                    string
		replication, s3g, omPort int
	}{
		{"", 1, 77, 78},
		{"replication", 3, 77, 78},
		{"s3g-port", 1, 9878, 78},
		{"om-port", 1, 77, 9862},
	} {
		o := localOptions{
			Options: standalone.Options{Replication: 3, S3Port: 9878, OMPort: 9862},
			given:   func(flag string) bool { return flag == test.given },
		}
		o.complete(c)
		if o.Replication != test.replication || o.S3Port != test.s3g || o.OMPort != test.omPort {
			t.Errorf("with --%s: replication %d, ports %d and %d", test.given, o.Replication, o.S3Port, o.OMPort)
		}
	}
}

func TestLocalLogLevel(t *testing.T) {
	c, err := conf.Load(conf.Options{Defines: []string{"mini.log.level=info"}})
	if err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]string{"": "info", "log-level": "error"} {
		o := localOptions{logLevel: "error", given: func(flag string) bool { return flag == given }}
		if o.complete(c); o.logLevel != want {
			t.Errorf("with --%s: %s", given, o.logLevel)
		}
	}
}

func TestLocalIgnoresOtherClusters(t *testing.T) {
	c, err := conf.Load(conf.Options{Environ: []string{"OZONE-SITE.XML_ozone.om.address=om:78"}})
	if err != nil {
		t.Fatal(err)
	}
	o := localOptions{Options: standalone.Options{OMPort: 9862}, given: func(string) bool { return false }}
	if o.complete(c); o.OMPort != 9862 {
		t.Errorf("om's port is %d, from the environment", o.OMPort)
	}
}

func TestEphemeralDirectory(t *testing.T) {
	for _, test := range []struct {
		ephemeral, given bool
		want             string
	}{{false, false, "/d"}, {false, true, "/d"}, {true, false, ""}, {true, true, "/d"}} {
		o := localOptions{Options: standalone.Options{DataDir: "/d", Ephemeral: test.ephemeral}, given: func(string) bool { return test.given }}
		if o.complete(conf.Default()); o.DataDir != test.want {
			t.Errorf("%+v: %q", test, o.DataDir)
		}
	}
}

func TestShellHint(t *testing.T) {
	const command = "ozone sh bucket path bucket1"
	if got := shellHint("localhost:9862", command); got != "ozone sh bucket path bucket1" {
		t.Error(got)
	}
	if got := shellHint("localhost:1", command); got != "ozone sh bucket path bucket1 --om localhost:1" {
		t.Error(got)
	}
}

func TestPrintReady(t *testing.T) {
	c, err := standalone.Start(t.Context(), standalone.Options{Ephemeral: true, DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var out strings.Builder
	printReady(&out, c, true, time.Second)
	for _, line := range []string{"S3 endpoint   " + c.Endpoint(), "web console   " + c.Endpoint(), "om            " + c.OMAddress()} {
		if !strings.Contains(out.String(), "  "+line+"\n") {
			t.Errorf("%q is missing:\n%s", line, out.String())
		}
	}
}

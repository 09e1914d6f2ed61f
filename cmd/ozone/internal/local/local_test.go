package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Flags override settings, which override the defaults of the command.
func TestPrecedence(t *testing.T) {
	const defines = "ozone.replication=1 ozone.s3g.http-address=0.0.0.0:77 ozone.om.address=om:78 mini.log.level=info"
	for _, test := range []struct{ defines, flags, want string }{
		{"", "", "127.0.0.1:9878 127.0.0.1:9862 error 3"},
		{"", "--host ::1 --om-port 0", "[::1]:9878 [::1]:0 error 3"},
		{defines, "", "0.0.0.0:77 om:78 info 1"},
		{defines, "--s3g-port 5 --log-level warn", "0.0.0.0:5 om:78 warn 1"},
		{defines, "--host h --replication 3", "h:77 h:78 info 3"},
	} {
		c, err := conf.Load(conf.Options{Defines: strings.Fields(test.defines)})
		flags := newLocalRunCommand(&cli.Session{}).Flags()
		if err := errors.Join(err, flags.Parse(strings.Fields(test.flags)), configure(c, flags)); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintf("%s %s %s %d", c.String("ozone.s3g.http-address"), c.String("ozone.om.address"),
			c.String("mini.log.level"), c.Int("ozone.replication"))
		if got != test.want {
			t.Errorf("%q with %q gives %s, want %s", test.flags, test.defines, got, test.want)
		}
	}
}

func TestOpenStoreStaysOnThisMachine(t *testing.T) {
	for _, test := range []struct{ setting, flags, refusal string }{
		{"", "", ""},
		{"", "--host ::1 --s3g-port 1", ""},
		{"", "--host 0.0.0.0", "ozone.security.enabled=false"},
		{"ozone.s3g.http-address=:1", "", "ozone.security.enabled=false"},
		{"mini.s3g.console.address=:1", "", "ozone.security.enabled=false"},
		{"ozone.security.enabled=false", "--host 0.0.0.0", ""},
		{"mini.s3g.cors.origin=x", "", "correct or remove"},
	} {
		s := &cli.Session{Err: io.Discard, Vars: []string{"OZONE-SITE.XML_" + test.setting}}
		flags := newLocalRunCommand(s).Flags()
		if err := flags.Parse(strings.Fields(test.flags)); err != nil {
			t.Fatal(err)
		}
		_, err := loadConfig(s, flags)
		if (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("%+v: got the error %v", test, err)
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

func TestFolderOfMinIOIsRefused(t *testing.T) {
	for _, name := range []string{".minio.sys", ".mini-ozone"} {
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		c, err := standalone.Start(t.Context(), standalone.Options{DataDir: dir})
		if err == nil {
			err = c.Close()
		}
		if want := "has data of MinIO"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("beside %s: got %v, want %q", name, err, want)
		}
		if entries, _ := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("the folder has %v, want only %s", entries, name)
		}
	}
}

func TestPrintReady(t *testing.T) {
	c, err := standalone.Start(t.Context(), standalone.Options{Ephemeral: true, DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var out strings.Builder
	printReady(&out, c, true, "us-east-1", time.Second)
	for _, line := range []string{"S3 endpoint   " + c.Endpoint(), "web console   " + c.Endpoint(), "om            " + c.OMAddress()} {
		if !strings.Contains(out.String(), "  "+line+"\n") {
			t.Errorf("%q is missing:\n%s", line, out.String())
		}
	}
}

func TestFixtureKeepsANamedFolder(t *testing.T) {
	for args, want := range map[string]string{"--fixture": "true", "--fixture --data-dir d": "false"} {
		flags := newLocalRunCommand(&cli.Session{}).Flags()
		if err := errors.Join(flags.Parse(strings.Fields(args)), setFixtureFlags(flags)); err != nil {
			t.Fatal(err)
		}
		if got := flags.Lookup("ephemeral").Value.String(); got != want {
			t.Errorf("%s: ephemeral is %s", args, got)
		}
	}
}

func TestOzoneFolderIsPrivate(t *testing.T) {
	for _, exists := range []bool{false, true} {
		s := &cli.Session{Home: t.TempDir(), Out: io.Discard, Err: io.Discard}
		dir := filepath.Join(s.Home, ".ozone")
		if exists {
			if err := os.MkdirAll(filepath.Join(dir, "local"), 0o750); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		cmd := newLocalRunCommand(s)
		cmd.SetArgs([]string{"--s3g-port=0", "--om-port=0"})
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		_ = cmd.ExecuteContext(ctx) // the start may or may not finish
		if info, err := os.Stat(dir); err != nil {
			t.Error(err)
		} else if got := info.Mode().Perm(); got != 0o700 {
			t.Errorf("existed = %v: got the mode %o, want 700", exists, got)
		}
	}
}

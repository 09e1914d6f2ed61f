package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// These command lines start MinIO. The first is that of pyarrow's tests.
func TestCommandLinesOfMinIO(t *testing.T) {
	for _, tc := range []struct{ args, warned string }{
		{"--compat server --quiet --address 127.0.0.1:9000 data", "--compat"},
		{"server --compat data", "--compat"},
		{"--quiet server data", ""},
		{"--json --quiet server data", ""},
		{"--anonymous --no-compat server data", "--no-compat --anonymous"},
		{"server data --anonymous", "--anonymous"},
		{"--config-dir /etc/minio --quiet server data", "--config-dir"},
		{"-C /etc/minio -S /certs server data", "--config-dir"},
		{"server --config-dir=/etc/minio data", "--config-dir"},
		{"server --idle-timeout 1m --log-compress data --log-dir /logs", "--idle-timeout --log-dir --log-compress"},
	} {
		t.Run(tc.args, func(t *testing.T) {
			var folders, warned []string
			server := NewCommand(&cli.Session{})
			server.RunE = func(cmd *cobra.Command, args []string) error {
				folders = args
				for _, warning := range flagWarnings(cmd.Flags()) {
					warned = append(warned, strings.Fields(warning)[0])
				}
				return nil
			}
			root := &cobra.Command{Use: "minio"}
			root.AddCommand(server)
			root.SetArgs(WithLeadingSwitches(root, strings.Fields(tc.args)))
			if err := root.Execute(); err != nil {
				t.Fatal(err)
			}
			if want := []string{"data"}; !slices.Equal(folders, want) {
				t.Errorf("got the folders %q, want %q", folders, want)
			}
			if got := strings.Join(warned, " "); got != tc.warned {
				t.Errorf("got warnings for %q, want %q", got, tc.warned)
			}
		})
	}
}

func TestSwitchesOfOtherCommandsAreKept(t *testing.T) {
	root := &cobra.Command{Use: "ozone"}
	root.AddCommand(NewCommand(&cli.Session{}), &cobra.Command{Use: "other"})
	want := []string{"other", "--quiet", "server"}
	if got := WithLeadingSwitches(root, want); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCertificatesInTheConfigDir(t *testing.T) {
	dir := t.TempDir()
	want := filepath.Join(dir, "certs", certificateFile)
	if err := os.Mkdir(filepath.Dir(want), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{want, filepath.Join(dir, "certs", keyFile)} {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := testConfig(t)
	if err := (options{configDir: dir}).configureTLS(c, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if got := c.String("mini.s3g.tls.cert.file"); got != want {
		t.Errorf("got the certificate %q, want %q", got, want)
	}
}

func TestIgnoredFlagsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/minio.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range ignoredFlags() {
		if !strings.Contains(string(page), "`--"+f.name+"`") {
			t.Errorf("docs/guides/minio.md does not name --%s", f.name)
		}
	}
}

package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestCommand(t *testing.T) {
	bin := t.TempDir()
	for _, name := range []string{"ozone", "minio", "om", "sh", "ls"} {
		if err := os.WriteFile(filepath.Join(bin, name), nil, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin)
	for args, want := range map[string]string{
		"":                             "ozone server",
		"server /data":                 "ozone server /data",
		"--quiet":                      "ozone --quiet",
		"minio server /data":           "minio server /data",
		"ozone sh volume list":         "ozone sh volume list",
		"om":                           "om",
		"sh -c true":                   "sh -c true",
		"ls local":                     "mc ls local", // as with minio/mc
		"alias set a http://h:1 u pwd": "mc alias set a http://h:1 u pwd",
	} {
		if got := strings.Join(Command(strings.Fields(args)), " "); got != want {
			t.Errorf("%q: %q, want %q", args, got, want)
		}
	}
}

func TestPort(t *testing.T) {
	for _, c := range []struct{ args, name, value, want string }{
		{"entrypoint server /data", "", "", "9000"},
		{"entrypoint server --address :9100 /data", "", "", "9100"},
		{"sh -c minio server --address=0.0.0.0:9100 /data", "MINIO_ADDRESS", ":9200", "9100"},
		{"sh\x00-c\x00minio server /data --address ':9100' &\nwait", "", "", "9100"},
		{"entrypoint", "MINIO_ADDRESS", ":9200", "9200"},
		{"entrypoint", "MINIO_API_PORT_NUMBER", "9300", "9300"},
	} {
		variable := func(name string) string {
			if name == c.name {
				return c.value
			}
			return ""
		}
		if got := port(words(c.args), variable); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// A container without a server is healthy, but not one whose server is starting or has ended.
func TestOnlyClients(t *testing.T) {
	for _, c := range []struct {
		cmdline, data string
		want          bool
	}{
		{"sh\x00-c\x00mc mb local/photos; tail -f /dev/null", "data/.keep", true},
		{"sh\x00-c\x00sleep 9; minio server /data", "other", false},
		{"ozone\x00local\x00run", "other", false},
		{"sh\x00start.sh", "data/om", false},
	} {
		if got := isClientContainer(fstest.MapFS{"proc/1/cmdline": {Data: []byte(c.cmdline)}, c.data: {}}); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

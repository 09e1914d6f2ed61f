package server

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func saveFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEnvironmentFileIsTheSameHoweverItIsSaved(t *testing.T) {
	const file = `MINIO_ROOT_USER=boss
# MINIO_ROOT_USER=nobody
; a comment of systemd

export	MINIO_ROOT_PASSWORD = 'a "b" #c $d\'
  export MINIO_DOMAIN="s3.example.com"
MINIO_REGION=first
MINIO_REGION=
MINIO_OPTS=--address :9000 --x=é#y`
	want := map[string]string{"MINIO_ROOT_USER": "boss", "MINIO_ROOT_PASSWORD": `a "b" #c $d\`,
		"MINIO_DOMAIN": "s3.example.com", "MINIO_OPTS": "--address :9000 --x=é#y"}
	for name, content := range testenv.AsSaved(t, file) {
		got := testEnvironment(t, "MINIO_CONFIG_ENV_FILE="+saveFile(t, content)).values
		delete(got, "MINIO_CONFIG_ENV_FILE")
		if !maps.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestMalformedLineIsRefusedWithItsNumber(t *testing.T) {
	for _, line := range []string{"A: horse", "- A=horse", "set A=horse", `$env:A="horse"`, "horse", "=horse", "[Service]",
		"Environment=A=horse",
		`A="horse`, `A="horse" # why`, "A=horse # why", `A="horse" "b"`, "A=“horse”", "export A=horse MINIO_B=c",
		`A=horse \`, "A=horse\xe9", "A\x00=\x00horse", "A=horse\rB=c", "# comment\rA=horse"} {
		_, err := newEnvironment([]string{"MINIO_CONFIG_ENV_FILE=" + saveFile(t, []byte("B=1\n\n"+line+"\n"))})
		if text := fmt.Sprint(err); !strings.Contains(text, "line 3: ") || strings.Contains(text, "horse") {
			t.Errorf("%q: got the error %v, want one with the number of the line and without its value", line, err)
		}
	}
}

func TestNoVariableOfTheFileIsIgnoredSilently(t *testing.T) {
	file := "MINIO_CONFIG_ENV_FILE=" + saveFile(t, []byte("OZONE_BACKUP_TO=/backup\nminio_region=eu\n"))
	if _, err := newEnvironment([]string{file}); !strings.Contains(fmt.Sprint(err), "move OZONE_BACKUP_TO into") {
		t.Errorf("got the error %v, want one that names OZONE_BACKUP_TO", err)
	}
	names := testEnvironment(t, file, "OZONE_BACKUP_TO=/backup").unsupported()
	if !slices.Equal(names, []string{"minio_region"}) {
		t.Errorf("got the unsupported variables %q, want minio_region", names)
	}
}

func TestVolumesOfTheFileStartNoStoreBesideAnother(t *testing.T) {
	top := t.TempDir()
	if err := os.MkdirAll(top+"/old/datanode-1", 0o750); err != nil {
		t.Fatal(err)
	}
	env := testEnvironment(t, "MINIO_VOLUMES="+top+"/old",
		"MINIO_CONFIG_ENV_FILE="+saveFile(t, []byte("\uFEFFMINIO_VOLUMES="+top+"/disk{1...4}")))
	if dirs, err := dataDirs(env, nil); !strings.Contains(fmt.Sprint(err), "write file://"+top+"/old instead") {
		t.Errorf("got %q and the error %v, want a refusal that names the old folder", dirs, err)
	}
}

func TestVolumesAreNotSplitInsideAName(t *testing.T) {
	for _, volumes := range []string{"/My Disk/data", "/data # disk", "/d1, /d2"} {
		if dirs, err := dataDirs(testEnvironment(t, "MINIO_VOLUMES="+volumes), nil); err == nil {
			t.Errorf("%s: got %q, want an error", volumes, dirs)
		}
	}
}

func TestSecretFilesAreTheSameHoweverTheyAreSaved(t *testing.T) {
	for name, content := range testenv.AsSaved(t, "k1:secret-é") {
		file := saveFile(t, content)
		e := testEnvironment(t, "MINIO_ROOT_USER=boss", "MINIO_ROOT_PASSWORD_FILE="+file, "MINIO_KMS_SECRET_KEY_FILE="+file)
		if got, err := e.credentials(); got.secretKey != "k1:secret-é" {
			t.Errorf("the password in %s: got %q and the error %v", name, got.secretKey, err)
		}
		if got, err := e.settings(); got["ozone.s3g.sse.keys"] != "k1:secret-é" {
			t.Errorf("the key in %s: got %q and the error %v", name, got, err)
		}
	}
	for _, password := range []string{"${ROOT_PASSWORD}", "two\nlines-of-it", "short   "} {
		if got, err := testEnvironment(t, "MINIO_ROOT_USER=boss", "MINIO_ROOT_PASSWORD="+password).credentials(); err == nil {
			t.Errorf("%q: got %+v, want an error", password, got)
		}
	}
}

func TestSwitchesAreOffOrRefused(t *testing.T) {
	for _, off := range []string{"no", `"off"`, "False\r"} {
		got, err := testEnvironment(t, "MINIO_BROWSER="+off, "MINIO_WORM="+off, "MINIO_AUDIT_WEBHOOK_ENABLE="+off,
			"MINIO_NOTIFY_NATS_ENABLE="+off).settings()
		if want := map[string]string{"mini.s3g.console.enabled": "false"}; !maps.Equal(got, want) {
			t.Errorf("%q: got %v and the error %v, want %v", off, got, err, want)
		}
	}
	for _, name := range []string{"MINIO_BROWSER", "MINIO_WORM", "MINIO_API_ROOT_ACCESS", "MINIO_AUDIT_WEBHOOK_ENABLE",
		"MINIO_NOTIFY_NATS_ENABLE", "MINIO_NOTIFY_KAFKA_TLS", "MINIO_PROMETHEUS_AUTH_TYPE"} {
		_, err := testEnvironment(t, "MINIO_NOTIFY_KAFKA_ENABLE=on", name+"=of").settings()
		if !strings.Contains(fmt.Sprint(err), name) {
			t.Errorf("%s=of: got the error %v, want one with the name", name, err)
		}
	}
}

// No line is skipped unless it is a comment, and a value is a part of the text.
func FuzzEnvironmentFile(f *testing.F) {
	for _, text := range []string{"A=b", "export\tA = 'b c'\r\n#d\nB=\"\"", "A: b", `A="`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		variables, err := parseEnvironmentFile(text)
		if err != nil {
			return
		}
		for name, value := range variables {
			if !strings.Contains(text, name) || !strings.Contains(text, value) {
				t.Errorf("%q gives %s=%q", text, name, value)
			}
		}
		if len(variables) == 0 && strings.Contains(text, "=") && !strings.ContainsAny(text, "#;") {
			t.Errorf("%q gives no variable and no error", text)
		}
	})
}

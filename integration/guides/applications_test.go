package guides

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// application is a real program that keeps its data in the store. Its script is in testdata/applications.
type application struct {
	name    string   // of the script and the bucket
	heading string   // in docs/guides/applications.md
	needs   []string // see testenv.Need
	inPath  []string // the test is skipped without these programs, also in CI
}

// TestApplications runs programs with the settings of docs/guides/applications.md, kills the store, and lets each
// program verify its data. The scripts of restic, pgBackRest and Litestream also empty their bucket, and undo that.
func TestApplications(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	testenv.NeedRoot(t) // PostgreSQL runs as its own user
	for _, app := range []application{
		{name: "pgbackrest", heading: "pgBackRest", needs: []string{"pgbackrest", "postgres"}},
		{name: "registry", heading: "Container registry", needs: []string{"docker-registry", "curl"}},
		{name: "litestream", heading: "Litestream", inPath: []string{"litestream", "sqlite3"}},
		{name: "restic", heading: "restic", needs: []string{"restic"}},
		{name: "kopia", heading: "Kopia", inPath: []string{"kopia"}},
	} {
		t.Run(app.name, func(t *testing.T) {
			site := install(t, app)
			site.call("work")
			site.store.Kill()
			site.store.MustStart(t)
			site.call("verify")
		})
	}
}

// applicationSite is a secure store with HTTPS, and the folder of one application.
type applicationSite struct {
	application
	t        *testing.T
	dir      string
	store    *harness.Process
	endpoint string
	operator harness.Operator // has the application's key for the AWS CLI
}

func install(t *testing.T, app application) *applicationSite {
	testenv.Need(t, append(app.needs, "openssl", "aws")...)
	for _, program := range app.inPath {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(program + " is not in the PATH")
		}
	}
	dir, err := os.MkdirTemp("", app.name) // short enough for sockets, and within reach of other users
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	s := &applicationSite{application: app, t: t, dir: dir}
	httpsPort := s.createStore()
	secret := harness.SecretOf(t, s.operator.Says("s3 getsecret -u app"))
	s.operator.Env = append(s.operator.Env, "AWS_ACCESS_KEY_ID=app", "AWS_SECRET_ACCESS_KEY="+secret,
		"AWS_DEFAULT_REGION=us-east-1", "AWS_CONFIG_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true")
	s.operator.Says("aws --endpoint-url " + s.endpoint + " s3 mb s3://" + app.name)

	settings := strings.NewReplacer(
		"127.0.0.1:9000", strings.TrimPrefix(s.endpoint, "http://"), "port=9000", fmt.Sprint("port=", httpsPort),
		"admin", "app", "secret-password", secret, "/backups", "/"+app.name,
		"/etc/ozone/certs", dir, "/var/lib/app", dir,
		"/var/lib/postgresql/15/main", filepath.Join(dir, "database"),
	).Replace(app.example(t))
	check(t, os.WriteFile(filepath.Join(dir, "settings"), []byte(settings), 0o600))
	return s
}

// example returns the first code block of the application's section.
func (app application) example(t *testing.T) string {
	page, err := os.ReadFile("../../docs/guides/applications.md")
	check(t, err)
	_, section, _ := strings.Cut(string(page), "## "+app.heading+"\n")
	pieces := strings.Split(section, "```")
	if len(pieces) < 3 {
		t.Fatalf("docs/guides/applications.md has no example for %s", app.heading)
	}
	_, code, _ := strings.Cut(pieces[1], "\n")
	return code
}

func (s *applicationSite) createStore() (httpsPort int) {
	t, data := s.t, s.t.TempDir()
	cert, key := filepath.Join(s.dir, "public.crt"), filepath.Join(s.dir, "private.key")
	check(t, harness.RunProgram(t.Context(), "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj",
		"/CN=localhost",
		"-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", cert))
	ports := harness.Ports(t, 1)
	c := harness.Start(t, harness.Options{Folders: data, Conf: map[string]string{
		"ozone.security.enabled":  "true",
		"ozone.s3g.https-address": fmt.Sprint("localhost:", ports[0]),
		"mini.s3g.tls.cert.file":  cert,
		"mini.s3g.tls.key.file":   key,
	}})
	s.store, s.endpoint, s.operator = c.Server, c.Endpoint, c.Admin(t)
	s.operator.Env = []string{"OZONE_ADMIN_KEY_FILE=" + filepath.Join(data, "admin.key")}
	return ports[0]
}

// call runs a function of the application's script.
func (s *applicationSite) call(function string) {
	s.t.Helper()
	scripts, err := filepath.Abs("testdata/applications")
	check(s.t, err)
	cmd := exec.CommandContext(s.t.Context(), "bash", "-c", `source "$0/common.sh"; source "$0/$1.sh"; $2`,
		scripts, s.name, function)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "PATH=" + os.Getenv("PATH")}
	ozone := append([]string{filepath.Join(harness.Programs(s.t), "ozone")}, s.operator.Flags...)
	cmd.Env = append(cmd.Env, "OZONE="+strings.Join(ozone, " "), "ENDPOINT="+s.endpoint, "BUCKET="+s.name,
		"OPERATOR_ENV="+strings.Join(s.operator.Env, " "))
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", function, err, out)
	}
}

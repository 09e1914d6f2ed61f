package release

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"

	"github.com/mini-ozone/mini-ozone/internal/cli/minio/mc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

const setupValues = `buckets=[{"name":"photos","versioning":true}]
	users=[{"name":"app","secretKeyRef":{"name":"app","key":"password"},"policies":["photos","readonly"]}]
	policies={"photos":{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"}]}}`

// TestSetupJob runs the job's script against a real store, as an installation and several upgrades would.
func TestSetupJob(t *testing.T) {
	testenv.Slow(t)
	store := ozonetest.Start(t, ozonetest.Secure(),
		ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "root-password"))
	secrets := map[string]string{"store-keys/access-key": "admin", "store-keys/secret-key": "root-password", "app/password": "-first*$ecret"}
	expect := func(script, want string) {
		t.Helper()
		as := func(keys string) string { return strings.Replace(store.Endpoint(), "://", "://"+keys+"@", 1) }
		env := []string{"HOME=" + t.TempDir(), "MC_HOST_root=" + as("admin:root-password"), "MC_HOST_app=" + as("app:"+secrets["app/password"])}
		if out := runShell(t, script, env); !strings.Contains(out, want) {
			t.Errorf("%s: %s, want %s", script, out, want)
		}
	}
	runSetup(t, setupValues, store.Endpoint(), secrets)
	expect("echo kept | mc pipe app/photos/a && mc version info root/photos", "enabled")
	expect("mc mb app/other || echo refused", "refused")

	secrets["app/password"] = "second-secret"
	expect("mc admin policy attach root diagnostics --user app", "")
	runSetup(t, strings.Replace(setupValues, "s3:*", "s3:ListBucket", 1), store.Endpoint(), secrets)
	runSetup(t, `buckets=[{"name":"other"}]`, store.Endpoint(), secrets)
	expect("mc ls root/other && mc cat app/photos/a", "kept")
	expect("echo new | mc pipe app/photos/b || echo refused", "refused")
	expect("mc admin user info root app", "diagnostics")

	expect("mc admin user disable root app", "")
	runSetup(t, setupValues, store.Endpoint(), secrets)
	expect("mc admin user info root app", "disabled")
}

// runSetup does what Kubernetes does with the job. secrets has the values by SECRET/KEY.
func runSetup(t *testing.T, values, endpoint string, secrets map[string]string) {
	t.Helper()
	c, dir := render(t, values), t.TempDir()
	for name, content := range c.script.Data {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	job := c.pods[slices.IndexFunc(c.pods, func(p pods) bool { return p.name == "store-setup" })].template.Spec.Containers[0]
	if got := strings.Join(job.Command, " "); got != "sh /script/setup.sh http://store-s3 /script /tmp" {
		t.Errorf("the job runs %s", got)
	}
	var env []string
	for _, e := range job.Env {
		if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil {
			env = append(env, e.Name+"="+secrets[from.SecretKeyRef.Name+"/"+from.SecretKeyRef.Key])
		}
	}
	if out := runShell(t, c.script.Data["setup.sh"], env, endpoint, dir, t.TempDir()); strings.Contains(out, secrets["app/password"]) {
		t.Errorf("the job's log has a secret key:\n%s", out)
	}
}

// runShell runs a script with the interpreter and the mc of our image, and returns its output.
func runShell(t *testing.T, script string, env []string, args ...string) string {
	t.Helper()
	parsed, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	shell, err := interp.New(interp.Env(expand.ListEnviron(env...)), interp.Params(args...), interp.StdIO(nil, &out, &out),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return runMC }))
	if err == nil {
		err = shell.Run(t.Context(), parsed)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &out)
	}
	return out.String()
}

func runMC(ctx context.Context, args []string) error {
	h := interp.HandlerCtx(ctx)
	getenv := func(name string) string { return h.Env.Get(name).String() }
	if args[0] != "mc" || mc.Main(ctx, args[1:], h.Stdin, h.Stdout, h.Stderr, getenv) != 0 {
		return interp.ExitStatus(1)
	}
	return nil
}

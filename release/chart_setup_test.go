package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

const setupValues = `buckets=[{"name":"photos","versioning":true}]
	users=[{"name":"app","secretKeyRef":{"name":"app","key":"password"},"policies":["photos","readonly"]}]
	policies={"photos":{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"}]}}`

// TestSetupJob runs the job's script against a real store, as an installation and several upgrades would.
func TestSetupJob(t *testing.T) {
	testenv.Long(t)
	image := buildImagePrograms(t)
	store := ozonetest.Start(t, ozonetest.Secure(),
		ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "root-password"))
	secrets := map[string]string{"store-keys/access-key": "admin", "store-keys/secret-key": "root-password", "app/password": "-first*$ecret"}
	expect := func(script, want string) {
		t.Helper()
		as := func(keys string) string { return strings.Replace(store.Endpoint(), "://", "://"+keys+"@", 1) }
		env := []string{"HOME=" + t.TempDir(), "MC_HOST_root=" + as("admin:root-password"), "MC_HOST_app=" + as("app:"+secrets["app/password"])}
		if out := image.runShell(t, script, env); !strings.Contains(out, want) {
			t.Errorf("%s: %s, want %s", script, out, want)
		}
	}
	image.runSetup(t, setupValues, store.Endpoint(), secrets)
	expect("echo kept | mc pipe app/photos/a && mc version info root/photos", "enabled")
	expect("mc mb app/other || echo refused", "refused")

	secrets["app/password"] = "second-secret"
	expect("mc admin policy attach root diagnostics --user app", "")
	image.runSetup(t, strings.Replace(setupValues, "s3:*", "s3:ListBucket", 1), store.Endpoint(), secrets)
	expect("mc cat app/photos/a", "kept")
	expect("echo new | mc pipe app/photos/b || echo refused", "refused")
	expect("mc admin user info root app", "PolicyName: photos,readonly\n")

	t.Log("a policy that is no longer listed is detached")
	image.runSetup(t, strings.Replace(setupValues, `"photos","readonly"`, `"readonly"`, 1), store.Endpoint(), secrets)
	expect("echo new | mc pipe app/photos/b || echo refused", "refused")
	expect("mc cat app/photos/a", "kept")
	withoutPolicies := strings.Replace(setupValues, `,"policies":["photos","readonly"]`, "", 1)
	image.runSetup(t, withoutPolicies, store.Endpoint(), secrets)
	expect("mc cat app/photos/a || echo refused", "refused")

	t.Log("a user that is no longer listed is disabled, and nobody else")
	expect("mc admin user add root ann ann-password && mc admin policy attach root photos --user ann", "")
	image.runSetup(t, `buckets=[{"name":"other"}]`, store.Endpoint(), secrets)
	expect("mc ls root/other && mc cat root/photos/a", "kept")
	expect("mc admin user info root app", "Status: disabled")
	expect("mc admin user info root ann", "Status: enabled\nPolicyName: photos\n")
	expect("mc admin user enable root app", "") // it is no longer the job's
	image.runSetup(t, `buckets=[{"name":"other"}]`, store.Endpoint(), secrets)
	expect("mc admin user info root app", "Status: enabled")

	t.Log("a disabled user gets its new secret key, and stays disabled")
	expect("mc admin user disable root app", "")
	secrets["app/password"] = "third-secret"
	image.runSetup(t, setupValues, store.Endpoint(), secrets)
	expect("mc admin user info root app", "Status: disabled")
	expect("mc admin user enable root app && mc cat app/photos/a", "kept")
}

// The last user must be disabled too, although the values then give the job nothing else to do.
func TestSetupJobOutlivesItsValues(t *testing.T) {
	testenv.Long(t)
	afterAJob := namespace{}.with("ConfigMap", "store-setup", `"data":{}`)
	for want, cluster := range map[bool]namespace{false: {}, true: afterAJob} {
		text, err := cluster.apply(t, `fullnameOverride="store" keys.secret="store-keys"`)
		check(t, err)
		if got := strings.Contains(text, "setup.sh"); got != want {
			t.Errorf("after an earlier job (%v), the chart has a job: got %v", want, got)
		}
	}
}

// runSetup does what Kubernetes does with the job. secrets has the values by SECRET/KEY.
func (p imagePrograms) runSetup(t *testing.T, values, endpoint string, secrets map[string]string) {
	t.Helper()
	c, dir := render(t, values), t.TempDir()
	for name, content := range c.script.Data {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	job := c.named(t, "store-setup-HASH").template.Spec.Containers[0]
	if got := strings.Join(job.Command, " "); got != "sh /script/setup.sh http://store-s3 /script /tmp" {
		t.Errorf("the job runs %s", got)
	}
	env := secretVariables(job, secrets)
	if out := p.runShell(t, c.script.Data["setup.sh"], env, endpoint, dir, t.TempDir()); strings.Contains(out, secrets["app/password"]) {
		t.Errorf("the job's log has a secret key:\n%s", out)
	}
}

// secretVariables returns the variables that a container gets from secrets, which has the values by SECRET/KEY.
func secretVariables(container corev1.Container, secrets map[string]string) (env []string) {
	for _, e := range container.Env {
		if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil {
			env = append(env, e.Name+"="+secrets[from.SecretKeyRef.Name+"/"+from.SecretKeyRef.Key])
		}
	}
	return env
}

// Helm would run a hook only when a parent chart's application is ready, which may need the buckets. And it would wait
// for the hook during a recovery. An ordinary job must get a new name for new values, or it would not run again.
func TestSetupJobIsNoHook(t *testing.T) {
	testenv.Long(t)
	jobName := func(values string) string {
		text, err := template(t, `keys.secret="given" `+values, "ozone", "helm", "--no-hooks")
		check(t, err)
		return regexp.MustCompile(`ozone-setup-[0-9a-f]{8}`).FindString(text)
	}
	first := jobName(setupValues)
	if first == "" {
		t.Fatal("without hooks, the chart has no job")
	}
	if again := jobName(setupValues); again != first {
		t.Errorf("the same values give the job %s, want %s", again, first)
	}
	for _, change := range []string{`buckets=[{"name":"other"}]`, `policies={"p":{"Statement":[]}}`, `image.tag="x"`} {
		if jobName(setupValues+" "+change) == first {
			t.Errorf("%s keeps the job %s", change, first)
		}
	}
}

// testPod returns the pod of "helm test", which the chart has only in a cluster.
func testPod(t *testing.T, values string) pods {
	t.Helper()
	cluster := namespace{}
	if strings.Contains(values, "om.repair=true") {
		cluster = cluster.withVolume("store", "om")
	}
	return cluster.render(t, `fullnameOverride="store" keys.secret="store-keys" `+values).test
}

// TestHelmTest runs the command of the chart's test against a real store.
func TestHelmTest(t *testing.T) {
	testenv.Long(t)
	pod := testPod(t, "").template
	if hook := pod.Annotations["helm.sh/hook"]; hook != "test" {
		t.Errorf("the pod is the hook %q, want test", hook)
	}
	container := pod.Spec.Containers[0]
	if got, want := strings.Join(container.Command[3:], " "), "test http://store-s3 /tmp"; got != want {
		t.Errorf("the script gets %q, want %q", got, want)
	}
	image := buildImagePrograms(t)
	store := ozonetest.Start(t, ozonetest.Secure(),
		ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "root-password"))
	env := secretVariables(container,
		map[string]string{"store-keys/access-key": "admin", "store-keys/secret-key": "root-password"})
	folder := t.TempDir()
	if out := image.runShell(t, container.Command[2], env, store.Endpoint(), folder); !strings.Contains(out, "and read") {
		t.Errorf("the test says: %s", out)
	}
	if left := image.runShell(t, "mc ls store", []string{"MC_CONFIG_DIR=" + folder}); left != "" {
		t.Errorf("the test leaves these buckets: %s", left)
	}

	const losesContent = `mc() { if [ "$2" != cat ]; then command mc "$@"; fi; }; `
	out := image.runShell(t, `sh -c "$1" test "$2" "$3" || echo failed`, env, losesContent+container.Command[2],
		store.Endpoint(), folder)
	if !strings.HasSuffix(out, "failed\n") {
		t.Errorf("the test passes with a store that loses the content: %s", out)
	}
}

// imagePrograms is a folder with the programs of our image that the chart's scripts use.
type imagePrograms string

func buildImagePrograms(t *testing.T) imagePrograms {
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "sh"), "../cmd/ozone")
	out, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range []string{"mc", "ozone", "date", "seq", "sleep"} {
		check(t, os.Symlink("sh", filepath.Join(dir, name)))
	}
	return imagePrograms(dir)
}

// runShell runs a script, and returns its output.
func (p imagePrograms) runShell(t *testing.T, script string, env []string, args ...string) string {
	t.Helper()
	shell := exec.CommandContext(t.Context(), filepath.Join(string(p), "sh"), append([]string{"-c", script, "sh"}, args...)...)
	shell.Env = append(env, "PATH="+string(p))
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

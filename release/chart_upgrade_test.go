package release

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// namespace stands in for the API server of Kubernetes. It has objects in JSON by paths such as "secrets/NAME".
type namespace map[string]string

func (n namespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answers := discovery()
	answers["persistentvolumeclaims"] = `{"apiVersion":"v1","kind":"PersistentVolumeClaimList","items":[]}`
	maps.Copy(answers, n)
	name := r.URL.Path
	if _, rest, found := strings.Cut(name, "/namespaces/storage/"); found {
		name = rest
	}
	if answers[name] == "" {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, answers[name])
}

// discovery returns the answers, by their paths, from which Helm learns the kinds of objects.
func discovery() map[string]string {
	answers := map[string]string{"/version": `{"major":"1","minor":"36","gitVersion":"v1.36.0"}`, "/api": `{"versions":["v1"]}`}
	var groups []string
	for version, kinds := range map[string]string{
		"v1": "Secret ConfigMap Service ServiceAccount PersistentVolumeClaim", "apps/v1": "StatefulSet Deployment",
		"policy/v1": "PodDisruptionBudget", "networking.k8s.io/v1": "NetworkPolicy Ingress", "batch/v1": "Job CronJob",
		"cert-manager.io/v1": "Certificate", "monitoring.coreos.com/v1": "PodMonitor",
	} {
		var resources []string
		for kind := range strings.FieldsSeq(kinds) {
			resources = append(resources, fmt.Sprintf(`{"name":"%ss","kind":%q,"namespaced":true}`, strings.ToLower(kind), kind))
		}
		at := "/api/v1"
		if version != "v1" {
			at = "/apis/" + version
			groups = append(groups, fmt.Sprintf(`{"name":%q,"versions":[{"groupVersion":%q,"version":"v1"}]}`, path.Dir(version), version))
		}
		answers[at] = fmt.Sprintf(`{"groupVersion":%q,"resources":[%s]}`, version, strings.Join(resources, ","))
	}
	answers["/apis"] = `{"groups":[` + strings.Join(groups, ",") + `]}`
	return answers
}

// withVolume adds the first claim of a StatefulSet, with the labels that all versions of the chart have given it.
func (n namespace) withVolume(instance, kind string) namespace {
	n["persistentvolumeclaims"] = fmt.Sprintf(`{"apiVersion":"v1","kind":"PersistentVolumeClaimList","items":[
		{"metadata":{"name":"unrelated"}}, {"metadata":{"name":"data-%s-%s-0","labels":{"app.kubernetes.io/name":"ozone",
		"app.kubernetes.io/instance":%[1]q,"app.kubernetes.io/component":%[2]q}}}]}`, instance, kind)
	return n
}

// with adds an object of the core or the apps group with one field, such as `"data":{}`.
func (n namespace) with(kind, name, field string) namespace {
	n[strings.ToLower(kind)+"s/"+name] = fmt.Sprintf(`{"apiVersion":"v1","kind":%q,"metadata":{"name":%q},%s}`, kind, name, field)
	return n
}

// apply renders the release "app" as an installation or an upgrade in this namespace does. nil means no cluster.
func (n namespace) apply(t *testing.T, values string, args ...string) (string, error) {
	t.Helper()
	args = append(args, "app", "helm")
	if n == nil {
		return template(t, values, args...)
	}
	server := httptest.NewServer(n)
	defer server.Close()
	dir := t.TempDir()
	t.Setenv("KUBECACHEDIR", dir)
	check(t, os.WriteFile(dir+"/config", fmt.Appendf(nil, `{"current-context":"c",
		"clusters":[{"name":"c","cluster":{"server":%q}}],"contexts":[{"name":"c","context":{"cluster":"c"}}]}`, server.URL), 0o600))
	return template(t, values, append(args, "--dry-run=server", "--is-upgrade", "--disable-openapi-validation", "--kubeconfig", dir+"/config")...)
}

func (n namespace) render(t *testing.T, values string, args ...string) chart {
	t.Helper()
	text, err := n.apply(t, values, args...)
	if err != nil {
		t.Fatalf("%s: %s", values, text)
	}
	return parse(t, text)
}

// TestRefusals tries values that would replace the keys or serve an empty store, and then follows the advice.
func TestRefusals(t *testing.T) {
	testenv.Long(t)
	const keys = `keys.secret="given" `
	for _, c := range []struct {
		name                   string
		in                     namespace
		values, advice, remedy string
	}{
		{"keys without a cluster", nil, ``, "set keys.secret", keys},
		{"forgotten keys", namespace{}.withVolume("app-ozone", "om"), ``, "set keys.secret", keys},
		{"restore without keys", namespace{}, `restore.enabled=true`, "set keys.secret", keys},
		{"server to cluster", namespace{}.withVolume("app-ozone", "server"), keys, "server.enabled=true", `server.enabled=true`},
		{"cluster to server", namespace{}.withVolume("app-ozone", "om"), keys + `server.enabled=true`, "server.enabled=false", `server.enabled=false`},
		{"old names", namespace{}.withVolume("app", "om"), keys, "fullnameOverride=app ", `fullnameOverride="app"`},
		{"old names without a cluster", nil, keys + `hosts=["x"]`, "name of your existing StatefulSet", `fullnameOverride="app"`},
		{"new store without a cluster", nil, keys + `hosts=["x"]`, "to app-ozone for a new store", `fullnameOverride="app-ozone"`},
		{"forgotten name", namespace{}.with("ConfigMap", "app-ozone-identity", `"data":{"x-om":""}`), keys, "fullnameOverride=x ", `fullnameOverride="x"`},
		{"repair of nothing", namespace{}, keys + `om.repair=true`, "set restore.enabled", `om.repair=false restore.enabled=true`},
		{"restore over a store", namespace{}.withVolume("app-ozone", "om"), keys + `restore.enabled=true`, "turn the value off", `restore.enabled=false`},
	} {
		t.Run(c.name, func(t *testing.T) {
			if out, err := c.in.apply(t, c.values); err == nil {
				t.Errorf("got no error, want a refusal with the advice %q", c.advice)
			} else if !strings.Contains(out, c.advice) {
				t.Errorf("got %.400s, want the advice %q", out, c.advice)
			}
			c.in.render(t, c.values+" "+c.remedy)
		})
	}
	restored := namespace{}.withVolume("app-ozone", "om").
		with("StatefulSet", "app-ozone-om", `"spec":{"template":{"spec":{"initContainers":[{"name":"restore"}]}}}`)
	restored.render(t, keys+`restore.enabled=true`)
}

// Generated keys are no part of the release, whose rollback would bring back older keys.
func TestKeysAreGeneratedOnce(t *testing.T) {
	testenv.Long(t)
	const name = "app-ozone-keys"
	n := namespace{}
	if keys := n.render(t, "").secrets[name]; len(keys) != 5 {
		t.Errorf("an installation generates %v", keys)
	}
	if _, found := n.render(t, "", "--no-hooks").secrets[name]; found {
		t.Error("the keys belong to the release")
	}
	if _, found := n.with("Secret", name, `"data":{}`).withVolume("app-ozone", "om").render(t, "").secrets[name]; found {
		t.Error("an upgrade writes the keys")
	}
}

func TestFirstUpgradeWithGeneratedKeysRestartsNothing(t *testing.T) {
	testenv.Long(t)
	for _, values := range []string{`server.enabled=true`, `server.enabled=false`} {
		installed := namespace{}.render(t, values)
		entries, err := json.Marshal(installed.generated.Data)
		check(t, err)
		upgraded := namespace{}.with("Secret", installed.generated.Name, `"data":`+string(entries)).render(t, values)
		for _, p := range upgraded.pods {
			if old := installed.named(t, p.name); p.template.String() != old.template.String() {
				t.Errorf("%s has the annotations %v, want %v", p.name, p.template.Annotations, old.template.Annotations)
			}
		}
	}
}

// Without access to the cluster, the chart cannot refuse. The pods of the empty store must then be unable to start.
func TestPodsOfAnotherStoreDoNotStart(t *testing.T) {
	testenv.Long(t)
	identity := render(t, `server.enabled=true`).identity
	if !*identity.Immutable {
		t.Error("the identity can be replaced")
	}
	for values, want := range map[string]bool{`server.enabled=true`: false, ``: true, `server.enabled=true fullnameOverride="x"`: true} {
		for _, p := range render(t, values).pods {
			if blocked := slices.ContainsFunc(p.template.Spec.Containers[0].Env, func(e corev1.EnvVar) bool {
				if e.ValueFrom == nil || e.ValueFrom.ConfigMapKeyRef == nil {
					return false
				}
				needed := e.ValueFrom.ConfigMapKeyRef
				return needed.Name == identity.Name && needed.Optional == nil && identity.Data[needed.Key] == ""
			}); blocked != want {
				t.Errorf("%s: %s is blocked: %v", values, p.name, blocked)
			}
		}
	}
}

func TestChangedSecretRestartsItsReaders(t *testing.T) {
	testenv.Long(t)
	const values = `keys.secret="given" tls.authorities="cert"`
	before := namespace{}.render(t, values)
	for _, c := range []struct{ secret, key, want string }{
		{"given", "secret-key", "gateway"}, {"given", "backup-to", "gateway"}, {"given", "secret.key", "om"},
		{"cert", "ca.crt", "datanode gateway om"},
	} {
		var restarted []string
		after := namespace{}.with("Secret", c.secret, `"data":{"`+c.key+`":"bmV3"}`).render(t, values)
		for _, p := range after.pods {
			if old := before.named(t, p.name); p.template.String() != old.template.String() {
				restarted = append(restarted, strings.TrimPrefix(p.name, "app-ozone-"))
			}
		}
		slices.Sort(restarted)
		if strings.Join(restarted, " ") != c.want {
			t.Errorf("a new %s restarts %v, want %s", c.key, restarted, c.want)
		}
	}
}

package release

import (
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The budgets count pods, so a node can be drained only if it has one server of each kind. The rule must hold without
// labels for zones, and beside the user's own rules.
func TestOneServerOfAKindPerNode(t *testing.T) {
	testenv.Long(t)
	c := render(t, `om.pod.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution=[{"topologyKey":"x"}]`)
	for name, want := range map[string]int{"store-om": 2, "store-datanode": 1} {
		rules := c.named(t, name).template.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
		if len(rules) != want {
			t.Fatalf("%v has the rules %v, want %v", name, rules, want)
		}
		if rules[want-1].TopologyKey != corev1.LabelHostname {
			t.Fatalf("topology key of the last rule of %v: got %q, want %q",
				name, rules[want-1].TopologyKey, corev1.LabelHostname)
		}
		for _, other := range c.pods {
			if avoids := selects(rules[want-1].LabelSelector.MatchLabels, other.template.Labels); avoids != (other.name == name) {
				t.Errorf("%s avoids %s: %v", name, other.name, avoids)
			}
		}
	}
	for _, p := range append(render(t, `spread="ScheduleAnyway"`).pods, c.named(t, "store-gateway")) {
		if rules := p.template.Spec.Affinity.PodAntiAffinity; rules.RequiredDuringSchedulingIgnoredDuringExecution != nil {
			t.Errorf("%v: required rules: got %v, want none",
				p.name, rules.RequiredDuringSchedulingIgnoredDuringExecution)
		} else if len(rules.PreferredDuringSchedulingIgnoredDuringExecution) != 1 {
			t.Errorf("%v: preferred rules: got %v, want 1",
				p.name, len(rules.PreferredDuringSchedulingIgnoredDuringExecution))
		}
	}
}

// Helm waits for all claims before it runs hooks, and most claims are bound only for a pod.
func TestBackupVolumeIsUsedAtInstallation(t *testing.T) {
	testenv.Long(t)
	text, err := template(t, `keys.secret="given" backup.schedule="@yearly"`, "ozone", "helm", "--no-hooks")
	check(t, err)
	c := parse(t, text)
	if used := c.named(t, "ozone-backup-HASH").template.Spec.Volumes[0].PersistentVolumeClaim; used.ClaimName != c.claims[0] {
		t.Errorf("the job uses %v, not %v", used, c.claims)
	}
}

// Every container trusts the private authorities, and derives its buffers from its own memory limit.
func TestAuthoritiesAndMemoryOfAllContainers(t *testing.T) {
	testenv.Long(t)
	for _, p := range render(t, `tls.authorities="cert" restore.enabled=true`).pods {
		for _, container := range slices.Concat(p.template.Spec.InitContainers, p.template.Spec.Containers) {
			if !slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool {
				return m.Name == "authorities" && slices.Contains(container.Env, corev1.EnvVar{Name: "SSL_CERT_DIR", Value: m.MountPath})
			}) {
				t.Errorf("%s of %s does not trust the authorities", container.Name, p.name)
			}
			if container.Resources.Limits.Memory().IsZero() || slices.ContainsFunc(container.Env, func(e corev1.EnvVar) bool {
				return strings.Contains(strings.ToLower(e.Name), "mem")
			}) {
				t.Errorf("the memory of %s of %s does not follow a limit", container.Name, p.name)
			}
		}
	}
}

// TestInitContainers checks which pods restore, and which prepare new volumes. TestPodsInDocker runs these commands.
func TestInitContainers(t *testing.T) {
	testenv.Long(t)
	const restore = `restore={"enabled":true,"options":["--point","p"]}`
	cluster, server := render(t, restore), render(t, restore+" server.enabled=true")
	for _, c := range []struct {
		pods            pods
		script, options string
	}{
		{cluster.named(t, "store-om"), "restore.sh", " restore --point p"},
		{server.named(t, "store-server"), "restore.sh", " restore --point p"},
		{cluster.named(t, "store-datanode"), "new-volumes.sh", ""},
	} {
		script, err := os.ReadFile("helm/scripts/" + c.script)
		check(t, err)
		if got := strings.Join(c.pods.template.Spec.InitContainers[0].Command, " "); got != "sh -c "+string(script)+c.options {
			t.Errorf("%s first runs %s", c.pods.name, got)
		}
	}
}

func TestAsADependency(t *testing.T) {
	testenv.Long(t)
	parent := t.TempDir()
	check(t, os.CopyFS(parent+"/charts/ozone", os.DirFS("helm")))
	check(t, os.WriteFile(parent+"/Chart.yaml", []byte(`{apiVersion: v2, name: loki, version: 1.0.0,
  dependencies: [{name: ozone, version: 0.0.0, condition: ozone.enabled}]}`), 0o600))
	text, err := template(t, `ozone.enabled=true ozone.keys.secret="given" global.a="b"`, "loki", parent)
	if err != nil {
		t.Fatal(text)
	}
	c := parse(t, text)
	for _, name := range []string{"loki-ozone-om", "loki-ozone-datanode", "loki-ozone-gateway"} {
		c.checkPods(t, c.named(t, name))
	}
	c.checkSelectors(t)
}

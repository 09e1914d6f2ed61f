package release

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om"
)

// helm renders a store with the name "store" and the secret "store-keys", without access to a cluster. The values have
// the form of --set-json, and are separated by spaces.
func helm(t *testing.T, values string) (string, error) {
	t.Helper()
	return template(t, `fullnameOverride="store" keys.secret="store-keys" `+values, "store", "helm")
}

// template runs "helm template" with these arguments. After a failure, it returns Helm's message.
func template(t *testing.T, values string, args ...string) (string, error) {
	t.Helper()
	args = append([]string{"helm", "template", "--namespace", "storage"}, args...)
	for value := range strings.FieldsSeq(values) {
		args = append(args, "--set-json", value)
	}
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "./tool", args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return errs.String(), err
	}
	return out.String(), nil
}

// chart has the objects that Helm makes of the chart.
type chart struct {
	pods     []pods
	services []corev1.Service
	budgets  []policyv1.PodDisruptionBudget
	secrets  map[string][]string // the keys in each secret, and nil for claims
	claims   []string
	ingress  *networkingv1.Ingress
	policies []networkingv1.NetworkPolicy
	script   corev1.ConfigMap
	identity corev1.ConfigMap
	others   []string

	generated corev1.Secret
	test      pods // of "helm test"
}

// pods is what the workloads have in common.
type pods struct {
	name     string
	replicas int32
	service  string // of a StatefulSet
	selector *metav1.LabelSelector
	template corev1.PodTemplateSpec
	claims   []corev1.PersistentVolumeClaim
}

// render renders the chart and decodes its objects strictly: an unknown field is an error.
func render(t *testing.T, values string) chart {
	t.Helper()
	text, err := helm(t, values)
	if err != nil {
		t.Fatalf("%s: %v\n%s", values, err, text)
	}
	return parse(t, text)
}

func parse(t *testing.T, text string) (c chart) {
	t.Helper()
	keys := []string{"admin.key", "secret.key", "access-key", "secret-key"}
	c.secrets = map[string][]string{"cert": nil, "given": keys, "store-keys": keys}
	for _, text := range regexp.MustCompile(`(?m)^---$`).Split(text, -1) {
		var kind metav1.TypeMeta
		if err := yaml.Unmarshal([]byte(text), &kind); err != nil {
			t.Fatal(err)
		}
		if kind.Kind != "" {
			c.add(t, kind, []byte(text))
		}
	}
	return c
}

func (c *chart) add(t *testing.T, kind metav1.TypeMeta, text []byte) {
	t.Helper()
	decode := func(v any) {
		t.Helper()
		if err := yaml.UnmarshalStrict(text, v); err != nil {
			t.Errorf("%v in\n%s", err, text)
		}
	}
	switch kind.APIVersion + " " + kind.Kind {
	case "v1 Service":
		decode(grow(&c.services))
	case "v1 Secret":
		var s corev1.Secret
		decode(&s)
		c.secrets[s.Name] = slices.Sorted(maps.Keys(s.Data))
		c.generated = s
	case "v1 PersistentVolumeClaim":
		var p corev1.PersistentVolumeClaim
		decode(&p)
		c.claims = append(c.claims, p.Name)
	case "policy/v1 PodDisruptionBudget":
		decode(grow(&c.budgets))
	case "networking.k8s.io/v1 NetworkPolicy":
		decode(grow(&c.policies))
	case "networking.k8s.io/v1 Ingress":
		c.ingress = new(networkingv1.Ingress)
		decode(c.ingress)
	case "apps/v1 StatefulSet":
		var s appsv1.StatefulSet
		decode(&s)
		c.pods = append(c.pods, pods{
			s.Name, *s.Spec.Replicas, s.Spec.ServiceName, s.Spec.Selector, s.Spec.Template, s.Spec.VolumeClaimTemplates,
		})
	case "apps/v1 Deployment":
		var d appsv1.Deployment
		decode(&d)
		c.pods = append(c.pods, pods{d.Name, *d.Spec.Replicas, "", d.Spec.Selector, d.Spec.Template, nil})
	case "v1 ConfigMap":
		var m corev1.ConfigMap
		decode(&m)
		if strings.HasSuffix(m.Name, "-identity") {
			c.identity = m
		} else {
			c.script = m
		}
	case "v1 Pod":
		var p corev1.Pod
		decode(&p)
		template := corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}
		c.test = pods{p.Name, 1, "", &metav1.LabelSelector{MatchLabels: p.Labels}, template, nil}
	case "v1 ServiceAccount":
		decode(new(corev1.ServiceAccount))
	case "batch/v1 Job":
		var j batchv1.Job
		decode(&j)
		j.Name = regexp.MustCompile(`[0-9a-f]{8}$`).ReplaceAllString(j.Name, "HASH")
		template := j.Spec.Template
		c.pods = append(c.pods, pods{j.Name, 1, "", &metav1.LabelSelector{MatchLabels: template.Labels}, template, nil})
	case "batch/v1 CronJob":
		var j batchv1.CronJob
		decode(&j)
		template := j.Spec.JobTemplate.Spec.Template
		c.pods = append(c.pods, pods{j.Name, 1, "", &metav1.LabelSelector{MatchLabels: template.Labels}, template, nil})
	default: // of an extension, whose types are in no small module
		c.others = append(c.others, kind.Kind)
	}
}

// named returns the pods of the workload with this name.
func (c *chart) named(t *testing.T, name string) pods {
	t.Helper()
	i := slices.IndexFunc(c.pods, func(p pods) bool { return p.name == name })
	if i < 0 {
		t.Fatalf("the chart has no %s", name)
	}
	return c.pods[i]
}

const usualValues = `commonLabels={"a":"b"} podLabels={"c":"d"} podAnnotations={"e":"f"} serviceAccount.create=true
	extraEnv=[{"name":"G","value":"h"}] extraVolumes=[{"name":"i","emptyDir":{}}] om.storage="1.5Ti"
	extraVolumeMounts=[{"name":"i","mountPath":"/i"}] serviceAccount.name="j"`

// grow appends a zero value and returns its address.
func grow[T any](list *[]T) *T {
	*list = append(*list, *new(T))
	return &(*list)[len(*list)-1]
}

// TestChart checks the references between the objects, and the configuration of every server.
func TestChart(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct{ name, values, pods, others string }{
		{"defaults", ``, "store-datanode 3, store-gateway 2, store-om 3", ""},
		{"server", `server.enabled=true metrics="annotations" tls.secret="cert"`, "store-server 1", ""},
		{"ingress",
			`hosts=["s3.example.com","*.s3.example.com"] ingress.enabled=true tls.issuer={"name":"ca"} metrics="PodMonitor"`,
			"store-datanode 3, store-gateway 2, store-om 3", "Certificate PodMonitor PodMonitor PodMonitor"},
		{"tls",
			`tls.secret="cert" keys.secret="given" datanode.disks=["1Ti","2Ti"] datanode.replicas=5 service.type="LoadBalancer"`,
			"store-datanode 5, store-gateway 2, store-om 3", ""},
		{"backup", `backup.schedule="@daily" settings={"mini.s3g.region":"eu-central-1","ozone.scm.block.size":"64MB"}`,
			"store-backup 1, store-backup-HASH 1, store-datanode 3, store-gateway 2, store-om 3", ""},
		{"setup", setupValues, "store-datanode 3, store-gateway 2, store-om 3, store-setup-HASH 1", ""},
		{"setup of a server", `server.enabled=true tls.secret="cert" ` + setupValues, "store-server 1, store-setup-HASH 1", ""},
		{"restore", `restore.enabled=true tls.authorities="cert"`, "store-datanode 3, store-gateway 2, store-om 3", ""},
		{"usual values", usualValues, "store-datanode 3, store-gateway 2, store-om 3", ""},
		{"repair", `om.repair=true ` + setupValues, "store-datanode 3, store-gateway 2, store-om 0, store-repair 1", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			chart := render(t, c.values)
			var names []string
			for _, p := range chart.pods {
				names = append(names, p.name+" "+strconv.Itoa(int(p.replicas)))
				chart.checkPods(t, p)
			}
			slices.Sort(names)
			if got := strings.Join(names, ", "); got != c.pods {
				t.Errorf("pods: %s", got)
			}
			if got := strings.Join(chart.others, " "); got != c.others {
				t.Errorf("others: %s", got)
			}
			if chart.test.name != "" {
				t.Error("kubectl would apply the pod of helm test")
			}
			chart.checkPods(t, testPod(t, c.values))
			chart.checkSelectors(t)
		})
	}
}

// Only one datanode may be away or wait for its rebuild, and the others must be able to reach it meanwhile.
func TestBudgetWaitsForTheRebuild(t *testing.T) {
	testenv.Long(t)
	const name = "store-datanode"
	c := render(t, "")
	p := c.named(t, name)
	if path := p.template.Spec.Containers[0].ReadinessProbe.HTTPGet.Path; path != "/readyz/rebuilt" {
		t.Errorf("the readiness probe asks for %s", path)
	}
	if !slices.ContainsFunc(c.budgets, func(b policyv1.PodDisruptionBudget) bool {
		return b.Name == name && b.Spec.MaxUnavailable.IntValue() == 1
	}) {
		t.Errorf("the budgets are %v", c.budgets)
	}
	if !slices.ContainsFunc(c.services, func(s corev1.Service) bool {
		return s.Name == name && s.Spec.PublishNotReadyAddresses
	}) {
		t.Error("a datanode that waits for its rebuild has no address")
	}
}

// TestNetworkPolicies checks which ports strangers can reach, and that all pods of the store can reach each other.
func TestNetworkPolicies(t *testing.T) {
	testenv.Long(t)
	for values, want := range map[string]string{
		`backup.schedule="@daily"`:                  "store-datanode; store-gateway s3; store-om",
		`metrics="PodMonitor"`:                      "store-datanode web; store-gateway s3 web; store-om web",
		`server.enabled=true metrics="annotations"`: "store-server s3",
		`networkPolicy=false`:                       "",
	} {
		c := render(t, values)
		var got []string
		for _, policy := range c.policies {
			open := policy.Name
			for _, rule := range policy.Spec.Ingress[1:] {
				open += " " + rule.Ports[0].Port.String()
			}
			got = append(got, open)
			for _, p := range c.pods {
				if !selects(policy.Spec.Ingress[0].From[0].PodSelector.MatchLabels, p.template.Labels) {
					t.Errorf("%s cannot reach %s", p.name, policy.Name)
				}
			}
		}
		slices.Sort(got)
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: %q, want %s", values, got, want)
		}
	}
}

// checkSelectors checks that each service and budget selects one kind of pods, and that the ingress leads to a service.
func (c *chart) checkSelectors(t *testing.T) {
	t.Helper()
	check := func(name string, selector map[string]string) {
		t.Helper()
		selected := slices.DeleteFunc(slices.Clone(c.pods), func(p pods) bool { return !selects(selector, p.template.Labels) })
		if len(selected) != 1 {
			t.Errorf("%s selects %d kinds of pods", name, len(selected))
		}
	}
	ports := map[string]string{}
	for _, s := range c.services {
		check("service "+s.Name, s.Spec.Selector)
		ports[s.Name] = s.Spec.Ports[0].Name
	}
	for _, b := range c.budgets {
		check("budget "+b.Name, b.Spec.Selector.MatchLabels)
	}
	if c.ingress == nil {
		return
	}
	for _, rule := range c.ingress.Spec.Rules {
		if s := rule.HTTP.Paths[0].Backend.Service; ports[s.Name] != s.Port.Name {
			t.Errorf("%s leads to %+v, but the services are %v", rule.Host, s, ports)
		}
	}
}

// selects reports whether labels has everything in selector.
func selects(selector, labels map[string]string) bool {
	for name, value := range selector {
		if labels[name] != value {
			return false
		}
	}
	return len(selector) > 0
}

func (c *chart) checkPods(t *testing.T, p pods) {
	t.Helper()
	if !selects(p.selector.MatchLabels, p.template.Labels) {
		t.Errorf("%s does not select its own pods", p.name)
	}
	if p.service != "" && !slices.ContainsFunc(c.services, func(s corev1.Service) bool { return s.Name == p.service }) {
		t.Errorf("%s has no service %s", p.name, p.service)
	}
	volumes := c.volumes(t, p)
	spec := p.template.Spec
	for _, container := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, mount := range container.VolumeMounts {
			if !slices.Contains(volumes, mount.Name) {
				t.Errorf("%s mounts %s, which does not exist", p.name, mount.Name)
			}
		}
		if !*container.SecurityContext.ReadOnlyRootFilesystem {
			t.Errorf("%v: ReadOnlyRootFilesystem: got false, want true", p.name)
		}
		if *container.SecurityContext.AllowPrivilegeEscalation {
			t.Errorf("%v: AllowPrivilegeEscalation: got true, want false", p.name)
		}
		checkSettings(t, p, container)
	}
	container := spec.Containers[0]
	for _, probe := range []*corev1.Probe{container.StartupProbe, container.LivenessProbe, container.ReadinessProbe} {
		if probe == nil {
			continue
		}
		port := probe.HTTPGet.Port.StrVal
		if !slices.ContainsFunc(container.Ports, func(have corev1.ContainerPort) bool { return have.Name == port }) {
			t.Errorf("%s has no port %s", p.name, port)
		}
	}
	if s := spec.SecurityContext; !*s.RunAsNonRoot {
		t.Errorf("%v: RunAsNonRoot: got false, want true", p.name)
	} else if *s.RunAsUser == 0 {
		t.Errorf("%v: runs as user 0, want another user than root", p.name)
	}
}

// volumes returns the names of the volumes of a pod, and checks that their secrets and claims exist.
func (c *chart) volumes(t *testing.T, p pods) (names []string) {
	t.Helper()
	for _, v := range p.template.Spec.Volumes {
		names = append(names, v.Name)
		if v.Secret != nil {
			keys, ok := c.secrets[v.Secret.SecretName]
			for _, item := range v.Secret.Items {
				ok = ok && slices.Contains(keys, item.Key)
			}
			if !ok {
				t.Errorf("%s: the secret %s has only %v", p.name, v.Secret.SecretName, keys)
			}
		}
		if claim := v.PersistentVolumeClaim; claim != nil && !slices.Contains(c.claimed(), claim.ClaimName) {
			t.Errorf("%s: there is no volume %s", p.name, claim.ClaimName)
		}
	}
	for _, claim := range p.claims {
		names = append(names, claim.Name)
	}
	return names
}

// claimed returns the names of all volumes that Kubernetes creates, of StatefulSets those of the first pod.
func (c *chart) claimed() []string {
	names := slices.Clone(c.claims)
	for _, p := range c.pods {
		for _, claim := range p.claims {
			names = append(names, claim.Name+"-"+p.name+"-0")
		}
	}
	return names
}

// checkSettings loads the configuration as the program in a container does. Warnings are about unknown keys.
func checkSettings(t *testing.T, p pods, container corev1.Container) {
	t.Helper()
	values := map[string]string{"POD_NAME": p.name + "-0", "ZONE": "a"}
	keys := t.TempDir()
	for _, name := range []string{"admin.key", "secret.key"} {
		if err := os.WriteFile(keys+"/"+name, []byte(strings.Repeat("ab", 32)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var environ []string
	for _, e := range container.Env {
		if from := e.ValueFrom; from != nil && from.FieldRef != nil && from.FieldRef.FieldPath == "spec.nodeName" {
			values[e.Name] = "node7"
		}
		value := e.Value
		for name, v := range values {
			value = strings.ReplaceAll(value, "$("+name+")", v)
		}
		if e.ValueFrom != nil {
			value = values[e.Name]
		}
		environ = append(environ, e.Name+"="+strings.Replace(value, "/keys/", keys+"/", 1))
	}
	c, err := conf.Load(conf.Options{Environ: environ})
	if err != nil {
		t.Errorf("%v: %v", p.name, err)
		return
	}
	if warnings := c.Warnings(); len(warnings) > 0 {
		t.Errorf("%v: got the warnings %q, want none", p.name, warnings)
		return
	}
	mounted := slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/tls" })
	if certificate := c.String("mini.s3g.tls.cert.file"); mounted != (certificate == "/tls/tls.crt") {
		t.Errorf("%s uses the certificate %q, mounted: %v", p.name, certificate, mounted)
	}
	if machine := c.String("mini.machine.name"); len(container.Command) == 1 && len(p.claims) > 0 && machine != "node7" {
		t.Errorf("%s takes %q for its machine", p.name, machine)
	}
	switch container.Command[0] {
	case "om":
		var cfg om.Config
		if cfg, err = om.FromConf(c); err == nil && len(cfg.Peers) != 3 {
			t.Errorf("om has the peers %v", cfg.Peers)
		}
	case "datanode":
		var cfg datanode.Config
		cfg, err = datanode.FromConf(c)
		if err == nil && len(cfg.Dirs) != len(p.claims) {
			t.Errorf("the datanode has the directories %v, want %v", cfg.Dirs, len(p.claims))
		}
		if err == nil && cfg.Rack != "a" {
			t.Errorf("rack of the datanode: got %q, want %q", cfg.Rack, "a")
		}
	case "s3g":
		_, err = gateway.FromConf(c)
	}
	if err != nil {
		t.Errorf("%s: %v", p.name, err)
	}
}

// TestValues checks that values.yaml explains every value, that each changes something, and that others are refused.
func TestValues(t *testing.T) {
	testenv.Long(t)
	text, err := os.ReadFile("helm/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	previous := ""
	for line := range strings.Lines(string(text)) {
		if regexp.MustCompile(`^[a-z]`).MatchString(line) && !strings.HasPrefix(previous, "#") {
			t.Errorf("%s has no comment", strings.TrimSpace(line))
		}
		previous = line
	}
	var values map[string]any
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}
	left := map[string]bool{}
	for name, value := range values {
		left[name] = true
		if section, ok := value.(map[string]any); ok && name != "securityContext" {
			for key := range section {
				delete(left, name)
				left[name+"."+key] = true
			}
		}
	}
	for _, c := range []struct{ with, changes string }{
		{``, `settings={"mini.s3g.region":"x"} keys.secret="x" hosts=["*.x"] tls.secret="x" service.type="NodePort"
			service.annotations={"a":"b"} om.storage="1Ti" om.storageClass="x" om.resources.limits.memory="9Gi"
			om.pod={"priorityClassName":"x"} om.repair=true datanode.replicas=4 datanode.disks=["1Ti"] datanode.storageClass="x"
			datanode.resources.limits.memory="9Gi" datanode.pod={"priorityClassName":"x"} gateway.replicas=3
			gateway.resources.limits.memory="9Gi" gateway.pod={"priorityClassName":"x"} server.enabled=true
			backup.schedule="@daily" metrics="annotations" image.repository="x" image.tag="x" image.pullPolicy="Always"
			image.pullSecrets=[{"name":"x"}] spread="ScheduleAnyway" securityContext.runAsUser=1 networkPolicy=false`},
		{``, setupValues + " " + usualValues + ` restore.enabled=true tls.authorities="x" fullnameOverride="x"`},
		{`restore.enabled=true serviceAccount.create=true fullnameOverride=""`,
			`restore.options=["--incomplete"] serviceAccount.annotations={"a":"b"} nameOverride="x"`},
		{`hosts=["x"]`, `tls.issuer={"name":"x"} ingress.enabled=true`},
		{`hosts=["x"] ingress.enabled=true`, `ingress.className="x" ingress.annotations={"a":"b"}`},
		{`server.enabled=true`, `server.storage="1Ti" server.storageClass="x" server.resources.limits.memory="9Gi"
			server.pod={"priorityClassName":"x"}`},
		{`backup.schedule="@daily"`, `backup.keep=1 backup.storage="1Ti" backup.storageClass="x"`},
	} {
		before, err := helm(t, c.with)
		if err != nil {
			t.Fatal(before)
		}
		for change := range strings.FieldsSeq(c.changes) {
			if after, err := helm(t, c.with+" "+change); err != nil {
				t.Errorf("%v: %v\n%.300s", change, err, after)
			} else if after == before {
				t.Errorf("%v changes nothing, want another output than %.300s", change, after)
			}
			name, _, _ := strings.Cut(change, "=")
			maps.DeleteFunc(left, func(of string, _ bool) bool { return name == of || strings.HasPrefix(name, of+".") })
		}
	}
	if len(left) > 0 {
		t.Errorf("not tested: %v", slices.Sorted(maps.Keys(left)))
	}
	for _, wrong := range []string{`om.size="1Ti"`, `metrics=true`, `ingress.enabled=true`, `datanode.replicas=2`,
		`buckets=[{"name":"a;b"}]`, `users=[{"name":"app"}]`,
		`server.enabled=true metrics="annotations" hosts=["x"] ingress.enabled=true`} {
		if out, err := helm(t, wrong); err == nil {
			t.Errorf("%s is accepted:\n%.300s", wrong, out)
		}
	}
}

package release

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// kubelet runs the containers of rendered pods in Docker, with their user, variables, volumes and memory limit.
type kubelet struct {
	t       *testing.T
	image   string
	network string // also the prefix of the containers' names
	claims  string // a folder with one folder for each claim
	secrets map[string]map[string]string
}

// pod is one of the pods of a workload.
type pod struct {
	*kubelet
	of   pods
	name string
}

func newKubelet(t *testing.T, image string, secrets map[string]map[string]string) *kubelet {
	k := &kubelet{t: t, image: image, network: "chart-" + rand.Text()[:8], claims: t.TempDir(), secrets: secrets}
	k.docker("network", "create", "--internal", k.network)
	t.Cleanup(func() {
		for name := range strings.FieldsSeq(k.docker("ps", "-a", "--filter", "name="+k.network, "--format", "{{.Names}}")) {
			if t.Failed() {
				t.Logf("%s:\n%s", name, k.docker("logs", "--tail", "8", name))
			}
			k.docker("rm", "-f", "-v", name)
		}
		k.docker("network", "rm", k.network)
	})
	return k
}

func (k *kubelet) docker(args ...string) string {
	k.t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		k.t.Fatalf("docker %.80q: %v\n%s", args, err, out)
	}
	return string(out)
}

// await repeats a docker command until it succeeds and prints want.
func (k *kubelet) await(want string, args ...string) {
	k.t.Helper()
	testenv.EventuallyWithin(k.t, 3*time.Minute, fmt.Sprint(args, " prints ", want), func() (any, bool) {
		out, err := exec.Command("docker", args...).CombinedOutput()
		return string(out), err == nil && strings.Contains(string(out), want)
	})
}

func (k *kubelet) pod(c chart, workload string, number int) pod {
	return pod{k, c.named(k.t, workload), fmt.Sprint(workload, "-", number)}
}

func (p pod) id() string { return p.network + "-" + p.name }

// start runs the init containers, starts the server, and returns the output of the init containers.
func (p pod) start() (output string) {
	p.t.Helper()
	for _, container := range p.of.template.Spec.InitContainers {
		output += p.run("--rm", container)
	}
	p.run("--detach", p.of.template.Spec.Containers[0])
	p.t.Log(time.Now().Format(time.TimeOnly), p.name, "has started.", output)
	return output
}

// remove kills the pod, and deletes the claims of the named volumes.
func (p pod) remove(volumes ...string) {
	p.docker("rm", "-f", "-v", p.id())
	for _, volume := range volumes {
		check(p.t, os.RemoveAll(p.claim(volume)))
	}
}

func (p pod) claim(volume string) string { return filepath.Join(p.claims, volume+"-"+p.name) }

func (p pod) sh(script string) string {
	p.t.Helper()
	return p.docker("exec", p.id(), "sh", "-ec", script)
}

func (p pod) awaitOutput(script, want string) {
	p.t.Helper()
	p.await(want, "exec", p.id(), "sh", "-ec", script)
}

func (p pod) awaitReady() {
	p.t.Helper()
	container := p.of.template.Spec.Containers[0]
	get := container.ReadinessProbe.HTTPGet
	i := slices.IndexFunc(container.Ports, func(port corev1.ContainerPort) bool { return port.Name == get.Port.StrVal })
	url := fmt.Sprintf("%s://localhost:%d%s", strings.ToLower(string(get.Scheme)), container.Ports[i].ContainerPort, get.Path)
	p.await("status 200", "exec", p.id(), "curl", "-ksS", "-w", "status %{http_code}", url)
}

func (p pod) run(mode string, c corev1.Container) string {
	p.t.Helper()
	user := p.of.template.Spec.SecurityContext
	args := []string{"run", mode, "--name", p.id(), "--hostname", p.name, "--network", p.network, "--no-healthcheck",
		"--user", fmt.Sprint(*user.RunAsUser, ":", *user.RunAsGroup), "--read-only", "--cap-drop", "ALL",
		"--memory", fmt.Sprint(c.Resources.Limits.Memory().Value()), "--entrypoint", c.Command[0]}
	if p.of.service != "" {
		args = append(args, "--network-alias", p.name+"."+p.of.service)
	}
	references := []string{"$$", "$"}
	for _, e := range c.Env {
		if value, found := p.value(e); found {
			value = strings.NewReplacer(references...).Replace(value)
			references = append(references, "$("+e.Name+")", value)
			args = append(args, "--env", e.Name+"="+value)
		}
	}
	for _, mount := range c.VolumeMounts {
		args = append(args, "--volume", p.volume(mount.Name)+":"+mount.MountPath)
	}
	args = append(args, p.image)
	for _, arg := range c.Command[1:] {
		args = append(args, strings.NewReplacer(references...).Replace(arg))
	}
	return p.docker(args...)
}

func (p pod) value(e corev1.EnvVar) (value string, found bool) {
	switch from := e.ValueFrom; {
	case from != nil && from.FieldRef != nil:
		fields := map[string]string{"metadata.name": p.name, "spec.nodeName": "node-" + p.name[len(p.name)-1:]}
		return fields[from.FieldRef.FieldPath], true
	case from != nil && from.SecretKeyRef != nil:
		value, found = p.secrets[from.SecretKeyRef.Name][from.SecretKeyRef.Key]
		return value, found
	}
	return e.Value, true
}

// volume returns the folder of a secret or a claim. As in Kubernetes, it belongs to root and the pod's fsGroup, and the
// files of a secret are links.
func (p pod) volume(name string) string {
	dir, spec := p.claim(name), p.of.template.Spec
	check(p.t, os.MkdirAll(dir, 0o700))
	check(p.t, os.Chown(dir, 0, int(*spec.SecurityContext.FSGroup)))
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
	if i < 0 {
		check(p.t, os.Chmod(dir, 0o775|os.ModeSetgid))
		check(p.t, os.MkdirAll(dir+"/lost+found", 0o770))
		return dir
	}
	check(p.t, os.Chmod(dir, 0o755|os.ModeSetgid))
	check(p.t, os.MkdirAll(dir+"/..data", 0o755))
	for key, content := range p.secrets[spec.Volumes[i].Secret.SecretName] {
		check(p.t, os.WriteFile(dir+"/..data/"+key, []byte(content), 0o440))
		check(p.t, os.RemoveAll(dir+"/"+key))
		check(p.t, os.Symlink("..data/"+key, dir+"/"+key))
	}
	return dir
}

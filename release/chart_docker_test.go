package release

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var image = flag.String("image", "", "the image for TestPodsInDocker, such as mini-ozone:nonroot from `make image`")

const (
	repositoryHost = "repository-server-0.repository-server"
	trusting       = `tls.authorities="ca" `
)

// TestPodsInDocker backs up one server to a store with a private certificate, restores it as one server and as a
// cluster, replaces volumes of that cluster, and overloads its gateway.
func TestPodsInDocker(t *testing.T) {
	testenv.Medium(t)
	if *image == "" {
		t.Skip("needs -image; .ci/kubernetes runs this test every night")
	}
	testenv.Need(t, "docker", "openssl")
	testenv.NeedRoot(t)
	k := newKubelet(t, *image, podSecrets(t))
	backUpServer(k)
	restoreServer(k)
	cluster := render(t, trusting+`restore.enabled=true datanode.disks=["1Gi","1Gi"] gateway.resources.limits.memory="512Mi"`)
	gateway := restoreCluster(k, cluster)

	datanode := k.pod(cluster, "store-datanode", 2)
	id := datanode.sh("cat /disk1/hdds/datanode.id")
	datanode.remove("disk0")
	datanode.start()
	datanode.awaitReady()
	datanode.awaitOutput("cat /disk0/hdds/datanode.id", id)
	datanode.awaitOutput("tar cf - /disk0/hdds | tar tf -", "disk0/hdds/datanode.id")

	om := k.pod(cluster, "store-om", 0)
	om.remove("data")
	if out := om.start(); strings.Contains(out, "Restored") {
		t.Fatal("a metadata server with a new volume has restored the backup beside the running store")
	}
	om.awaitReady()
	awaitObject(gateway, "9878")
	holdUploads(gateway)
	awaitObject(gateway, "9878")

	datanode.remove("disk0")
	check(t, os.WriteFile(datanode.volume("disk0")+"/hdds", nil, 0o600)) // like a failed disk, this takes no files
	datanode.start()
}

func podSecrets(t *testing.T) map[string]map[string]string {
	pair, err := exec.CommandContext(t.Context(), "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "-",
		"-subj", "/CN=repository", "-addext", "subjectAltName=DNS:"+repositoryHost).Output()
	check(t, err)
	key, certificate, _ := strings.Cut(string(pair), "-----BEGIN CERTIFICATE")
	certificate = "-----BEGIN CERTIFICATE" + certificate
	sseKeys := "k1:" + strings.Repeat("abcd", 10) + "abc="
	return map[string]map[string]string{
		"cert":  {"tls.key": key, "tls.crt": certificate},
		"ca":    {"ca.crt": certificate},
		"given": {"access-key": "admin", "secret-key": "root-password", "sse-keys": sseKeys},
		"store-keys": {"access-key": "admin", "secret-key": "root-password", "sse-keys": sseKeys,
			"admin.key": strings.Repeat("ab", 32), "secret.key": strings.Repeat("cd", 32),
			"backup-to":       "https://admin:root-password@" + repositoryHost + ":9000/backups/store",
			"backup-password": "a-long-backup-password"},
	}
}

func backUpServer(k *kubelet) {
	c := render(k.t, `fullnameOverride="repository" server.enabled=true keys.secret="given" tls.secret="cert"`)
	repository := k.pod(c, "repository-server", 0)
	repository.start()
	repository.awaitReady()
	repository.sh("MC_HOST_s=https://admin:root-password@localhost:9000 mc --insecure mb s/backups")

	server := k.pod(render(k.t, trusting+`server.enabled=true`), "store-server", 0)
	server.start()
	server.awaitReady()
	server.sh(`export MC_HOST_s=http://admin:root-password@localhost:9000
		mc mb s/photos
		mc encrypt set sse-s3 s/photos
		seq 200000 | mc pipe s/photos/numbers
		mc admin user add s app app-password
		mc admin policy attach s readwrite --user app`)
	server.awaitOutput(`ozone backup list "$OZONE_BACKUP_TO"`, "")
	k.docker("stop", "--time", "90", server.id())
	server.remove("data")
}

// awaitObject reads the encrypted object as a user, which needs both kinds of keys.
func awaitObject(p pod, port string) {
	p.t.Helper()
	p.awaitOutput("MC_HOST_s=http://app:app-password@localhost:"+port+" mc cat s/photos/numbers | tail -1", "200000")
}

func restoreServer(k *kubelet) {
	server := k.pod(render(k.t, trusting+`server.enabled=true restore.enabled=true`), "store-server", 0)
	for _, want := range []bool{true, false} {
		if out := server.start(); strings.Contains(out, "Restored") != want {
			k.t.Fatalf("only the first start restores: %s", out)
		}
		server.awaitReady()
		awaitObject(server, "9000")
		server.sh("ozone admin status")
		server.remove()
	}
}

// restoreCluster starts the pods in the order that a slow restore causes.
func restoreCluster(k *kubelet, c chart) (gateway pod) {
	first, gateway := k.pod(c, "store-om", 0), k.pod(c, "store-gateway", 0)
	oms := []pod{k.pod(c, "store-om", 1), k.pod(c, "store-om", 2), first}
	oms[0].start()
	oms[1].start()
	// One server has its own secret.key, so follow the advice of the init container.
	first.run("--detach", first.of.template.Spec.InitContainers[0])
	k.await("-- cat /data/metadata/om/secret.key", "logs", first.id())
	k.secrets["store-keys"]["secret.key"] = first.sh("cat /data/metadata/om/secret.key")
	var all []pod
	for i, om := range oms {
		om.remove()
		all = append(all, k.pod(c, "store-datanode", i))
	}
	all = append(append(all, oms...), gateway)
	for _, p := range all {
		p.start()
	}
	for _, p := range all {
		p.awaitReady()
	}
	awaitObject(gateway, "9878")
	first.awaitOutput("ozone backup resume", "not a trial")
	first.awaitOutput("ozone backup wait", "All objects are on the disks")
	return gateway
}

// holdUploads begins uploads that together exceed the gateway's memory limit, and abandons them.
func holdUploads(gateway pod) {
	gateway.sh("export MC_HOST_s=http://admin:root-password@localhost:9878; mc mb s/open; mc anonymous set upload s/open")
	host := strings.TrimSpace(gateway.docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", gateway.id()))
	half := make([]byte, 3_900_000)
	var uploads sync.WaitGroup
	for i := range 300 {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(host, "9878"), time.Minute)
		check(gateway.t, err)
		defer conn.Close()
		check(gateway.t, conn.SetDeadline(time.Now().Add(20*time.Second)))
		uploads.Go(func() {
			fmt.Fprintf(conn, "PUT /open/%d HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", i, host, 2*len(half))
			_, _ = conn.Write(half) // the gateway may make an upload wait
			status := make([]byte, len("HTTP/1.1 503"))
			if n, _ := conn.Read(status); n > 0 && string(status) != "HTTP/1.1 503" {
				gateway.t.Errorf("an unfinished upload got %s", status)
			}
		})
	}
	uploads.Wait()
}

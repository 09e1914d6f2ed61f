package containers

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

// serverOfFour is a service as the users of MinIO write it. Its parameters are a number, the image and the admin key.
const serverOfFour = `
  minio%[1]d:
    image: %[2]s
    hostname: minio%[1]d
    command: server --console-address ":9001" http://minio{1...4}/data{1...2}
    environment: {OZONE_ADMIN_KEY: %[3]s, MINIO_ROOT_USER: minioadmin, MINIO_ROOT_PASSWORD: minioadmin}
    ports: ["127.0.0.1::9000"]
    volumes: [/data1, /data2]
    healthcheck: {test: [CMD, mc, ready, local], interval: 2s, timeout: 5s, retries: 60}`

// balancerOfFour configures nginx. Its parameters are the upstream servers and a port.
const balancerOfFour = `daemon off; master_process off; pid pid; error_log stderr; events {}
http {
	access_log off; client_max_body_size 0; proxy_buffering off; proxy_request_buffering off;
	upstream minio { %s }
	server {
		listen 127.0.0.1:%d;
		location / { proxy_set_header Host $http_host; proxy_http_version 1.1; proxy_pass http://minio; }
	}
}`

// fourServers uses a cluster of four containers through nginx, also after one of them was killed.
func fourServers(t *testing.T, image string) {
	testenv.Need(t, "nginx")
	dir, services := t.TempDir(), "services:"
	for n := 1; n <= 4; n++ {
		services += fmt.Sprintf(serverOfFour, n, image, strings.Repeat("a", 64))
	}
	check(t, os.WriteFile(filepath.Join(dir, "docker-compose.yaml"), []byte(services), 0o600))
	ports := harness.Ports(t, 1)
	sh := func(script string) string {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+harness.Programs(t)+":"+os.Getenv("PATH"),
			"COMPOSE_PROJECT_NAME=four-servers", fmt.Sprint("MC_HOST_s3=http://minioadmin:minioadmin@127.0.0.1:", ports[0]))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	defer sh("docker-compose down --volumes --timeout 0")
	sh("docker-compose up -d")
	containers, upstream := strings.Fields(sh("docker-compose ps -q")), ""
	for _, id := range containers {
		awaitHealthy(t, id)
		upstream += "server " + published(t, id) + ";"
	}
	check(t, os.WriteFile(dir+"/nginx.conf", fmt.Appendf(nil, balancerOfFour, upstream, ports[0]), 0o600))
	harness.ProcessFor(t, "nginx", "-p", dir, "-c", "nginx.conf").MustStart(t)

	sh("head -c 5000000 /dev/urandom >file; ozone mc ready s3; ozone mc mb s3/bucket; ozone mc cp file s3/bucket/before")
	if status := docker(t, "exec", containers[3], "ozone", "admin", "status"); !strings.Contains(status, "8 datanodes") {
		t.Errorf("the status lacks disks:\n%s", status)
	}
	docker(t, "kill", containers[0])
	sh("ozone mc cp file s3/bucket/after; for key in before after; do ozone mc cat s3/bucket/$key | cmp - file; done")
}

package containers

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

const swapProject = `
version: "2.4"
services:
  minio:
    image: %s
    command: server /data --console-address :9001
    environment: {MINIO_ROOT_USER: admin, MINIO_ROOT_PASSWORD: secret-password, MINIO_UPDATE: "off"}
    ports: ["%s:9000"]
    volumes: ["data:/data"]
volumes:
  data:
`

const swapRegistry = `
version: 0.1
storage:
  s3: {regionendpoint: "http://%s", region: us-east-1, bucket: registry, accesskey: app, secretkey: app-password}
  redirect: {disable: true}
  delete: {enabled: true}
`

const swapVariables = `
export HOME=$PWD MC_HOST_m=http://admin:secret-password@%[1]s
export AWS_ACCESS_KEY_ID=app AWS_SECRET_ACCESS_KEY=app-password
export RESTIC_PASSWORD=password RESTIC_REPOSITORY=s3:http://%[1]s/restic
registry() { bash -c 'source "$0/common.sh"; source "$0/registry.sh"; $1' %[2]q "$1"; }
`

// restic and a container registry write to a real MinIO, as one of its users. Then only the name of the image
// changes, and both verify their data.
func TestComposeSwapsMinIO(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, program := range []string{"minio", "mc", "docker-registry", "restic"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(program + " is not in the PATH")
		}
	}
	testenv.Need(t, "docker", "docker-compose", "curl")
	ours := buildImage(t)
	const theirs = "mini-ozone-test-minio"
	c := newCompose(t)
	c.write("Dockerfile", "FROM scratch\nCOPY minio /minio\nENV HOME=/root\nENTRYPOINT [\"/minio\"]\n")
	c.shell(`cp "$(command -v minio)" . && docker build -t ` + theirs + " .")

	address := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1)[0])
	scripts, err := filepath.Abs("../guides/testdata/applications")
	check(t, err)
	c.write("settings", fmt.Sprintf(swapRegistry, address))
	runOn := func(image, script string) {
		c.write("docker-compose.yaml", fmt.Sprintf(swapProject, image, address))
		c.run("up", "-d")
		testenv.Eventually(t, image+" is ready", func() bool {
			return s3raw.StatusOf("http://"+address+"/minio/health/cluster") == http.StatusOK
		})
		c.shell(fmt.Sprintf(swapVariables, address, scripts) + script)
	}

	runOn(theirs, `
		mc mb m/registry
		mc admin user add m app app-password
		mc admin policy attach m readwrite --user app
		registry work
		mkdir documents
		head -c 20M /dev/urandom >documents/large
		restic init
		restic backup documents`)
	runOn(ours, `
		registry verify
		restic restore latest --no-cache --target restored
		diff -r documents restored/documents
		date >documents/new
		restic backup documents
		restic check --read-data --no-cache`)
	c.run("exec", "-T", "minio", "ozone", "admin", "status")
}

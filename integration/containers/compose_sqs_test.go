package containers

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestComposeWithSQS pastes the section of developPage about SQS. The goaws in the PATH stands in for its image.
func TestComposeWithSQS(t *testing.T) {
	testenv.Medium(t)
	program, err := exec.LookPath("goaws")
	if err != nil {
		t.Skip("goaws is not installed")
	}
	t.Parallel()
	testenv.Need(t, "docker", "docker-compose", "aws")
	image := imageOfGoaws(t, program)
	c := prepareCompose(t, "ozones3", bytes.Clone)
	ports := harness.Ports(t, 2)
	own := strings.NewReplacer("9878", fmt.Sprint(ports[0]), "9978", fmt.Sprint(ports[0]),
		"127.0.0.1:4100", fmt.Sprint("127.0.0.1:", ports[1]), "admiralpiett/goaws", image)
	c.write(".env", own.Replace(codeBelow(t, developPage, "Run two projects side by side")))
	c.write("docker-compose.override.yaml", own.Replace(codeBelow(t, developPage, "Get events through SQS")))
	t.Cleanup(func() { c.run("down", "--volumes", "--remove-orphans") }) // goaws is not in the main file

	page, err := os.ReadFile(filepath.Join("../..", developPage))
	check(t, err)
	commands := regexp.MustCompile("(?s)## Get events through SQS\n.*?```sh\n(.*?)```").FindSubmatch(page)[1]
	c.shell("exec >output\n" + own.Replace(string(commands)))
	wantCount(t, c.read("output"), `"Event":"s3:TestEvent"`, 1)
	wantCount(t, c.read("output"), `"object":{"key":"hello.txt","size":6,`, 1)
}

// imageOfGoaws puts a static program into an image, with the port, region and account of the published one.
func imageOfGoaws(t *testing.T, program string) string {
	binary, err := os.ReadFile(program)
	check(t, err)
	dir := t.TempDir()
	for name, content := range map[string]string{
		"goaws":      string(binary),
		"goaws.yaml": "Local: {Host: goaws, Port: '4100', Region: us-east-1, AccountId: '100010001000'}",
		"Dockerfile": "FROM scratch\nCOPY . /\nENTRYPOINT [\"/goaws\", \"-config\", \"/goaws.yaml\"]",
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o755))
	}
	image := fmt.Sprint("mini-ozone-test-goaws:", os.Getpid())
	docker(t, "build", "--quiet", "--tag", image, dir)
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", image).Run() })
	return image
}

package containers

import (
	"crypto/rand"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
)

// secureTarget is a store in secure mode with two users.
func secureTarget(url string, secret func(user string) string) conformance.Target {
	return conformance.Target{
		URL: url, Secure: true, Has: conformance.EncryptionKey, AccessKey: "alice", SecretKey: secret("alice"),
		Other: conformance.User{AccessKey: "bob", SecretKey: secret("bob")},
	}
}

// TestSecureContainers runs the S3 cases against a cluster of containers that authenticate each other
// with the admin key in a shared volume.
func TestSecureContainers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Need(t, "docker")
	keys := "mini-ozone-test-keys-" + strings.ToLower(rand.Text())
	t.Cleanup(func() { _ = exec.Command("docker", "volume", "rm", "-f", keys).Run() }) // after the containers
	c := startContainers(t, map[string]string{
		"ozone.security.enabled": "true", "ozone.admin.key.file": "/keys/admin.key",
		"mini.om.bucket.public.acls": "true", // for the cases about ACLs
	}, testcontainers.VolumeMount(keys, "/keys"))
	secret := func(user string) string {
		t.Helper()
		code, out, err := c.om.Exec(t.Context(), []string{"ozone", "s3", "getsecret", "-u", user}, tcexec.Multiplexed())
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(out)
		if err != nil {
			t.Fatalf("getsecret: got error %v, want none\n%s", err, text)
		}
		if code != 0 {
			t.Fatalf("getsecret: exit code: got %v, want 0\n%s", code, text)
		}
		return harness.SecretOf(t, string(text))
	}
	tg := secureTarget(c.endpoint, secret)
	t.Run("S3 cases", func(t *testing.T) { conformance.Run(t, tg) })
}

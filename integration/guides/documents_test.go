package guides

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// administrator uses a store in secure mode as some pages expect it. Old versions of the AWS CLI ignore
// AWS_ENDPOINT_URL.
const administrator = `
export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=secret-password AWS_DEFAULT_REGION=us-east-1 AWS_ENDPOINT_URL=http://127.0.0.1:9000
aws() { command aws --endpoint-url $AWS_ENDPOINT_URL "$@"; }
`

// TestDocuments runs the sh code blocks of these pages, like a reader who copies them one after the
// other. TestReadme does so for the README.
func TestDocuments(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "aws", "rclone")
	bin := harness.Programs(t)
	for page, before := range map[string]string{ // the page, and what its reader has done before
		"docs/guides/clients.md":    "",
		"docs/guides/ozone.md":      "",
		"docs/guides/iceberg.md":    administrator,
		"docs/guides/access.md":     administrator + "aws s3 mb s3://photos\naws iam create-user --user-name bob\n",
		"docs/guides/encryption.md": administrator + "aws s3 mb s3://photos\n",
	} {
		t.Run(filepath.Base(page), func(t *testing.T) {
			after := map[string]string{"docs/guides/iceberg.md": afterIceberg}[page]
			begin := map[string]string{"docs/guides/encryption.md": "Encrypt a bucket"}[page] // the store has a key
			stop := map[string]string{"docs/guides/encryption.md": vaultChapter}[page]        // TestVaultGuide runs the rest
			commands := codeBlocksIn(t, page, chapters(t, strings.TrimPrefix(page, "docs/"), begin, stop), "sh")
			conf, data := t.TempDir(), t.TempDir()
			options := []ozonetest.Option{ozonetest.DataDir(data)}
			if before != "" {
				before += "export OZONE_ADMIN_KEY_FILE=" + filepath.Join(data, "admin.key") + "\n"
				options = append(options, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "secret-password"))
			}
			store := ozonetest.Start(t, options...)
			site := fmt.Sprintf("<configuration><property><name>ozone.om.address</name><value>%s</value></property></configuration>", store.OMAddress())
			if err := os.WriteFile(filepath.Join(conf, "ozone-site.xml"), []byte(site), 0o600); err != nil {
				t.Fatal(err)
			}
			script := strings.NewReplacer("$PWD/bin", bin, "http://127.0.0.1:9878", store.Endpoint(),
				"http://127.0.0.1:9000", store.Endpoint(),
				".localhost:9878", ".localhost"+strings.TrimPrefix(store.Endpoint(), "http://127.0.0.1"),
				"ofs://localhost/", "ofs://"+store.OMAddress()+"/").Replace("set -eux\n" + before + commands + after)
			cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
			cmd.Dir = "../.."
			cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "OZONE_CONF_DIR="+conf, "HOME="+conf)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

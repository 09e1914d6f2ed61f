package guides

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

const pythonApplication = `import os, boto3, pytest
own = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
def test_upload(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    own.head_object(Bucket=bucket, Key="k")
    with pytest.raises(Exception, match="AccessControlListNotSupported"):
        s3.put_object(Bucket=bucket, Key="k", Body=b"x", ACL="public-read")
`

const nodeApplication = `import assert from "node:assert";
import start from "./store.mjs";
const stop = await start();
const response = await fetch(process.env.AWS_ENDPOINT_URL_S3).finally(stop);
assert.equal(response.status, 403);
`

// TestFixtures runs the fixtures in docs/guides/develop.md, as a developer who is signed in to AWS.
func TestFixtures(t *testing.T) {
	testenv.Medium(t)
	testenv.Need(t, "boto3", "pytest-3", "node")
	const page = "../../docs/guides/develop.md"
	dir := t.TempDir()
	for name, text := range map[string]string{
		"conftest.py": codeBlocks(t, page, "python"), "test_app.py": pythonApplication,
		"store.mjs": codeBlocks(t, page, "js"), "app.mjs": nodeApplication,
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for program, file := range map[string]string{"pytest-3": "test_app.py", "node": "app.mjs"} {
		cmd := exec.CommandContext(t.Context(), program, file)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + harness.Programs(t), "HOME=" + dir,
			"AWS_SESSION_TOKEN=other", "AWS_SECURITY_TOKEN=other"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", program, err, out)
		}
	}
}

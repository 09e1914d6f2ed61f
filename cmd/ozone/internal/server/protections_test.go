package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProtectionsAreKeptOrStopTheStart(t *testing.T) {
	const hook = "MINIO_AUDIT_WEBHOOK_ENABLE_A=on MINIO_AUDIT_WEBHOOK_ENDPOINT_A=http://a MINIO_AUDIT_WEBHOOK_AUTH_TOKEN_A=t "
	for vars, starts := range map[string]bool{
		"MINIO_API_ROOT_ACCESS=off": false, "MINIO_API_ROOT_ACCESS=on": true, "MINIO_KMS_AUTO_ENCRYPTION=on": false, "MINIO_KMS_AUTO_ENCRYPTION=off": true,
		"MINIO_POLICY_PLUGIN_URL=http://opa": false, "MINIO_KMS_KES_ENDPOINT=https://kes": false, "MINIO_AUDIT_KAFKA_ENABLE_X=on": false,
		"MINIO_AUDIT_WEBHOOK_ENABLE=on": false, hook: true, hook + strings.ReplaceAll(hook, "_A=", "_B="): false,
	} {
		e := testEnvironment(t, strings.Fields(vars)...)
		set, err := e.settings()
		if (err == nil) != starts {
			t.Errorf("%v: got error %v, want success: %v", vars, err, starts)
		} else if starts && len(e.unsupported()) > 0 {
			t.Errorf("%v: ignored variables: got %v, want none", vars, e.unsupported())
		}
		if vars == hook {
			if got := set["mini.s3g.audit.webhook.url"]; got != "http://a" {
				t.Errorf("URL of the webhook: got %q, want %q", got, "http://a")
			}
			if got := set["mini.s3g.audit.webhook.token"]; got != "t" {
				t.Errorf("token of the webhook: got %q, want %q", got, "t")
			}
		}
	}
}

// MinIO's image uses the secrets with these names without any variable.
func TestDefaultSecrets(t *testing.T) {
	e := testEnvironment(t)
	e.secrets = t.TempDir()
	for name, content := range map[string]string{"access_key": "admin\n", "secret_key": "secret-password\n", "kms_master_key": "k:AAAA"} {
		if err := os.WriteFile(filepath.Join(e.secrets, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root, err := e.credentials()
	if err != nil {
		t.Fatal(err)
	}
	if root.accessKey != "admin" {
		t.Errorf("the access key is %q, want admin", root.accessKey)
	}
	if root.secretKey != "secret-password" {
		t.Errorf("the secret key is %q, want secret-password", root.secretKey)
	}
	if set, err := e.settings(); err != nil {
		t.Errorf("settings: got error %v, want none", err)
	} else if set["ozone.s3g.sse.keys"] != "k:AAAA" {
		t.Errorf("ozone.s3g.sse.keys: got %q, want %q", set["ozone.s3g.sse.keys"], "k:AAAA")
	}
}

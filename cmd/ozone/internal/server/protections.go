package server

import (
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// protections are the variables with which MinIO restricts access, protects data or keeps evidence, and which have no
// equivalent. A store that ignored them would be less safe than its operator believes, so it does not start.
var protections = []struct {
	prefix   string
	harmless bool // the value that asks for nothing
	instead  string
}{
	{"MINIO_API_ROOT_ACCESS", true, "give the administrator a long random password that nobody uses"},
	{"MINIO_KMS_AUTO_ENCRYPTION", false, `encrypt each bucket with "mc encrypt set sse-s3"`},
	{"MINIO_KMS_KES_ENDPOINT", false, "use MINIO_KMS_SECRET_KEY or Vault (docs/guides/encryption.md)"},
	{"MINIO_KMS_SERVER", false, "use MINIO_KMS_SECRET_KEY or Vault (docs/guides/encryption.md)"},
	{"MINIO_POLICY_PLUGIN_URL", false, "write the plugin's rules as policies (docs/guides/minio.md)"},
	{"MINIO_POLICY_OPA_URL", false, "write the plugin's rules as policies (docs/guides/minio.md)"},
	{"MINIO_AUDIT_KAFKA_ENABLE", false, "send the audit log to a webhook or a file (docs/guides/access.md)"},
	{"MINIO_AUDIT_WEBHOOK_CLIENT_CERT", false, "authenticate with MINIO_AUDIT_WEBHOOK_AUTH_TOKEN"},
	{"MINIO_WORM", false, `create buckets with "mc mb --with-lock"`},
}

// spells reports whether a variable, which need not be a switch, has a spelling of on or of off.
func (e *environment) spells(name string, on bool) bool {
	value, err := usertext.ParseBool(e.get(name))
	return err == nil && value == on
}

// checkProtections returns an error if a variable turns on a security feature of MinIO that this store lacks.
func (e *environment) checkProtections() error {
	for _, name := range slices.Sorted(maps.Keys(e.values)) {
		for _, p := range protections {
			if strings.HasPrefix(name, p.prefix) && !e.spells(name, p.harmless) {
				return cli.Usagef("%s is not supported, and ignoring it would remove a protection: %s, and unset it",
					name, p.instead)
			}
		}
	}
	return nil
}

// auditWebhook adds the settings for the webhook of MinIO's audit log, if one is enabled.
func (e *environment) auditWebhook(set map[string]string) error {
	const prefix = "MINIO_AUDIT_WEBHOOK_"
	const urlSetting = "mini.s3g.audit.webhook.url"
	for name := range e.values {
		// The variables of one webhook share a suffix, which may be empty: ENABLE_X belongs to ENDPOINT_X.
		id, ok := strings.CutPrefix(name, prefix+"ENABLE")
		if !ok || !e.isOn(name, false) {
			continue
		}
		endpoint := e.get(prefix + "ENDPOINT" + id)
		if endpoint == "" || set[urlSetting] != "" { // the setting exists if another webhook is enabled too
			return cli.Usagef("the audit log can go to one webhook, which needs %sENDPOINT%s", prefix, id)
		}
		set[urlSetting] = endpoint
		set["mini.s3g.audit.webhook.token"] = e.get(prefix + "AUTH_TOKEN" + id)
	}
	return nil
}

package backup

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// whatToBring returns a checklist of the things that are not in a backup, and that the operator must supply.
//
// Keep the words "Settings, and keys that are kept in Vault" as they are. release/helm/scripts/restore.sh searches for
// them to replace the checklist with advice of its own.
func whatToBring(hadHTTPS bool) string {
	list := "\nSettings, and keys that are kept in Vault, are not in the backup. Bring along:\n"
	if hadHTTPS {
		list += "  - the certificate and its key, because the store had HTTPS\n"
	}
	return list + `  - certificates of private authorities (certs/CAs)
  - settings (/etc/ozone): single sign-on, proxies, domains, Vault, notifications, the audit log
  - the root credentials; with new ones, Prometheus needs a new token

`
}

// aboutRootKeys lists the access keys that a new root password disables, with the command that enables them again.
// After an attack, the operator must choose among them, so the command has a placeholder instead of their ids.
func aboutRootKeys(keys []iam.RootKey, attacked bool) string {
	if len(keys) == 0 {
		return ""
	}
	var b strings.Builder
	var ids []string
	b.WriteString("\nA new root password disables these access keys of root:\n")
	for _, k := range keys {
		fmt.Fprintf(&b, "  %s of %s\n", k.ID, k.User)
		ids = append(ids, cli.ShellWord(k.ID))
	}
	if attacked {
		b.WriteString("The attacker may know them, so choose a new password.\n")
		ids = []string{"KEY..."}
	}
	fmt.Fprintf(&b, "Keep the name of root. When the store runs, enable the keys that you trust:\n"+
		"  ozone mc admin user svcacct enable ALIAS %s\n", strings.Join(ids, " "))
	return b.String()
}

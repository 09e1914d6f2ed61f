package mc

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// adviceForCommands lists commands of MinIO's client that would not work with this store, with what to use instead.
func adviceForCommands() map[string]string {
	all := map[string]string{}
	for _, feature := range api.UnavailableFeatures() {
		for command := range strings.SplitSeq(feature.Commands, ",") {
			all[command] = feature.Advice
		}
	}
	return all
}

// insteadOfFlags lists flags that no command here has, with what to use instead.
func insteadOfFlags() map[string]string {
	tiers := `all objects are on the same disks; "ozone mc ilm rule add --expire-days" deletes old ones`
	return map[string]string{
		"transition-days": tiers, "transition-tier": tiers, "noncurrent-transition-days": tiers,
		"noncurrent-transition-tier": tiers,

		"rewind":         `ls, cp, cat, head and stat have this flag; "ozone undo" brings back what was deleted`,
		"enc-c":          `"ozone mc encrypt set" encrypts all new objects; docs/guides/encryption.md has other ways`,
		"enc-s3":         `"ozone mc encrypt set" encrypts all new objects; docs/guides/encryption.md has other ways`,
		"enc-kms":        `"ozone mc encrypt set" encrypts all new objects; docs/guides/encryption.md has other ways`,
		"exclude-bucket": `name the buckets to copy: "ozone mc mirror"`,
	}
}

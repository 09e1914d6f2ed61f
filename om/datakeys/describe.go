package datakeys

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shownWithoutBackup is how long an unused key in Vault is described if no continuous backup says how long it matters.
const shownWithoutBackup = 30 * 24 * time.Hour

// Describe returns a line for each key that objects, gateways or restore points have. keep is for how long the
// continuous backup keeps restore points, or 0.
func (c Count) Describe(gateways []*ompb.AnnounceGateway, keep time.Duration) (lines []string) {
	for _, key := range c.Keys {
		unusedFor := time.Since(time.Unix(0, key.UnusedSinceNs))
		inVault := key.VaultVersion != ""
		recentlyInVault := inVault && unusedFor < shownWithoutBackup
		switch {
		case key.Total() > 0:
			lines = append(lines, c.describeUsed(key, gateways))
		case key.UnusedSinceNs == 0: // the key is ready for new objects
		case unusedFor < keep, decrypts(gateways, key), keep == 0 && recentlyInVault:
			// An unused key is still mentioned while a restore point may need it, or while a gateway has it. Without a
			// continuous backup, a key in Vault is mentioned for a fixed time.
			lines = append(lines, title(key)+" is needed by no object. "+describeRestorePoints(key, keep))
		}
	}
	return lines
}

func title(key *ompb.KeyUse) string {
	if key.VaultVersion != "" {
		return fmt.Sprintf("Key %s (%s in Vault)", key.KeyId, key.VaultVersion)
	}
	return fmt.Sprintf("Key %s (checksum %s)", key.KeyId, key.KeyChecksum)
}

// describeUsed returns the line about a key that objects need.
func (c Count) describeUsed(key *ompb.KeyUse, gateways []*ompb.AnnounceGateway) string {
	line := fmt.Sprintf("%s is needed by %s, counting versions, history and uploads",
		title(key), english.Plural(int(key.Total()), "object", ""))
	if time.Since(c.At) > time.Minute {
		line += ", as of " + humanize.Time(c.At)
	}
	switch {
	case encrypts(gateways, key):
		return line + ". It encrypts new objects."
	case key.VaultVersion == "" && key.Objects["SSE-KMS"] > 0:
		return line + ". For objects with aws:kms, only a key with the same id can replace it."
	}
	return line + "."
}

// describeRestorePoints says which restore points of the backup may still need a key that no object needs. keep is how
// long restore points are kept, or 0 if that is unknown.
func describeRestorePoints(key *ompb.KeyUse, keep time.Duration) string {
	const layout = "2006-01-02 15:04 UTC"
	since := time.Unix(0, key.UnusedSinceNs).UTC().Add(time.Minute) // the layout rounds down
	text := "Restore points from before " + since.Format(layout) + " may need it"
	if key.VaultVersion == "" {
		text += ", and have their own copy"
	}
	if keep > 0 {
		text += "; they are kept until " + since.Add(keep).Format(layout)
	}
	return text + "."
}

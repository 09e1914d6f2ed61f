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

// Describe returns a line of text for each encryption key that objects need, and for each retired key that may still
// matter to the operator. retention is how long the continuous backup keeps its restore points, or 0 without a backup.
func (c Count) Describe(gateways []*ompb.AnnounceGateway, retention time.Duration) (lines []string) {
	for _, key := range c.Keys {
		isRetired := key.UnusedSinceNs != 0 // as opposed to a new key that is waiting for its first object
		if key.Total() > 0 {
			lines = append(lines, c.describeUsed(key, gateways))
		} else if isRetired && stillMatters(key, gateways, retention) {
			lines = append(lines, title(key)+" is needed by no object. "+describeRestorePoints(key, retention))
		}
	}
	return lines
}

// stillMatters reports whether an encryption key that no object needs any more is worth mentioning to the operator.
// retention is how long the continuous backup keeps its restore points, or 0 without a backup.
func stillMatters(key *ompb.KeyUse, gateways []*ompb.AnnounceGateway, retention time.Duration) bool {
	unusedFor := time.Since(time.Unix(0, key.UnusedSinceNs))
	restorePointMayNeedIt := unusedFor < retention
	if restorePointMayNeedIt || anyGatewayHas(gateways, key) {
		return true
	}
	if key.VaultVersion != "" && retention == 0 {
		// Gateways do not announce keys in Vault, and there is no retention to go by, so use a fixed time.
		return unusedFor < shownWithoutBackup
	}
	return false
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
	case encryptsNewObjects(gateways, key):
		return line + ". It is the first key, so a rewrap does not replace it."
	case key.VaultVersion == "" && key.Objects["SSE-KMS"] > 0:
		return line + ". For objects with aws:kms, only a key with the same id can replace it."
	}
	return line + "."
}

// describeRestorePoints returns a sentence about the backups that depend on a retired encryption key. The store itself
// no longer needs the key, but older restore points may contain objects that were encrypted with it. retention is how
// long restore points are kept, or 0 if that is unknown.
func describeRestorePoints(key *ompb.KeyUse, retention time.Duration) string {
	const layout = "2006-01-02 15:04 UTC"
	retiredAt := time.Unix(0, key.UnusedSinceNs).UTC().Add(time.Minute) // round up, since the layout drops the seconds
	text := "Restore points from before " + retiredAt.Format(layout) + " may need it"

	// A restore point includes the gateways' own keys, whereas a key in Vault never leaves Vault.
	isInVault := key.VaultVersion != ""
	if !isInVault {
		text += ", and have their own copy"
	}
	if retention > 0 {
		text += "; they are kept until " + retiredAt.Add(retention).Format(layout)
	}
	return text + "."
}

package standalone

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// sseKeyConfigured reports whether the settings contain the cluster keys for SSE-S3, or name their file.
func (c *Cluster) sseKeyConfigured() bool {
	return c.opts.Conf.String("ozone.s3g.sse.keys") != "" || c.opts.Conf.String("ozone.s3g.sse.key.file") != ""
}

// sseKeyIn returns the file of the cluster keys for SSE-S3 in a folder, or "" if the keys are configured, or if the
// store has none.
func (c *Cluster) sseKeyIn(dir string) string {
	if c.sseKeyConfigured() || c.opts.hasNoSSEKey {
		return ""
	}
	return filepath.Join(dir, disks.SSEKey)
}

// fromAnyFolder calls read, which reads key files, with one folder after the other until it succeeds. Every disk has
// the keys, and any of them may fail at any time. The error is that of the first folder.
func fromAnyFolder[T any](folders []string, read func(dir string) (T, error)) (none T, first error) {
	for _, dir := range folders {
		result, err := read(dir)
		if err == nil {
			return result, nil
		}
		first = cmp.Or(first, err)
	}
	return none, first
}

// findSSEKey sets hasNoSSEKey in the options. It returns an error if the store once had cluster keys for SSE-S3 but has
// none now. hasFile reports whether a file exists in the store.
func (c *Cluster) findSSEKey(hasFile func(name string) bool) error {
	if c.sseKeyConfigured() || hasFile(disks.SSEKey) {
		return nil
	}
	if !hasFile(disks.SSEKeyNeeded) { // this marker file records that the store has had keys
		c.opts.hasNoSSEKey = c.opts.NoNewSSEKey || c.opts.Machine != nil // a machine cannot make a key for the others
		return nil
	}
	var markerFiles []string
	for _, dir := range c.Folders() {
		markerFiles = append(markerFiles, filepath.Join(dir, disks.SSEKeyNeeded))
	}
	return ozerr.New(ozerr.InvalidRequest, "%s is missing, and encrypted objects cannot be read without it. "+
		"Put it back, or give the key as before (OZONE_SSE_KEYS, ozone.s3g.sse.key.file, MINIO_KMS_SECRET_KEY). "+
		"If it is lost for good or nothing is encrypted, delete %s to start without it. "+
		"The objects that are encrypted now then stay unreadable",
		filepath.Join(c.Folders()[0], disks.SSEKey), strings.Join(markerFiles, " "))
}

// checkConfiguredSSEKeys checks that master keys from the settings include every key in the store's own key file.
// Configured keys are used instead of that file. If they lacked one of its keys, the objects encrypted with that key
// could not be read, and the backup would lose the key.
func (c *Cluster) checkConfiguredSSEKeys(configured *sse.Keyring) error {
	if !c.sseKeyConfigured() {
		return nil
	}

	path := filepath.Join(c.DataDir(), disks.SSEKey)
	text, readErr := presence.ReadFile(path) // a missing file is no error
	// A store on several disks must start even if one disk fails. It treats an unreadable file like a missing one.
	if readErr != nil && c.HasOneFolder() {
		return readErr
	}
	keysInFile, parseErr := sse.ParseKeyring(text)
	hasUsableKeys := parseErr == nil // a missing or damaged file has no keys to compare
	if hasUsableKeys && !configured.Includes(keysInFile) {
		return ozerr.New(ozerr.InvalidRequest, "%s has a key that the configured keys lack, and encrypted objects may "+
			"need it. Append its lines to the configured keys (in MINIO_KMS_SECRET_KEY, after a comma). "+
			"If no object needs it, move %s out of every folder of the store", path, disks.SSEKey)
	}
	return nil
}

// completeSSEKey adds the files for server-side encryption that the disks of a store need and do not have yet.
func (c *Cluster) completeSSEKey(keys map[string][]byte) error {
	has := func(name string) bool {
		_, ok := keys[name]
		return ok
	}
	if err := c.findSSEKey(has); err != nil || c.opts.hasNoSSEKey {
		return err
	}
	// Add an empty marker file. If the SSE key is ever lost, the marker makes the check above fail, so that the store
	// does not silently go on without the key.
	keys[disks.SSEKeyNeeded] = nil
	if !has(disks.SSEKey) && !c.sseKeyConfigured() {
		keys[disks.SSEKey] = sse.NewKeyFile()
	}
	return nil
}

// completeKeys adds the key files that a store on several disks needs and does not have yet.
func (c *Cluster) completeKeys(keys map[string][]byte) error {
	if err := c.completeSSEKey(keys); err != nil {
		return err
	}
	for _, name := range []string{disks.AdminKey, disks.SecretKey} {
		if _, exists := keys[name]; !exists && c.Secure() {
			keys[name] = keyfile.New()
		}
	}
	return nil
}

// AdminKeyFile returns the path of the admin key, or "" in open mode.
func (c *Cluster) AdminKeyFile() string { return c.adminKeyIn(c.opts.DataDir) }

// adminKeyIn returns the path of the admin key for a server in one of the folders.
func (c *Cluster) adminKeyIn(dir string) string {
	switch path := c.opts.Conf.String("ozone.admin.key.file"); {
	case !c.Secure():
		return ""
	case path != "":
		return path
	}
	return filepath.Join(dir, adminkey.FileName)
}

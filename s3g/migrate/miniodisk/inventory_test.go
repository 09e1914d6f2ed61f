package miniodisk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/miniovolume"
)

func inventoryOf(t *testing.T, dir string) Inventory {
	inventory, err := Folder(dir).TakeInventory(t.Context(), func(string, Object) {})
	check(t, err)
	return inventory
}

// Converted stores have such values on their disks. With others, they would all claim that MinIO has written.
func TestFingerprintsNeverChange(t *testing.T) {
	for release, want := range map[string]uint64{
		miniovolume.Older: 13182493082655374299,
		miniovolume.Newer: 5265120057905228606,
	} {
		if got := inventoryOf(t, miniovolume.Unpack(t, release)).Fingerprint; got != want {
			t.Errorf("%s: got the fingerprint %d, want %d", release, got, want)
		}
	}
}

func TestFingerprintCoversObjectsUsersAndSettings(t *testing.T) {
	dir := miniovolume.Unpack(t, miniovolume.Newer)
	for _, path := range []string{
		"files/a-b", ".minio.sys/config/iam/users/reader", ".minio.sys/config/config.json",
		".minio.sys/buckets/files/.metadata.bin",
	} {
		before := inventoryOf(t, dir)
		check(t, os.RemoveAll(filepath.Join(dir, path)))
		if inventoryOf(t, dir).Matches(before) {
			t.Errorf("the removal of %s was not noticed", path)
		}
	}
}

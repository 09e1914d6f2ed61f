package programs

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// olderFiles returns the files by which directories and backups of format 1 are known, with their content.
func olderFiles() map[string]string {
	files := map[string]string{
		"om/om.id":            "om1\n",
		"folder/om/om.id":     "om1\n",
		"backup/key":          "\x08\x01\x12\x04salt\x1a\x06sealed",
		"metadata/1.ozbackup": olderMetadataBackup(),
	}
	for i, dir := range []string{"datanode", "volume/slot-0", "folder/datanode-1", "disk1/datanode-1", "disk2/datanode-1"} {
		files[dir+"/version"] = "1\n"
		files[dir+"/datanode.id"] = fmt.Sprintf("0b9c2f6e-54a1-4c57-9d1e-00000000000%d\n", i)
	}
	return files
}

// olderMetadataBackup returns a complete backup of om's metadata, with an empty stream.
func olderMetadataBackup() string {
	const header = `{"Format":1,"Cluster":"CID-1","OM":"om1","Index":7,"Term":2}`
	body := append(binary.BigEndian.AppendUint32([]byte("OZBACKUP"), uint32(len(header))), header...)
	end := binary.BigEndian.AppendUint64([]byte("OZBACKND"), uint64(len(body)))
	end = binary.BigEndian.AppendUint32(end, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	return string(body) + string(end)
}

// describeTree returns the time, the mode and the content of everything in dir, by path.
func describeTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	check(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		var content []byte
		if err == nil && !info.IsDir() {
			content, err = os.ReadFile(path)
		}
		if err == nil {
			tree[path] = fmt.Sprintf("%v %v %q", info.ModTime(), info.Mode(), content)
		}
		return err
	}))
	return tree
}

// TestOlderDataAreRefusedUntouched: each program and command that gets a directory or a backup in format 1 ends
// with one line that gives the reason, and has not even created a lock file.
func TestOlderDataAreRefusedUntouched(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	for name, content := range olderFiles() {
		path := filepath.Join(dir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o750))
		check(t, os.WriteFile(path, []byte(content), 0o600))
	}
	before := describeTree(t, dir)
	for _, command := range []string{
		"om -D ozone.om.db.dirs=OLD/om",
		"om -D ozone.om.db.dirs=OLD/om -D ozone.security.enabled=true",
		"datanode -D hdds.datanode.dir=OLD/datanode",
		"datanode -D hdds.datanode.dir=NEW/empty,OLD/datanode",
		"datanode -D hdds.datanode.dir=OLD/volume -D mini.datanode.dir.slots=true",
		"ozone local run --s3g-port 0 --om-port 0 --data-dir OLD/folder",
		"ozone server --address 127.0.0.1:0 OLD/folder",
		"ozone server --address 127.0.0.1:0 OLD/folder NEW/empty",
		"ozone server --address 127.0.0.1:0 OLD/disk1 OLD/disk2",
		"ozone admin disk recover --yes OLD/disk1",
		"ozone admin om recover --yes --dir OLD/om",
		"ozone admin om backup OLD/metadata",
		"ozone admin om restore OLD/metadata --to NEW/om",
		"ozone admin om restore OLD/metadata/1.ozbackup --to NEW/om",
		"ozone debug om OLD/om keys",
		"ozone debug om OLD/metadata keys",
		"ozone backup list OLD/backup",
		"ozone backup restore OLD/backup NEW/store",
	} {
		args := strings.Fields(strings.NewReplacer("OLD", dir, "NEW", t.TempDir()).Replace(command))
		program := filepath.Join(harness.Programs(t), args[0]) // the build must not count towards the time limit
		ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyTimeout)
		cmd := exec.CommandContext(ctx, program, args[1:]...)
		cmd.Env = []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=root", "MINIO_ROOT_PASSWORD=password of root",
			"OZONE_BACKUP_PASSWORD=password of the backup"}
		if args[0] != "ozone" {
			cmd.Env = append(cmd.Env, "OZONE-SITE.XML_ozone.security.enabled=false")
		}
		out, err := cmd.CombinedOutput()
		cancel()
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		for _, want := range []string{dir, "format of an unpublished build", "left as they are"} {
			if err == nil {
				t.Errorf("%v: got no error, want one\n%s", command, out)
				break
			}
			if !strings.Contains(lines[len(lines)-1], want) {
				t.Errorf("%v: last line: got %q, want it to contain %q\n%s", command, lines[len(lines)-1], want, out)
				break
			}
		}
		if after := describeTree(t, dir); !maps.Equal(before, after) {
			t.Fatalf("%s has changed the files from\n%v\nto\n%v", command, before, after)
		}
	}
}

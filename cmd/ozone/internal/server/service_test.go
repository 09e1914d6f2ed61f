package server

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func TestSettingsOfThePackageCauseNoWarning(t *testing.T) {
	c, err := conf.Load(conf.Options{File: "../../../../release/systemd/ozone-site.xml"})
	if err != nil {
		t.Fatal(err)
	}
	if warnings := settingsWithoutEffect(c); len(warnings) > 0 {
		t.Error(warnings)
	}
	if warnings := settingsWithoutEffect(testConfig(t, "hdds.datanode.dir=/mnt/disk1")); len(warnings) != 1 {
		t.Errorf("a chosen folder: %v", warnings)
	}
}

func TestServiceCreatesNoSecondStore(t *testing.T) {
	dir := t.TempDir()
	o := options{address: "127.0.0.1:0", foldersFile: filepath.Join(dir, "folders")}
	session := new(cli.Session)
	session.Err = io.Discard
	startIn := func(name, refusal string) {
		t.Helper()
		store, err := start(t.Context(), session, testConfig(t), o, []string{dir + name})
		if err == nil {
			err = store.Close()
		}
		if (err != nil) != (refusal != "") {
			t.Fatalf("%s: %v", name, err)
		}
		if err != nil && !strings.Contains(err.Error(), refusal) {
			t.Fatalf("%s: %v", name, err)
		}
	}
	startIn("/first", "")
	if err := os.Rename(dir+"/first", dir+"/moved"); err != nil {
		t.Fatal(err)
	}
	startIn("/empty", "has run on "+dir+"/first")
	startIn("/disk{1...4}", "has run on "+dir+"/first")
	startIn("/moved", "")
	startIn("/empty", "has run on "+dir+"/moved")
	writeFile(t, dir+"/empty/new", nil)
	startIn("/empty", "")
}

// What the service of the package, release/systemd/ozone.service, needs from the server.

package server

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// formerFolders returns what recordFolders has written at an earlier start.
func (o options) formerFolders() ([]string, error) {
	if o.foldersFile == "" {
		return nil, nil
	}
	text, err := presence.ReadFile(o.foldersFile)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), err
}

// recordFolders notes the folders of the running store outside of them, so that lost settings are noticed.
func (o options) recordFolders(folders []string) error {
	if o.foldersFile == "" || slices.Equal(folders, o.FormerFolders) {
		return nil
	}
	return atomicfile.ReplaceFile(o.foldersFile, []byte(strings.Join(folders, "\n")+"\n"), atomicfile.Sync)
}

// settingsWithoutEffect returns a warning for each setting that this store ignores. It leaves out the two folders that
// the ozone-site.xml of the Debian package sets for separate servers, because the administrator has not chosen those.
func settingsWithoutEffect(c *conf.Config) []string {
	state := filepath.Dir(packageDir)
	return c.WithoutEffect(func(key string) string {
		switch {
		case key == "ozone.metadata.dirs" && c.String(key) == state,
			key == "hdds.datanode.dir" && slices.Equal(c.Strings(key), []string{filepath.Join(state, "hdds")}):
			return ""
		}
		return standalone.WhyUnused(key)
	})
}

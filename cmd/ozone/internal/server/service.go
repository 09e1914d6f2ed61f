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

// settingsWithoutEffect returns a warning for each setting that the administrator has made, but this store ignores.
func settingsWithoutEffect(c *conf.Config) []string {
	return c.WithoutEffect(func(key string) (whyUnused string) {
		if isPackagePreset(c, key) {
			return "" // no warning, because the administrator has not chosen this value
		}
		return standalone.WhyUnused(key)
	})
}

// isPackagePreset reports whether key is one of the two folder settings in the ozone-site.xml of the Debian package,
// and still has the value from there. The package sets these folders for a separately running om and datanode.
func isPackagePreset(c *conf.Config, key string) bool {
	baseDir := filepath.Dir(packageDir) // /var/lib/ozone
	switch key {
	case "ozone.metadata.dirs":
		return c.String(key) == baseDir
	case "hdds.datanode.dir":
		return slices.Equal(c.Strings(key), []string{filepath.Join(baseDir, "hdds")})
	}
	return false
}

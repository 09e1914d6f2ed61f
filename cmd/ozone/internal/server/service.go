// What the service of the package, release/systemd/ozone.service, needs from the server.

package server

import (
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// formerFolders returns where the folders of the store are remembered. A service has a file of its own.
func (o options) formerFolders(home string) formerfolders.Record {
	if o.foldersFile == "" {
		return formerfolders.InHome(home)
	}
	return formerfolders.Record{File: o.foldersFile, IsOfService: true}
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

package membership

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// locationOf returns where this om keeps its metadata. What cannot be found out stays empty, which means unknown.
func locationOf(dir string) *ompb.Place {
	location := &ompb.Place{}
	location.Hostname, _ = os.Hostname()
	location.Directory, _ = filepath.Abs(dir)
	var stat syscall.Stat_t
	dir = location.Directory
	// At the first start the directory does not exist yet. Use the device of its nearest existing ancestor then.
	for syscall.Stat(dir, &stat) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	location.Device = uint64(stat.Dev)
	return location
}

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
	var found syscall.Stat_t
	dir = location.Directory
	for syscall.Stat(dir, &found) != nil && dir != filepath.Dir(dir) { // the first start has yet to create it
		dir = filepath.Dir(dir)
	}
	location.Device = uint64(found.Dev)
	return location
}

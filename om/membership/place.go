package membership

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// placeOf returns where this om keeps its metadata. What cannot be found out stays empty, which means unknown.
func placeOf(dir string) *ompb.Place {
	place := &ompb.Place{}
	place.Hostname, _ = os.Hostname()
	place.Directory, _ = filepath.Abs(dir)
	var found syscall.Stat_t
	dir = place.Directory
	for syscall.Stat(dir, &found) != nil && dir != filepath.Dir(dir) { // the first start has yet to create it
		dir = filepath.Dir(dir)
	}
	place.Device = uint64(found.Dev)
	return place
}

package disks

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// The third disk of a mirror gets a copy of each object, so a small one limits the whole store.
func TestAddingASmallThirdDiskWarns(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	for name, size := range map[string]string{"disk1": "2g", "disk2": "2g", "small": "300m"} {
		folder := filepath.Join(dir, name)
		check(t, os.Mkdir(folder, 0o700))
		testenv.MountTmpfs(t, folder, size)
	}
	admin := harness.StartServer(t, dir+"/disk{1...2}").Admin(t)
	goBack := "admin disk remove " + dir + "/small"
	admin.Run("admin disk add "+dir+"/small", "lowers the usable space from 2.0 GiB to 300 MiB", goBack)
	admin.Run(goBack)
	admin.AwaitOutput("admin disk list", "GiB of objects")
}

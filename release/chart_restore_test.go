package release

import (
	"os"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// The advice for machines is wrong in the chart, which has its own keys and starts the servers.
func TestRestoreGivesNoAdviceForMachines(t *testing.T) {
	testenv.Long(t)
	image := buildImagePrograms(t)
	data := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(data))
	env := []string{"HOME=" + t.TempDir(), "OZONE_BACKUP_PASSWORD=a-long-backup-password", "OZONE_BACKUP_TO=" + t.TempDir()}
	image.runShell(t, `OZONE_ADMIN_KEY_FILE=$2/admin.key ozone backup run --new "$OZONE_BACKUP_TO" --om "$1" --without-keys`,
		env, store.OMAddress(), data)
	script, err := os.ReadFile("helm/scripts/restore.sh")
	check(t, err)

	env = append(env, "POD_NAME=other") // for which the script only defines its functions
	for _, target := range []string{`"$1"`, `--om-dir "$1" --id om1`} {
		log := image.runShell(t, string(script)+"restore "+target, env, t.TempDir())
		for text, want := range map[string]bool{
			"Restored": true, "ozone backup resume": true, "admin.key": false, "MINIO_ROOT_USER": false, "Start ": false,
		} {
			if got := strings.Contains(log, text); got != want {
				t.Errorf("the log has %q: %v, want %v:\n%s", text, got, want, log)
			}
		}
	}
}

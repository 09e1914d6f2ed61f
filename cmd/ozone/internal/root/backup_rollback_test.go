package root

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestRestoreWarnsIfAnOldDiskHasContinuedTheBackup(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const password = "-Dmini.backup.password=a-long-password-for-tests"
	current, old, repository := t.TempDir(), t.TempDir()+"/old", t.TempDir()
	work := func(dir string, volumes int) (warnings string) {
		store := ozonetest.Start(t, ozonetest.DataDir(dir))
		for i := range volumes {
			must(t, store.OMAddress(), "sh", "volume", "create", fmt.Sprint("/volume", i))
		}
		must(t, store.OMAddress(), "backup", "run", "--new", "--without-keys", repository, password)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(runNetwork(t, store.OMAddress(), "backup", "restore", repository, t.TempDir(), password))
	}
	work(current, 0)
	if err := exec.Command("cp", "-a", current, old).Run(); err != nil {
		t.Fatal(err)
	}
	if warnings := work(current, 10); strings.Contains(warnings, "older state") {
		t.Error("after a restart:", warnings)
	}
	if err := os.RemoveAll(current); err != nil {
		t.Fatal(err)
	}
	if warnings := work(old, 0); !strings.Contains(warnings, "restore again with --point") {
		t.Errorf("after the start of the old disk: %q", warnings)
	}
}

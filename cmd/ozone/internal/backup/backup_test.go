package backup

import (
	"errors"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func TestErrorsHaveOneCode(t *testing.T) {
	for _, err := range []error{errors.New("down"), ozerr.New(ozerr.Unavailable, "down"), withErrorCode(errors.New("down"))} {
		if got := withErrorCode(err).Error(); got != "UNAVAILABLE down" {
			t.Errorf("%v becomes %q", err, got)
		}
	}
}

// After a total loss, a damaged pack has the only copy of its other objects.
func TestVerifyAdvisesToKeepDamagedFiles(t *testing.T) {
	got := brokenPointsError(backup.Verdict{Broken: make([]backup.Point, 1), Damage: []error{errors.New("a pack")}}).Error()
	if !strings.Contains(got, "Keep the damaged files") {
		t.Errorf("advice: got %q, want it to contain %q", got, "Keep the damaged files")
	}
	if strings.Contains(strings.ToLower(got), "delete") {
		t.Errorf("advice: got %q, want no mention of deleting", got)
	}
}

func TestStartLineKeepsPathsWithSpacesTogether(t *testing.T) {
	variables := new(restoring).backupVariables("/My Backup")
	got := howToStart(variables, "server", []string{"/My Disk/store", "/disk2"})
	if !strings.Contains(got, "TO='/My Backup' ozone server '/My Disk/store' /disk2\n") {
		t.Error(got)
	}
}

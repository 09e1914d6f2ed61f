package datanode

import (
	"testing"
	"time"
)

// TestOldBackup: om learns of a copy of its metadata that is several intervals old, but not of one that is only due.
func TestOldBackup(t *testing.T) {
	var a backupAge
	if a.ageIfOverdue() != 0 {
		t.Error("a datanode that keeps no backups reports an old one")
	}
	for age, late := range map[time.Duration]bool{5 * time.Minute: false, 14 * time.Minute: false, time.Hour: true} {
		a.reset(time.Now().Add(-age), 5*time.Minute)
		if got := a.ageIfOverdue(); (got > 0) != late || late && got < age {
			t.Errorf("after %v: %v", age, got)
		}
	}
}

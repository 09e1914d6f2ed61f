package datanode

import (
	"testing"
	"time"
)

// TestOldBackup: om learns of a copy of its metadata that is several intervals old, but not of one that is only due.
func TestOldBackup(t *testing.T) {
	var a backupAge
	if got := a.ageIfOverdue(); got != 0 {
		t.Errorf("overdue age on a datanode that keeps no backups: got %v, want 0", got)
	}
	for age, late := range map[time.Duration]bool{5 * time.Minute: false, 14 * time.Minute: false, time.Hour: true} {
		a.reset(time.Now().Add(-age), 5*time.Minute)
		if got := a.ageIfOverdue(); (got > 0) != late {
			t.Errorf("after %v: got the overdue age %v, want overdue: %v", age, got, late)
		} else if late && got < age {
			t.Errorf("after %v: overdue age: got %v, want at least %v", age, got, age)
		}
	}
}

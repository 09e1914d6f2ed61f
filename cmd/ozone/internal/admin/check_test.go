package admin

import (
	"testing"
	"time"
)

func TestDescribeChecks(t *testing.T) {
	now := time.Now().Add(time.Hour) // the clock of om is ahead
	earlier := now.Add(-80 * time.Hour)
	for want, s := range map[string]statusJSON{
		"none has passed yet":                                 {},
		"passed 3 days ago":                                   {CheckPassed: earlier},
		"passed just now, and read all data":                  {CheckPassed: now, DataCheckPassed: now},
		"passed just now; all data were last read 3 days ago": {CheckPassed: now, DataCheckPassed: earlier},
	} {
		if got := describeChecks(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

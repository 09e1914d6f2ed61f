package frontend

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

func TestFailureLog(t *testing.T) {
	var out bytes.Buffer
	log, now := zerolog.New(&out), time.Unix(1_000_000, 0)
	f := FailureLog{Kind: "failed"}
	flood := func() (lines int) {
		for range 3 * maxLogLines {
			if f.Allow(now, log) {
				lines++
			}
		}
		return lines
	}
	if n := flood(); n != maxLogLines {
		t.Errorf("first period: lines = %v, want %v", n, maxLogLines)
	}
	if out.Len() > 0 {
		t.Errorf("first period: log = %q, want it empty", &out)
	}
	now = now.Add(logPeriod)
	if n := flood(); n != maxLogLines {
		t.Errorf("second period: lines = %v, want %v", n, maxLogLines)
	}
	if strings.Count(out.String(), `"omitted":200`) != 1 {
		t.Errorf("second period: log = %q, want one report of 200 omitted lines", &out)
	}
	now = now.Add(logPeriod)
	f.Report(now, log) // nothing fails any more
	f.Report(now.Add(logPeriod), log)
	if strings.Count(out.String(), `"omitted":200`) != 2 {
		t.Errorf("afterwards: log = %q, want two reports of 200 omitted lines", &out)
	}
	if strings.Count(out.String(), "\n") != 2 {
		t.Errorf("afterwards: log = %q, want two lines", &out)
	}
}

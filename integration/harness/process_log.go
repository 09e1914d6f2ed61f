package harness

import (
	"os"
	"testing"
)

// Log returns what the process has printed since its last start.
func (p *Process) Log() string {
	log, _ := os.ReadFile(p.log) // there is none before the first start
	return string(log[min(p.earlierLog, int64(len(log))):])
}

// Tail returns the last n bytes of the log.
func (p *Process) Tail(n int) string {
	log, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-n):])
}

func (p *Process) logSize() int64 {
	info, err := os.Stat(p.log)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (p *Process) showLogAfterFailure(t testing.TB) {
	if t.Failed() {
		t.Logf("%s: end of the log:\n%s", p.Name, p.Tail(6<<10))
	}
}

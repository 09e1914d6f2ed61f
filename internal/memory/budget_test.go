package memory

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTheDefaultBudgetFollowsTheLowestLimit(t *testing.T) {
	const host, ofHost, ofLXC = 8 << 30, "MemTotal:  8388608 kB\n", "MemTotal:  524288 kB\nMemFree:  1024 kB\n"
	for name, c := range map[string]struct {
		cgroup  uint64
		meminfo string
		want    Budget
	}{
		"no limit":                  {host, ofHost, 4 << 30},
		"Docker":                    {1 << 30, ofHost, 768 << 20},
		"LXC":                       {host, ofLXC, 384 << 20},
		"a lower limit within LXC":  {256 << 20, ofLXC, 192 << 20},
		"a higher limit within LXC": {1 << 30, ofLXC, 384 << 20},
		"an empty meminfo":          {host, "", 4 << 30},
	} {
		proc := t.TempDir()
		if err := os.WriteFile(filepath.Join(proc, "meminfo"), []byte(c.meminfo), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := defaultBudget(host, c.cgroup, proc); got != c.want {
			t.Errorf("%s: want %d bytes, got %d", name, c.want, got)
		}
	}
}

package chaos

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestAllFailpointsAreListed checks that the table has all failpoints of the source code.
func TestAllFailpointsAreListed(t *testing.T) {
	testenv.Medium(t)
	for _, name := range inSource(t) {
		if !slices.Contains(Failpoints(), name) {
			t.Errorf("%s is in the source but not in the table", name)
		}
	}
}

// inSource returns the names of the failpoints in the source code.
func inSource(t *testing.T) []string {
	t.Helper()
	hit := regexp.MustCompile(`failpoint\.Hit\("([^"]+)"\)`)
	var found []string
	for _, dir := range []string{"internal/client", "om", "datanode", "s3g"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, d os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, m := range hit.FindAllSubmatch(source, -1) {
				found = append(found, string(m[1]))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// TestEveryFailpoint lets a server die once at each failpoint, under load, and checks that nothing is
// lost. Failpoints in snapshots need three oms. The others are faster with one. Those in the upkeep of
// closed containers need short intervals.
func TestEveryFailpoint(t *testing.T) {
	testenv.Long(t)
	programs(t) // before the parallel tests, so that their times do not include it
	there := inSource(t)
	for _, run := range []struct {
		name string
		oms  int
	}{{"one om", 1}, {"three oms", 3}, {"upkeep", 1}, {"encoding", 1}} {
		name, oms := run.name, run.oms
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := DefaultConfig()
			cfg.OMs, cfg.Datanodes, cfg.Gateways, cfg.Clients, cfg.Rate = oms, 3, 1, 6, 80
			cfg.Calm, cfg.Duration, cfg.Floor, cfg.Settle = 3*time.Second, 8*time.Minute, 2, 0
			cfg.Upkeep = name == "upkeep"
			if name == "encoding" {
				cfg.Scheme, cfg.Datanodes, cfg.Frozen, cfg.Settle = "rs-2-2-1024k", 4, 0, 4*time.Minute
			}
			for _, p := range failpoints {
				if p.encoding == (cfg.Scheme != "") && p.upkeep == cfg.Upkeep && (cfg.Upkeep || isSnapshotFailpoint(p.name) == (oms == 3)) &&
					slices.Contains(there, p.name) {
					cfg.Once = append(cfg.Once, p.name)
				}
			}
			report := check(t, cfg)
			if len(report.Missed) > 0 {
				t.Errorf("not come to: %v", report.Missed)
			}
			if report.Kills != len(cfg.Once) {
				t.Errorf("%d deaths at %d failpoints", report.Kills, len(cfg.Once))
			}
		})
	}
}

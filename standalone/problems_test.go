package standalone

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// The tests of the advice cause each problem in earnest. This test follows each kind from om to Prometheus's page.
func TestEveryKindIsInTheStatusAndInTheMetric(t *testing.T) {
	testenv.Medium(t)
	t.Run("one folder", func(t *testing.T) { newMachineWithOneFolder(t, Options{}).reportEveryKind() })
	t.Run("several disks", func(t *testing.T) { newMachine(t, 2, nil).reportEveryKind() })
}

func (m *machine) reportEveryKind() {
	for _, entry := range problems.Catalogue() {
		m.must(m.client.ReportProblems(m.t.Context(), "test", []problems.Found{{Kind: entry.Kind}}))
		status, err := m.client.Status(m.t.Context())
		m.must(err)
		if !slices.ContainsFunc(status.Problems, func(p client.Problem) bool { return p.Is(entry.Kind) }) {
			m.t.Errorf("the status lacks %s: %+v", entry.Kind, status.Problems)
		}
		severity := strings.ToLower(entry.Severity.String())
		series := regexp.MustCompile(fmt.Sprintf(`ozone_problem\{.*kind=%q.*severity=%q\} 1`, entry.Kind, severity))
		// The server's own, earlier look at the status may end later than that of the test.
		testenv.Eventually(m.t, "the metrics have "+series.String(), func() bool {
			return series.Match(do(m.t, http.MethodGet, m.Endpoint()+"/minio/v2/metrics/cluster", nil))
		})
	}
}

package programs

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// The real Prometheus applies the shipped rules to a store whose only datanode dies. Nobody asks for the status.
func TestPrometheusAlertsOnProblems(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	testenv.Need(t, "prometheus")
	store := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: 1})
	address := startPrometheus(t, store.OM.HTTP)
	store.Datanodes[0].Kill()
	for _, want := range []string{"OzoneWarning datanodes-down pending", "OzoneError safe-mode firing"} {
		testenv.EventuallyWithin(t, 4*time.Minute, want, func() (any, bool) {
			alerts, err := alertsOf(address)
			return []any{alerts, err}, slices.Contains(alerts, want)
		})
	}
}

// startPrometheus returns the address of a Prometheus that scrapes a target.
func startPrometheus(t *testing.T, target string) string {
	rules, err := filepath.Abs("../../compose/monitoring/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(t.TempDir(), "prometheus.yaml")
	content := fmt.Appendf(nil, `global: {scrape_interval: 3s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: ozone, static_configs: [{targets: [%q]}]}]
`, rules, target)
	if err := os.WriteFile(config, content, 0o600); err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1)[0])
	prometheus := harness.ProcessFor(t, "prometheus", "--config.file="+config, "--storage.tsdb.path="+t.TempDir(),
		"--web.listen-address="+address)
	if err := prometheus.Start(); err != nil {
		t.Fatal(err)
	}
	return address
}

// alertsOf returns the name, the kind and the state of each active alert.
func alertsOf(prometheus string) (alerts []string, _ error) {
	var answer struct {
		Data struct {
			Alerts []struct {
				Labels struct{ Alertname, Kind string }
				State  string
			}
		}
	}
	err := json.Unmarshal(s3raw.Read(http.Get("http://"+prometheus+"/api/v1/alerts")).Body, &answer)
	for _, alert := range answer.Data.Alerts {
		alerts = append(alerts, alert.Labels.Alertname+" "+alert.Labels.Kind+" "+alert.State)
	}
	return alerts, err
}

package programs

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// series is a time series on /metrics.
type series struct {
	name   string
	labels map[string]string
}

// TestMonitoring compares the dashboard and the alert rules in compose/monitoring with the metrics
// of a cluster: every selector in them has to match something.
func TestMonitoring(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cert, key := certificate(t)
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: 1, Conf: map[string]string{
		"mini.s3g.tls.cert.file": cert, "mini.s3g.tls.key.file": key, "ozone.s3g.https-address": "127.0.0.1:0",
	}})
	s3 := s3raw.New(c.Endpoint)
	s3.MustPut(t, "/bucket1", nil)
	s3.MustPut(t, "/bucket1/key", []byte("xxxx"))
	all := []series{{"up", map[string]string{"job": "ozone"}}} // from Prometheus itself
	// A healthy store exports no problem. TestPrometheusAlertsOnProblems has real ones.
	for _, entry := range problems.Catalogue() {
		labels := map[string]string{"kind": string(entry.Kind), "severity": strings.ToLower(entry.Severity.String())}
		all = append(all, series{"ozone_problem", labels})
	}
	for _, p := range c.All() {
		all = append(all, scrape(t, p)...)
	}
	expressions := append(alertExpressions(t), dashboardExpressions(t)...)
	if len(expressions) < 30 {
		t.Errorf("only %d expressions", len(expressions))
	}
	for _, text := range expressions {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(strings.ReplaceAll(text, "$__rate_interval", "5m"))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		parser.Inspect(expr, func(n parser.Node, _ []parser.Node) error {
			if s, ok := n.(*parser.VectorSelector); ok && !matches(s, all) {
				t.Errorf("%s: no server has %s", text, s)
			}
			return nil
		})
	}
}

// matches reports whether a selector matches one of the series.
func matches(s *parser.VectorSelector, all []series) bool {
next:
	for _, one := range all {
		for _, m := range s.LabelMatchers {
			value := one.labels[m.Name]
			if m.Name == "__name__" {
				value = one.name
			}
			if !m.Matches(value) {
				continue next
			}
		}
		return true
	}
	return false
}

var (
	sample = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? \S+$`)
	label  = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
)

func scrape(t *testing.T, p *harness.Process) []series {
	t.Helper()
	resp, err := http.Get("http://" + p.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	var all []series
	for _, m := range sample.FindAllStringSubmatch(string(page), -1) {
		s := series{m[1], map[string]string{}}
		for _, l := range label.FindAllStringSubmatch(m[2], -1) {
			s.labels[l[1]] = l[2]
		}
		all = append(all, s)
	}
	return all
}

func alertExpressions(t *testing.T) []string {
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	content, err := os.ReadFile("../../compose/monitoring/alerts.yaml")
	if err == nil {
		err = yaml.Unmarshal(content, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			list = append(list, r.Expr)
		}
	}
	return list
}

func dashboardExpressions(t *testing.T) []string {
	var file struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	content, err := os.ReadFile("../../compose/monitoring/dashboard.json")
	if err == nil {
		err = json.Unmarshal(content, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for _, p := range file.Panels {
		for _, target := range p.Targets {
			list = append(list, target.Expr)
		}
	}
	return list
}

// certificate writes the certificate and the key of net/http/httptest to files.
func certificate(t *testing.T) (cert, key string) {
	t.Helper()
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	private, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	cert, key = filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	for path, block := range map[string]*pem.Block{
		cert: {Type: "CERTIFICATE", Bytes: s.Certificate().Raw}, key: {Type: "PRIVATE KEY", Bytes: private},
	} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cert, key
}

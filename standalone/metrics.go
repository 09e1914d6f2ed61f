package standalone

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// metrics returns the metrics of om and the datanodes, which the gateway shows with its own.
func (c *Cluster) metrics() prometheus.Gatherers {
	return prometheus.Gatherers{named("om", c.om.metrics), prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		var all prometheus.Gatherers
		for _, d := range c.nodes.all() {
			all = append(all, named(d.name, d.Metrics()))
		}
		return all.Gather()
	})}
}

// remoteMetrics returns the metrics that another process serves. The result is empty while that
// process does not answer.
func (c *Cluster) remoteMetrics(address func() string, token string) prometheus.Gatherer {
	dial := func(ctx context.Context, _, to string) (net.Conn, error) { return c.opts.Host.Network.Dial(ctx, to) }
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second) // om may wait for a silent disk
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, pages(address())+"/metrics", nil)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return nil, nil
		}
		defer resp.Body.Close()
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(resp.Body)
		return slices.Collect(maps.Values(families)), err
	})
}

// named returns the metrics of one server with its name in the label "server", because several servers
// export the same ones. It leaves out those of the process, which the gateway exports too.
func named(server string, from prometheus.Gatherer) prometheus.Gatherer {
	label := "server"
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := from.Gather()
		families = slices.DeleteFunc(families,
			func(f *dto.MetricFamily) bool { return !strings.HasPrefix(f.GetName(), "ozone_") })
		for _, f := range families {
			for _, m := range f.Metric { // labels are in the order of their names
				at, _ := slices.BinarySearchFunc(m.Label, label,
					func(l *dto.LabelPair, name string) int { return strings.Compare(l.GetName(), name) })
				m.Label = slices.Insert(slices.Clone(m.Label), at, &dto.LabelPair{Name: &label, Value: &server})
			}
		}
		return families, err
	})
}

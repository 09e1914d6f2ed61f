package standalone

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// metrics returns the metrics of om and the datanodes, which the gateway shows with its own.
func (c *Cluster) metrics() prometheus.Gatherers {
	return prometheus.Gatherers{c.om.metrics, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		var all prometheus.Gatherers
		for _, d := range c.nodes.all() {
			all = append(all, withServerLabel(d.name, d.Metrics()))
		}
		return all.Gather()
	})}
}

// metricsTimeout is how long an om may take for its metrics. It may have to wait for a silent disk.
const metricsTimeout = 5 * time.Second

// metricsOfOM returns the metrics of the om at an RPC address, and nothing if that om does not answer.
func (c *Cluster) metricsOfOM(address string, adminKey []byte) ([]*dto.MetricFamily, error) {
	ctx, cancel := context.WithTimeout(context.Background(), metricsTimeout)
	defer cancel()
	om := rpc.NewClient(address, rpc.ClientOptions{Key: adminKey, Dial: c.opts.Host.Network.Dial, Conns: 1})
	defer om.Close()
	text := &wrapperspb.BytesValue{}
	if err := om.Call(ctx, "om.Metrics", &emptypb.Empty{}, text); err != nil {
		return nil, nil
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text.Value))
	return slices.Collect(maps.Values(families)), err
}

// metrics returns the metrics of whichever om runs at the time.
func (p *journalOM) metrics(adminKey []byte) prometheus.GathererFunc {
	return func() ([]*dto.MetricFamily, error) {
		p.mu.Lock()
		address := p.rpcAddress
		p.mu.Unlock()
		return p.c.metricsOfOM(address, adminKey)
	}
}

// metricsOfOMs returns the metrics of all oms of the cluster. Only the leader knows the health of the store, and
// Prometheus may ask any machine.
func (m *clusterMember) metricsOfOMs() ([]*dto.MetricFamily, error) {
	all := make(prometheus.Gatherers, len(m.role.OMs))
	var asking sync.WaitGroup
	for i, address := range m.role.OMAddresses(m.Topology) {
		asking.Go(func() {
			families, err := m.c.metricsOfOM(address, m.AdminKey)
			answer := func() ([]*dto.MetricFamily, error) { return families, err }
			all[i] = withServerLabel(m.role.OMs[i].ID, prometheus.GathererFunc(answer))
		})
	}
	asking.Wait()
	return all.Gather()
}

// withServerLabel adds the label "server" to the metrics of one server, to tell them from the same metrics of other
// servers. It keeps only the metrics named ozone_*. The rest describe the process, and the gateway already exports
// them.
func withServerLabel(server string, from prometheus.Gatherer) prometheus.Gatherer {
	label := "server"
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := from.Gather() // a Gatherer returns what it could collect, even with an error
		families = slices.DeleteFunc(families,
			func(f *dto.MetricFamily) bool { return !strings.HasPrefix(f.GetName(), "ozone_") })
		for _, f := range families {
			for _, m := range f.Metric { // the labels must stay sorted by name
				at, _ := slices.BinarySearchFunc(m.Label, label,
					func(l *dto.LabelPair, name string) int { return strings.Compare(l.GetName(), name) })
				m.Label = slices.Insert(slices.Clone(m.Label), at, &dto.LabelPair{Name: &label, Value: &server})
			}
		}
		return families, err
	})
}

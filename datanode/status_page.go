package datanode

import (
	_ "embed"
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/internal/webui"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

//go:embed status_page.html
var statusHTML string

// maxShown is how many replicas and shards the page lists.
const maxShown = 200

// statusPage returns the handler of the page with the disks and containers.
func (s *Server) statusPage() http.HandlerFunc {
	page := webui.NewPage(statusHTML)
	return func(w http.ResponseWriter, _ *http.Request) { page.Write(w, s.status()) }
}

// status returns the data of the page.
func (s *Server) status() map[string]any {
	containers, _, _ := s.store.Reports(sinceBeginning)
	slices.SortStableFunc(containers, func(a, b *dnpb.ContainerReport) int {
		return strings.Compare(b.State.String(), a.State.String()) // reverse alphabetical: UNHEALTHY comes first
	})
	notReady := ""
	if err := s.Ready(); err != nil {
		notReady = err.Error()
	}
	return map[string]any{
		"Node": s.id.node, "Cluster": s.joinedCluster(), "Host": s.host, "Address": s.rpcAddr, "NotReady": notReady,
		"Version": version.Get().Version, "Disks": s.store.Disks(), "Total": len(containers),
		"Containers": containers[:min(len(containers), maxShown)],
		"Kind":       func(shard uint32) string { return dnpb.Shard(shard).String() },
	}
}

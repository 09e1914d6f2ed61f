package om

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/internal/webui"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

//go:embed page.html
var pageSource string

// shownContainers is how many containers the page shows: the newest ones.
const shownContainers = 50

// webHandler serves the page at / beside health, metrics and configuration.
func (s *Server) webHandler() http.Handler {
	mux := daemon.DebugMux(daemon.DebugOptions{
		Ready: s.Ready, Registry: s.metrics.registry, Conf: s.cfg.WriteSettingsXML, Pprof: s.cfg.Pprof,
		Secure: s.cfg.Secure,
	})
	mux.HandleFunc("GET /api/status", s.serveStatus)
	content := webui.NewPage(pageSource)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		p, err := s.page(r.Context())
		if err != nil {
			http.Error(w, "The page cannot be shown now: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		content.Write(w, p)
	})
	return daemon.Guard(mux, daemon.Access{
		Secure:        s.cfg.Secure,
		Token:         adminkey.PagesToken(s.adminKey),
		PublicMetrics: s.cfg.PublicMetrics,
		Hosts:         s.cfg.WebHosts,
	})
}

// page holds the data for the template. It is this om's own view, so on a follower it may be slightly out
// of date.
type page struct {
	ID, ClusterID, Version string
	Leading, Secure        bool
	Stats                  raftnode.Stats
	Roles                  []*ompb.Role
	Nodes                  []*ompb.NodeInfo
	Containers             []*ompb.ContainerInfo // with addresses of datanodes instead of ids
	MoreContainers         bool
	Health                 []pageHealth    // of the containers; only on the leader
	Problems               []*ompb.Problem // of the cluster
	FreeForObjects         uint64          // bytes of objects that still fit
	Free, Used             uint64          // bytes, of all datanodes
	MayFail                string          // in a sentence
	HealthyNodes           int
	At                     string
}

type pageHealth struct {
	Name, Class string
	Count       uint64
}

// page collects the data for om's web page. After an error, the page is incomplete.
func (s *Server) page(ctx context.Context) (*page, error) {
	if !s.isOpen() {
		return nil, errors.New(s.member.Status())
	}
	result := s.newPage()
	err := s.addStorageToPage(result)
	result.setStatus(s.statusOrOutage(ctx))
	return result, err
}

// newPage returns a web page that describes this om and its raft group. On the leader, the page also counts the
// containers by health.
func (s *Server) newPage() *page {
	_, leading := s.node.Leading()
	result := &page{
		ID:      s.cfg.ID,
		Leading: leading,
		Stats:   s.node.Stats(),
		Secure:  s.cfg.Secure,
		Version: version.Get().Version,
		At:      time.Now().UTC().Format(time.RFC3339),
	}
	for _, role := range s.node.Roles() {
		result.Roles = append(result.Roles, membership.RoleOf(s.withAddress(role)))
	}
	if leader := s.currentTerm(); leader != nil {
		result.Health = pageHealths(leader.repair.Status().ByHealth)
	}
	return result
}

// addStorageToPage adds the cluster's id, its datanodes, their free space and the newest containers to a web page.
func (s *Server) addStorageToPage(result *page) error {
	_, result.Free = fleet.Space(s.view.Nodes())
	return s.node.View(func(tx *table.Txn) error {
		result.ClusterID = state.ClusterID(tx)
		for _, node := range table.Nodes.Scan(tx, nil, nil) {
			s.addHeartbeatFacts(node)
			result.addDatanode(node)
		}
		result.Containers, result.MoreContainers = newestContainers(tx)
		for _, container := range result.Containers {
			s.prepareForDisplay(container)
		}
		return nil
	})
}

// newestContainers returns up to shownContainers containers, the newest first. hasMore says that there are older ones.
func newestContainers(tx *table.Txn) (newest []*ompb.ContainerInfo, hasMore bool) {
	for _, container := range table.Containers.Scan(tx, nil, nil) { // oldest first
		newest = append(newest, container)
		if len(newest) > shownContainers {
			newest = newest[1:]
			hasMore = true
		}
	}
	slices.Reverse(newest)
	return newest, hasMore
}

// prepareForDisplay fills in a container's size. It also replaces the ids of the container's datanodes with their
// addresses, where known, because an address means more to a person.
func (s *Server) prepareForDisplay(container *ompb.ContainerInfo) {
	container.UsedBytes, container.Blocks = s.view.Usage(container.Id, container.Nodes)
	for i, id := range container.Nodes {
		container.Nodes[i] = cmp.Or(s.view.Status(id).Node.GetAddress(), id)
	}
}

// setStatus copies the parts of the cluster's status that the page shows.
func (p *page) setStatus(status *ompb.ClusterStatus) {
	p.Problems = status.Problems
	p.FreeForObjects = status.RoomBytes
	p.MayFail = status.Safety.GetSummary()
}

// addDatanode adds a datanode to the table and the totals.
func (p *page) addDatanode(n *ompb.NodeInfo) {
	p.Nodes = append(p.Nodes, n)
	p.Used += n.Used
	if fleet.Health(n.Health) == fleet.Healthy {
		p.HealthyNodes++
	}
}

// Ago describes how long ago a time was.
func (*page) Ago(ns int64) string { return humanize.Time(time.Unix(0, ns)) }

// Usable returns the used and the free space, in bytes, without the data of other programs on the disks.
func (p *page) Usable() uint64 { return p.Used + p.Free }

// statusOrOutage returns the status of the cluster. If the status cannot be fetched, it returns a placeholder that
// lists the cause as a problem.
func (s *Server) statusOrOutage(ctx context.Context) *ompb.ClusterStatus {
	status, err := s.clusterStatus(ctx)
	if err == nil {
		return status
	}

	// While the oms have no leader, Outage says why and what to do, which helps more than err. Otherwise it is nil.
	cause := cmp.Or(s.member.Outage(), err)
	problem := problems.StatusUnknown.Of(cause.Error())
	return &ompb.ClusterStatus{Safety: safety.Unknown(), Problems: []*ompb.Problem{problem}}
}

// pageHealths returns the number of containers by health, with the CSS class that marks bad ones.
func pageHealths(counts map[string]uint64) (out []pageHealth) {
	for _, h := range evaluation.Healths() {
		n := counts[string(h)]
		if n == 0 {
			continue
		}
		class := "warn"
		switch h {
		case evaluation.Healthy, evaluation.Empty:
			class = ""
		case evaluation.Missing, evaluation.Unhealthy:
			class = "bad"
		}
		out = append(out, pageHealth{string(h), class, n})
	}
	return out
}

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

// page collects the data of om's web page. Of the containers, it has the newest shownContainers, the newest first.
func (s *Server) page(ctx context.Context) (*page, error) {
	if !s.isOpen() {
		return nil, errors.New(s.member.Status())
	}
	_, leading := s.node.Leading()
	p := &page{ID: s.cfg.ID, Leading: leading, Stats: s.node.Stats(), Secure: s.cfg.Secure,
		Version: version.Get().Version, At: time.Now().UTC().Format(time.RFC3339)}
	for _, r := range s.node.Roles() {
		p.Roles = append(p.Roles, membership.RoleOf(s.withAddress(r)))
	}
	if t := s.currentTerm(); t != nil {
		p.Health = pageHealths(t.repair.Status().ByHealth)
	}
	err := s.node.View(func(tx *table.Txn) error {
		p.ClusterID = state.ClusterID(tx)
		for _, n := range table.Nodes.Scan(tx, nil, nil) {
			s.addHeartbeatFacts(n)
			p.add(n)
		}
		for _, c := range table.Containers.Scan(tx, nil, nil) {
			p.Containers = append(p.Containers, c)
			if len(p.Containers) > shownContainers {
				p.Containers = p.Containers[1:]
				p.MoreContainers = true
			}
		}
		return nil
	})
	_, p.Free = fleet.Space(s.view.Nodes())
	slices.Reverse(p.Containers)
	for _, c := range p.Containers {
		c.UsedBytes, c.Blocks = s.view.Usage(c.Id, c.Nodes)
		for i, id := range c.Nodes {
			c.Nodes[i] = cmp.Or(s.view.Status(id).Node.GetAddress(), id)
		}
	}
	status := s.statusOrOutage(ctx)
	p.Problems = status.Problems
	p.FreeForObjects = status.RoomBytes
	p.MayFail = status.Safety.GetSummary()
	return p, err
}

// add adds a datanode to the table and the totals.
func (p *page) add(n *ompb.NodeInfo) {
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

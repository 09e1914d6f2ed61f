package om

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The oms have lost their metadata and began a new cluster. Clients must not take it for the old one without
// its objects.
func TestNewClusterWithOldDatanodes(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	list := &ompb.Request{Op: &ompb.Request_ListBuckets{ListBuckets: &ompb.ListBuckets{Volume: "s3u"}}}
	makeBucket(t, s)
	submit(t, s, list)

	old := newNode(t, s, "dn1")
	old.beat.ClusterId = "CID-old"
	old.heartbeat()
	if _, err := s.Submit(testContext(t), list); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("a listing: %v", err)
	}
	status := submit(t, s, &ompb.Request{Op: &ompb.Request_GetStatus{GetStatus: &ompb.GetStatus{}}}).GetStatus()
	found := func(p *ompb.Problem) bool { return p.Title == "1 datanode of another cluster" }
	if !slices.ContainsFunc(status.Problems, found) {
		t.Errorf("the status is %v", status.Problems)
	}
	s.current.Store(nil) // as in the term of the next leader
	if _, err := s.Submit(testContext(t), list); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("a listing before the first heartbeat of a term: %v", err)
	}
	startNodes(t, s, 1)
	submit(t, s, list)
	old.beat.ClusterId = "CID-old"
	old.heartbeat()
	submit(t, s, list)
}

// Followers of the new cluster refuse clients too, so the next leader does not wait for a heartbeat to find out.
func TestFollowersOfANewCluster(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g := newGroup(t)
		g.beat.ClusterId = "CID-old"
		old := g.beat
		g.withoutDatanode() // none
		g.form()
		for id, s := range g.servers {
			g.until(id+" answers the datanode", func() bool {
				response, _ := s.Heartbeat(testContext(t), old)
				return response.GetClusterId() != "" // a change can come before the cluster has its id
			})
			if err := s.checkMetadataNotLost(); !errors.Is(err, ozerr.Unavailable) {
				t.Errorf("%s: %v", id, err)
			}
		}
	})
}

// The machine of om was installed again, with one of three datanodes. Its new cluster is not without datanodes.
func TestNewClusterWithOneNewDatanode(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	own := startNodes(t, s, 1)[0]
	for _, id := range []string{"old1", "old2"} {
		submit(t, s, listVolumes)
		old := newNode(t, s, id)
		old.beat.ClusterId = "CID-old"
		old.heartbeat()
	}
	own.heartbeat()
	if _, err := s.Submit(testContext(t), listVolumes); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("a listing: %v", err)
	}
}

// Datanodes of another cluster do not stop a store that is in use, however many they are.
func TestStoreInUseWithForeignDatanodes(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	startNodes(t, s, 1)
	makeBucket(t, s)
	for _, id := range []string{"other1", "other2"} {
		other := newNode(t, s, id)
		other.beat.ClusterId = "CID-other"
		other.heartbeat()
	}
	submit(t, s, listVolumes)
}

var listVolumes = &ompb.Request{Op: &ompb.Request_ListVolumes{ListVolumes: &ompb.ListVolumes{}}}

// Only datanodes know whether the metadata of a starting om is outdated, or is empty because it was lost.
func TestClientsWaitForTheFirstDatanode(t *testing.T) {
	secret := &ompb.Request{Op: &ompb.Request_GetSecret{GetSecret: &ompb.GetSecret{}}}
	for name, c := range map[string]struct {
		beat    func(*dnpb.Heartbeat)
		answers bool
	}{
		"up to date": {func(*dnpb.Heartbeat) {}, true},
		"outdated":   {func(hb *dnpb.Heartbeat) { hb.Acknowledged = 1000 }, false},
		"lost":       {func(hb *dnpb.Heartbeat) { hb.ClusterId = "CID-old" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, _ := testConfig(t, t.TempDir())
			cfg.DatanodeWait = time.Nanosecond // clients wait longer than that
			s := openServer(t, cfg)
			defer closeServer(t, s)
			for _, req := range []*ompb.Request{listVolumes, secret} {
				if _, err := s.Submit(testContext(t), req); !errors.Is(err, ozerr.NotLeader) {
					t.Errorf("%T before the first heartbeat: %v", req.Op, err)
				}
			}
			submit(t, s, &ompb.Request{Op: &ompb.Request_ListNodes{ListNodes: &ompb.ListNodes{}}})
			n := newNode(t, s, "dn1")
			c.beat(n.beat)
			_, _ = s.Heartbeat(testContext(t), n.beat) // an outdated om refuses it
			if _, err := s.Submit(testContext(t), listVolumes); (err == nil) != c.answers {
				t.Errorf("after the first heartbeat: %v", err)
			}
		})
	}
}

func TestOperatorLetsAnOMServeWithoutDatanodes(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.DatanodeWait = time.Nanosecond
	s := openServer(t, cfg)
	defer closeServer(t, s)
	adopt := &ompb.AdoptDatanodes{WithoutDatanodes: true}
	submit(t, s, &ompb.Request{Op: &ompb.Request_AdoptDatanodes{AdoptDatanodes: adopt}})
	submit(t, s, listVolumes)
}

package om

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// How long a datanode may take to answer a probe, without and with a write to its disks.
const (
	probeTimeout      = 1500 * time.Millisecond
	writeProbeTimeout = 3 * time.Second
)

// answers is what the servers have said in a census.
type answers struct {
	oms    []membership.Standing
	silent map[string]bool // by the id of the server
}

// silentServers returns the ids of the servers that have not answered.
func (a answers) silentServers() (ids []string) {
	for id, silent := range a.silent {
		if silent {
			ids = append(ids, id)
		}
	}
	return ids
}

// mayFail returns how many disks, machines and racks may fail now, and what the servers have answered.
func (s *Server) mayFail(ctx context.Context, t *leaderState) (*ompb.Safety, answers, error) {
	began := time.Now()
	for attempt := 1; ; attempt++ {
		census, oms, err := s.takeCensus(ctx, t, withoutTestWrites)
		if err != nil {
			return nil, answers{}, err
		}
		// A container that received its first block during the census is unconfirmed, so a second census may be needed.
		result := census.MayFail()
		mayRepeat := attempt == 1 && time.Since(began) <= probeTimeout/3 // a slow census is not taken twice
		if mayRepeat && result.UnconfirmedContainers > 0 {
			continue
		}
		silent := map[string]bool{}
		for _, server := range census.Servers {
			silent[server.ID] = server.Condition == safety.Unconfirmed
		}
		return result, answers{oms, silent}, nil
	}
}

// mayFailForMetrics returns how many disks, machines and racks may fail now, or nil if this om does not lead.
func (s *Server) mayFailForMetrics() *ompb.Safety {
	t := s.currentTerm()
	if t == nil || !s.isOpen() {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, 2*probeTimeout)
	defer cancel()
	result, _, err := s.mayFail(ctx, t)
	if err != nil {
		return safety.Unknown()
	}
	return result
}

// checkStop answers CheckStop.
func (s *Server) checkStop(ctx context.Context, t *leaderState, req *ompb.CheckStop) (*ompb.Response, error) {
	var gateways []safety.Server
	var waiting sync.WaitGroup
	waiting.Go(func() { gateways = t.gateways.Await(ctx, t.since) })
	census, _, err := s.takeCensus(ctx, t, withTestWrites)
	waiting.Wait()
	if err != nil {
		return nil, err
	}
	census.AddGateways(gateways)
	census.UsableWithout = func(ids ...string) uint64 { return s.usableSpace(t, nil, ids...).Free }
	answer, err := census.MayStop(req.Names)
	return &ompb.Response{Result: &ompb.Response_StopAnswer{StopAnswer: answer}}, err
}

// The values for the parameter write of takeCensus.
const (
	withTestWrites    = true
	withoutTestWrites = false
)

// takeCensus asks all oms and datanodes, and then counts the copies. With write, all of them test their disks.
func (s *Server) takeCensus(ctx context.Context, t *leaderState,
	write bool) (c *safety.Census, oms []membership.Standing, err error) {
	nodes := t.nodes.All()
	c = &safety.Census{Servers: make([]safety.Server, len(nodes))}
	var asking sync.WaitGroup
	for i, n := range nodes {
		if n.Node.Id == ompb.BackupNode {
			c.Servers[i] = s.describeBackup(t)
			continue
		}
		asking.Go(func() {
			c.Servers[i] = s.probeDatanode(ctx, n.Node, &dnpb.ProbeRequest{Node: n.Node.Id, Term: t.term, Write: write})
		})
	}
	// testIndex is the log index of the test write, which every om with a working disk has applied.
	oms, testIndex, err := s.probeOMs(ctx, t, write)
	asking.Wait()
	if err != nil {
		return nil, nil, err
	}
	// A deposed leader would not know of the latest writes, so a majority must confirm that this om still leads.
	if err := s.node.ReadIndex(ctx); err != nil {
		return nil, nil, err
	} else if s.currentTerm() != t {
		return nil, nil, ozerr.New(ozerr.NotLeader, "leadership changed")
	}
	fresh := map[string]bool{} // the datanodes that have answered, and whose reports are therefore up to date
	for _, n := range c.Servers {
		fresh[n.ID] = n.Condition == safety.Good
	}
	// LeastReplicas(3) is how many of three replicas have acknowledged each block at least.
	if c.Data, err = t.repair.Copies(fresh, s.cfg.Blocks.LeastReplicas(3)); err != nil {
		return nil, nil, err
	}
	c.Services = append(c.Services, s.writeService(t, c.Servers), leaderService(oms))
	s.countOMs(c, oms, t.term, testIndex)
	if s.cfg.DiskSet != nil { // the store is one server with several disks
		set, err := s.cfg.DiskSet()
		if err != nil {
			return nil, nil, err
		}
		c.UseDisks(set)
	}
	return c, oms, nil
}

// probeOMs asks the oms. With write, it first logs an empty change and gives the followers time to apply it, because an
// idle om does not notice that its disk has failed. logged is the index that an om with a working disk has reached.
func (s *Server) probeOMs(ctx context.Context, t *leaderState,
	write bool) (oms []membership.Standing, logged uint64, err error) {
	if write && len(s.node.Roles()) > 1 {
		if _, err := s.node.Change(ctx, ompb.New(&ompb.ReleaseBlocks{})); err != nil {
			return nil, 0, err
		}
		logged = s.node.Applied()
	}
	behind := func(m membership.Standing) bool { return keepsUp(m, t.term) && m.Info.Applied < logged }
	began := time.Now()
	for {
		oms = s.member.Standings(ctx)
		if !slices.ContainsFunc(oms, behind) || time.Since(began) >= writeProbeTimeout {
			return oms, logged, nil
		}
		if !ticks.Sleep(ctx, 50*time.Millisecond) {
			return oms, logged, nil
		}
	}
}

// probeDatanode describes a datanode. The datanode counts as good only if it answers a probe now, because
// its last heartbeat may be from just before it was stopped.
func (s *Server) probeDatanode(ctx context.Context, n *commonpb.Node, req *dnpb.ProbeRequest) safety.Server {
	st := s.view.Status(n.Id)
	host, _, _ := net.SplitHostPort(n.Address) // after an error, host is "", which matches no name
	server := safety.Server{ID: n.Id, Kind: safety.Datanode, Title: fmt.Sprintf("datanode %s (%s)", n.Host, n.Id),
		Names: []string{n.Id, n.Host, n.Address, host}, Machine: fleet.DomainOf(n).Machine, Rack: knownRack(n)}
	// Just after om's start, a running datanode looks stale until its first heartbeat.
	justStarted := s.view.Now().Sub(s.view.Listening()) < s.cfg.Placement.StaleAfter
	if st.Health == fleet.Healthy || justStarted {
		server.Condition = safety.Unconfirmed
		if resp, err := s.probe(ctx, n.Address, req); err == nil {
			server.Condition = safety.Good
			server.Names = append(server.Names, resp.Hostname)
		}
		st = s.view.Status(n.Id) // the probe has brought a new heartbeat
	}
	server.BootID = st.Machine // the view identifies a machine by its boot id
	for _, d := range st.Disks {
		server.Disks = append(server.Disks, safety.Disk{Path: d.Path, Device: d.Device})
	}
	return server
}

func (s *Server) probe(ctx context.Context, address string, req *dnpb.ProbeRequest) (*dnpb.ProbeResponse, error) {
	timeout := probeTimeout
	if req.Write {
		timeout = writeProbeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client := rpc.NewClient(address, rpc.ClientOptions{Dial: s.cfg.Raft.Network.Dial, Key: s.admin, Conns: 1})
	defer client.Close()
	resp := &dnpb.ProbeResponse{}
	return resp, client.Call(ctx, "dn.Probe", req, resp)
}

// knownRack returns the rack of a server, "" if none is configured.
func knownRack(n *commonpb.Node) string {
	if rack := fleet.DomainOf(n).Rack; rack != fleet.DefaultRack {
		return rack
	}
	return ""
}

// leastReplicas returns how many datanodes a write with the default replication needs.
func (s *Server) leastReplicas() int {
	if factor := s.cfg.Blocks.Replication; s.view.Copies(factor) == factor {
		return s.cfg.Blocks.LeastReplicas(factor)
	}
	return 1 // a mirror
}

// writeService describes for a census what uploads need: how many datanodes, which ones take new blocks, and which ones
// work but are full.
func (s *Server) writeService(t *leaderState, datanodes []safety.Server) safety.Service {
	replicas := safety.Group{Need: s.leastReplicas(), Wanted: t.blocks.NodesPerWrite()}
	service := safety.Service{Group: replicas, Outage: "Too few disks could take new objects, so uploads would fail."}
	service.AcrossMachines = s.cfg.Blocks.AcrossMachines && s.cfg.Blocks.Replication > 1
	for _, n := range datanodes {
		if s.view.AllUsable([]string{n.ID}, s.cfg.Blocks.MinFree) {
			service.Copies = append(service.Copies, safety.Copy{Server: n.ID, Condition: safety.Good})
		} else if s.view.AllUsable([]string{n.ID}, fleet.EvenIfFull) {
			service.Full = append(service.Full, safety.Copy{Server: n.ID})
		}
	}
	return service
}

// leaderService returns the oms that would take changes as the leader. An om with a full disk only votes.
func leaderService(oms []membership.Standing) safety.Service {
	var withSpace []string
	for _, m := range oms {
		hasSpace := m.Disk == "" // Disk says what is wrong with the disk
		if m.Voter && hasSpace {
			withSpace = append(withSpace, "om "+m.ID)
		}
	}
	return safety.Service{Group: safety.Group{Copies: safety.GoodCopies(withSpace), Need: 1},
		Outage: "No metadata server with space on its disk would be left, so changes would fail."}
}

// countOMs adds the oms to a census. A committed entry may be on only a bare majority of the oms, so a
// majority must survive. An om counts as good if it follows this leader in term, and has applied the log up to
// testIndex.
func (s *Server) countOMs(c *safety.Census, oms []membership.Standing, term, testIndex uint64) {
	voters := 0
	for _, m := range oms {
		address := s.withAddress(m.Role).RPCAddress
		host, _, _ := net.SplitHostPort(cmp.Or(address, m.RaftAddress)) // after an error, "" matches no name
		location := m.Info.GetPlace()
		node := &commonpb.Node{Host: location.GetHostname(), Address: address}
		s.racks.Locate(node)
		server := safety.Server{ID: "om " + m.ID, Kind: safety.OM, Title: "metadata server " + m.ID,
			Names: []string{m.ID, address, host, node.Host}, BootID: cmp.Or(m.Info.GetBootId(), node.Host),
			Machine: m.Machine, Rack: knownRack(node)}
		if location != nil {
			server.Disks = []safety.Disk{{Path: location.Directory, Device: location.Device}}
		}
		isUpToDate := keepsUp(m, term) && m.Info.Applied >= testIndex
		if m.ID == s.cfg.ID || isUpToDate {
			server.Condition = safety.Good
		}
		if m.Voter {
			voters++
			// A copy never counts as better than its server, so Good is right even for an om that is behind.
			c.Metadata.Copies = append(c.Metadata.Copies, safety.Copy{Server: server.ID, Condition: safety.Good})
		}
		c.Servers = append(c.Servers, server)
	}
	c.Metadata.Need = voters/2 + 1
	c.Metadata.Wanted = len(oms)
}

// keepsUp reports whether an om follows the leader of a term, has a vote, and could take over at once.
func keepsUp(m membership.Standing, term uint64) bool {
	if !m.Answers || m.Differs != "" {
		return false
	}
	return m.Info.GetCaughtUp() && m.Info.GetTerm() == term
}

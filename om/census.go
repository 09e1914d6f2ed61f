package om

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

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

// faultTolerance probes all servers, and returns how many disks, machines and racks may fail now without a loss of
// data. It also returns the answers to the probes.
func (s *Server) faultTolerance(ctx context.Context, leader *leaderState) (*ompb.Safety, answers, error) {
	began := time.Now()
	tolerance, probed, err := s.measureFaultTolerance(ctx, leader)
	if err != nil {
		return nil, answers{}, err
	}

	// If a container receives its first block during the probes, no datanode has confirmed its copies yet. A second
	// measurement clears up that false alarm, but is worth the wait only if the first one was quick.
	wasQuick := time.Since(began) <= probeTimeout/3
	if tolerance.UnconfirmedContainers > 0 && wasQuick {
		return s.measureFaultTolerance(ctx, leader)
	}
	return tolerance, probed, nil
}

// measureFaultTolerance takes one census, which is a survey of the working servers and the copies that they hold. It
// returns how many failures the store would survive, and which servers have answered.
func (s *Server) measureFaultTolerance(ctx context.Context, leader *leaderState) (*ompb.Safety, answers, error) {
	census, oms, err := s.takeCensus(ctx, leader, withoutTestWrites)
	if err != nil {
		return nil, answers{}, err
	}
	tolerance := census.MayFail()

	silent := map[string]bool{}
	for _, server := range census.Servers {
		silent[server.ID] = server.Condition == safety.Unconfirmed
	}
	return tolerance, answers{oms: oms, silent: silent}, nil
}

// faultToleranceForMetrics returns how many disks, machines and racks may fail now, or nil if this om does not lead.
func (s *Server) faultToleranceForMetrics() *ompb.Safety {
	t := s.currentTerm()
	if t == nil || !s.isOpen() {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, 2*probeTimeout)
	defer cancel()
	result, _, err := s.faultTolerance(ctx, t)
	if err != nil {
		return safety.Unknown()
	}
	return result
}

// checkStop tells an operator whether the servers in req.Names can be stopped now without making data or a service
// unavailable. It decides on the basis of a census: a fresh survey of which servers work, and which copies they hold.
func (s *Server) checkStop(ctx context.Context, leader *leaderState, req *ompb.CheckStop) (*ompb.Response, error) {
	// takeCensus probes only oms and datanodes. Meanwhile, wait for the running gateways to announce themselves.
	var gateways []safety.Server
	var wg sync.WaitGroup
	wg.Go(func() { gateways = leader.gateways.Await(ctx, leader.since) })
	census, _, err := s.takeCensus(ctx, leader, withTestWrites)
	wg.Wait()
	if err != nil {
		return nil, err
	}

	census.AddGateways(gateways)
	census.UsableWithout = func(stopped ...string) uint64 {
		return s.usableSpace(leader, nil /* default redundancy */, stopped...).Free
	}
	answer, err := census.MayStop(req.Names)
	return &ompb.Response{Result: &ompb.Response_StopAnswer{StopAnswer: answer}}, err
}

// The values for the parameter testWrites of takeCensus.
const (
	withTestWrites    = true
	withoutTestWrites = false
)

// takeCensus probes all oms and datanodes, and returns a census: which servers work right now, and which of them the
// data, the metadata and new writes depend on. It also returns the answers of the oms. If testWrites is set, each
// server has to prove that it can write to its disks.
func (s *Server) takeCensus(ctx context.Context, leader *leaderState,
	testWrites bool) (*safety.Census, []membership.Standing, error) {
	awaitDatanodes := s.startDatanodeProbes(ctx, leader, testWrites)
	oms, testIndex, err := s.probeOMs(ctx, leader, testWrites)
	datanodes := awaitDatanodes()
	if err != nil {
		return nil, nil, err
	}
	// A deposed leader would not know of the latest writes.
	if err := s.confirmLeadership(ctx, leader); err != nil {
		return nil, nil, err
	}

	containers, err := s.findContainerCopies(leader, datanodes)
	if err != nil {
		return nil, nil, err
	}
	census := &safety.Census{
		Servers:  datanodes,
		Data:     containers,
		Services: []safety.Service{s.uploadService(leader, datanodes), leadershipService(oms)},
	}
	s.addOMsToCensus(census, oms, leader.term, testIndex)

	if s.cfg.DiskSet != nil { // the store is one server with several disks
		disks, err := s.cfg.DiskSet()
		if err != nil {
			return nil, nil, err
		}
		census.UseDisks(disks)
	}
	return census, oms, nil
}

// startDatanodeProbes begins to probe all registered datanodes in parallel. The returned function waits for the
// results.
func (s *Server) startDatanodeProbes(ctx context.Context, leader *leaderState,
	testWrites bool) (await func() []safety.Server) {
	registered := leader.nodes.All()
	results := make([]safety.Server, len(registered))
	var wg sync.WaitGroup
	for i, info := range registered {
		if info.Node.Id == ompb.BackupNode { // not a real datanode: it stands for the backup during a restore
			results[i] = s.describeBackup(leader)
			continue
		}
		wg.Go(func() {
			req := &dnpb.ProbeRequest{Node: info.Node.Id, Term: leader.term, Write: testWrites}
			results[i] = s.probeDatanode(ctx, info.Node, req)
		})
	}
	return func() []safety.Server {
		wg.Wait()
		return results
	}
}

// findContainerCopies returns for each container in use where its copies are, and how far they can be trusted.
// datanodes are the results of probing the datanodes just now.
func (s *Server) findContainerCopies(leader *leaderState, datanodes []safety.Server) ([]safety.Group, error) {
	hasFreshReport := map[string]bool{}
	for _, datanode := range datanodes {
		hasFreshReport[datanode.ID] = datanode.Condition == safety.Good
	}
	// A write succeeds once a quorum of the replicas has it, so the remaining replicas may lack blocks. Only the quorum
	// for three replicas is configurable. That of an erasure-coded container follows from its scheme.
	const replicationFactor = 3
	writeQuorum := s.cfg.Blocks.LeastReplicas(replicationFactor)
	return leader.repair.Copies(hasFreshReport, writeQuorum)
}

// probeOMs asks every om for its state, such as its raft term and how far it has applied the log.
//
// An idle om does not notice that its disk has failed. So if testWrites is set, probeOMs first commits a test entry,
// and gives the followers time to apply it. Every om with a working disk has then reached testIndex. Without a test
// entry, testIndex is 0.
func (s *Server) probeOMs(ctx context.Context, leader *leaderState,
	testWrites bool) (oms []membership.Standing, testIndex uint64, err error) {
	if testWrites && len(s.node.Roles()) > 1 {
		noOp := ompb.New(&ompb.ReleaseBlocks{}) // releases no blocks, and so changes nothing
		if _, err := s.node.Change(ctx, noOp); err != nil {
			return nil, 0, err
		}
		testIndex = s.node.Applied()
	}

	isWorthWaitingFor := func(om membership.Standing) bool {
		return isHealthyFollower(om, leader.term) && om.Info.Applied < testIndex
	}
	began := time.Now()
	for {
		oms = s.member.Standings(ctx)
		if !slices.ContainsFunc(oms, isWorthWaitingFor) || time.Since(began) >= writeProbeTimeout {
			return oms, testIndex, nil
		}
		if !ticks.Sleep(ctx, 50*time.Millisecond) {
			return oms, testIndex, nil
		}
	}
}

// probeDatanode finds out whether a datanode works right now, and describes where it runs. Heartbeats alone cannot
// tell, because the last one may be from just before the datanode was stopped.
//
// The resulting Condition is Good if the datanode answers the probe, and Unconfirmed if it does not. A datanode whose
// heartbeats have ceased is Gone, and is not probed.
func (s *Server) probeDatanode(ctx context.Context, node *commonpb.Node, req *dnpb.ProbeRequest) safety.Server {
	reported := s.view.Status(node.Id)
	host, _, _ := net.SplitHostPort(node.Address) // after an error, host is "", which matches no name
	server := safety.Server{
		ID:        node.Id,
		Kind:      safety.Datanode,
		Title:     fmt.Sprintf("datanode %s (%s)", node.Host, node.Id),
		Names:     []string{node.Id, node.Host, node.Address, host}, // by which an operator may refer to it
		Machine:   fleet.DomainOf(node).Machine,
		Rack:      knownRack(node),
		Condition: safety.Gone,
	}

	// Just after om's start, a running datanode may not have sent its first heartbeat yet.
	omJustStarted := s.view.Now().Sub(s.view.ListeningSince()) < s.cfg.Placement.StaleAfter
	if reported.Health == fleet.Healthy || omJustStarted {
		server.Condition = safety.Unconfirmed
		if resp, err := s.probe(ctx, node.Address, req); err == nil {
			server.Condition = safety.Good
			server.Names = append(server.Names, resp.Hostname)
		}
		// A datanode sends a fresh heartbeat before it answers a probe, so read its report again.
		reported = s.view.Status(node.Id)
	}

	server.BootID = reported.BootID
	for _, disk := range reported.Disks {
		server.Disks = append(server.Disks, safety.Disk{Path: disk.Path, Device: disk.Device})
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
	client := rpc.NewClient(address, rpc.ClientOptions{Dial: s.cfg.Raft.Network.Dial, Key: s.adminKey, Conns: 1})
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
	factor := s.cfg.Blocks.Replication
	copiesKept := s.view.Copies(factor)
	if isTwoDiskMirror := copiesKept != factor; isTwoDiskMirror {
		// Only a mirror of two disks keeps fewer copies than configured. It accepts writes as long as one disk works.
		return 1
	}
	return s.cfg.Blocks.LeastReplicas(factor)
}

// uploadService describes which datanodes can take uploads, and how many of them an upload needs. From this, package
// safety works out whether uploads would go on if some servers were stopped.
func (s *Server) uploadService(leader *leaderState, datanodes []safety.Server) safety.Service {
	minNodesAfterFailures := s.leastReplicas()
	nodesPerNormalUpload := leader.blocks.NodesPerWrite()

	// Each datanode is listed as the copy of a new object that it would hold. Full datanodes get a list of their own,
	// because an upload may write fewer copies if datanodes are down, but not if they are merely full.
	var writable, full []safety.Copy
	for _, datanode := range datanodes {
		thisNode := []string{datanode.ID}
		if s.view.AllUsable(thisNode, s.cfg.Blocks.MinFree) {
			writable = append(writable, safety.Copy{Server: datanode.ID, Condition: safety.Good})
		} else if lacksOnlySpace := s.view.AllUsable(thisNode, fleet.EvenIfFull); lacksOnlySpace {
			full = append(full, safety.Copy{Server: datanode.ID})
		}
	}

	return safety.Service{
		Group:          safety.Group{Copies: writable, Need: minNodesAfterFailures, Wanted: nodesPerNormalUpload},
		Full:           full,
		Outage:         "Too few disks could take new objects, so uploads would fail.",
		AcrossMachines: s.cfg.Blocks.AcrossMachines && s.cfg.Blocks.Replication > 1, // one copy cannot span machines
	}
}

// leadershipService describes the requirement that at least one voting om with free disk space keeps running. An om
// with a full disk can still vote, but as the leader it would refuse writes.
//
// Package safety models a service like replicated data: each server that can provide the service is one of its Copies.
func leadershipService(oms []membership.Standing) safety.Service {
	var possibleLeaders []string
	for _, om := range oms {
		hasSpace := om.DiskTrouble == ""
		if om.Voter && hasSpace {
			possibleLeaders = append(possibleLeaders, "om "+om.ID)
		}
	}
	return safety.Service{
		Group:  safety.Group{Copies: safety.GoodCopies(possibleLeaders), Need: 1},
		Outage: "No metadata server with space on its disk would be left, so changes would fail.",
	}
}

// addOMsToCensus adds each om to the census as a server, and each voting om also as a copy of the metadata. A follower
// counts as good only if it is in the leader's term, and has applied the log up to testIndex.
func (s *Server) addOMsToCensus(census *safety.Census, oms []membership.Standing, term, testIndex uint64) {
	var voters []string
	for _, om := range oms {
		server := s.locateOM(om)
		isLeader := om.ID == s.cfg.ID
		isUpToDate := isHealthyFollower(om, term) && om.Info.Applied >= testIndex
		if isLeader || isUpToDate {
			server.Condition = safety.Good
		}
		census.Servers = append(census.Servers, server)
		if om.Voter {
			voters = append(voters, server.ID)
		}
	}

	census.Metadata = safety.Group{
		// The census downgrades each copy to the condition of its server, so all copies can start out as good.
		Copies: safety.GoodCopies(voters),
		// A committed entry may be on only a bare majority of the oms, so a majority must survive.
		Need:   len(voters)/2 + 1,
		Wanted: len(oms),
	}
}

// locateOM describes an om by its names, and by the disk, machine and rack on which it runs. The caller sets the
// Condition.
func (s *Server) locateOM(om membership.Standing) safety.Server {
	rpcAddress := s.withAddress(om.Role).RPCAddress
	dialledHost, _, _ := net.SplitHostPort(cmp.Or(rpcAddress, om.RaftAddress)) // after an error, "" matches no name
	location := om.Info.GetPlace()                                             // nil if the om has not answered

	// The lookup of racks is made for datanodes, so it takes a Node, and stores the rack there.
	node := &commonpb.Node{Host: location.GetHostname(), Address: rpcAddress}
	s.racks.Locate(node)

	server := safety.Server{
		ID:      "om " + om.ID,
		Kind:    safety.OM,
		Title:   "metadata server " + om.ID,
		Names:   []string{om.ID, rpcAddress, dialledHost, node.Host},
		Machine: om.Machine,
		Rack:    knownRack(node),
		// Equal boot ids show that servers share a machine. Without a boot id, the host name has to do.
		BootID: cmp.Or(om.Info.GetBootId(), node.Host),
	}
	if location != nil {
		server.Disks = []safety.Disk{{Path: location.Directory, Device: location.Device}}
	}
	return server
}

// isHealthyFollower reports whether an om follows the leader of a term, has a vote, and could take over at once.
func isHealthyFollower(m membership.Standing, term uint64) bool {
	if !m.Answers || m.Differs != "" {
		return false
	}
	return m.Info.GetCaughtUp() && m.Info.GetTerm() == term
}

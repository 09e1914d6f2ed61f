package planner_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// store is a model of disks, on which the real placement, evaluation and planner work without any server. Each step of
// a plan is done at once, except that old copies are deleted only when there is nothing else to do.
type store struct {
	*testing.T
	random     *rand.Rand
	scheme     string // of all buckets
	disks      []*disk
	containers []*container
	balances   bool // the balancer runs
	isYoung    bool // all containers were closed too recently to be converted

	forecast planner.Forecast // of the last round
	refused  []*planner.Step  // their datanodes get no such order in the next round
	written  uint64           // bytes of all steps
	story    []string         // what has happened, for failures
}

type disk struct {
	id, machine    string
	capacity, used uint64
	dead           bool
	state          ompb.NodeState
}

type container struct {
	id     uint64
	bytes  uint64 // of its objects
	scheme ompb.Scheme
	nodes  []string
	copies []copyOf

	settled *evaluation.Container // the last description, if the container needed nothing and nothing has changed
}

// copyOf is a replica or a shard on a disk.
type copyOf struct {
	disk   *disk
	scheme ompb.Scheme
	shard  int
}

func (c *container) size(scheme ompb.Scheme) uint64 { return c.bytes / uint64(max(scheme.Data, 1)) }

func (d *disk) takesData() bool { return !d.dead && d.state == ompb.InService }

func (d *disk) domain() fleet.FailureDomain { return fleet.DomainOf(&commonpb.Node{Host: d.machine}) }

// free returns the bytes that the file system has left.
func (d *disk) free() uint64 { return d.capacity - d.used }

// status returns what the disk's datanode reports.
func (d *disk) status() fleet.Status {
	reserve := diskspace.Disk{Settings: diskspace.Defaults(), Capacity: d.capacity}.Threshold(diskspace.Reserve)
	return fleet.Status{
		ID: d.id, Node: &commonpb.Node{Id: d.id, Host: d.machine},
		Capacity: d.capacity, Used: d.used, Remaining: d.free() - min(d.free(), reserve),
	}
}

func (d *disk) space() diskspace.Datanode { return d.status().Space(diskspace.Defaults().UploadMargin) }

func (s *store) disk(id string) *disk {
	i := slices.IndexFunc(s.disks, func(d *disk) bool { return d.id == id })
	if i < 0 {
		s.Fatalf("there is no disk %q", id)
	}
	return s.disks[i]
}

// note records an event, after which all containers must be evaluated again.
func (s *store) note(format string, args ...any) {
	s.story = append(s.story, fmt.Sprintf(format, args...))
	for _, c := range s.containers {
		c.settled = nil
	}
}

// add adds a disk, whose name is that of its machine and a number.
func (s *store) add(machine string, capacity uint64) *disk {
	number := 1
	for _, d := range s.disks {
		if d.machine == machine {
			number++
		}
	}
	d := &disk{id: fmt.Sprint(machine, number), machine: machine, capacity: capacity, state: ompb.InService}
	s.disks = append(s.disks, d)
	s.note("add %s:%d", machine, capacity>>20)
	return d
}

// staying returns the disks that no operator has removed. With withDead, that includes the dead ones that hold data.
func (s *store) staying(withDead bool) (list []fleet.Candidate) {
	for _, d := range s.disks {
		if d.takesData() || (withDead && d.state == ompb.InService && s.needs(d)) {
			list = append(list, fleet.Candidate{ID: d.id, Domain: d.domain()})
		}
	}
	return list
}

func (s *store) needs(d *disk) bool {
	return slices.ContainsFunc(s.containers, func(c *container) bool { return slices.Contains(c.nodes, d.id) })
}

// policy returns what "ozone server" chooses for some disks: one disk has one copy, and two are a mirror.
func (s *store) policy(disks []fleet.Candidate) fleet.Policy {
	auto := func() ompb.Scheme { return fleet.AutoScheme(disks) }
	p := fleet.Policy{Scheme: ompb.ResolveScheme(ompb.ReplicationThree, s.scheme, "", auto), Replicas: 3, MinReplicas: 2}
	p.AcrossMachines = slices.ContainsFunc(s.disks, func(d *disk) bool { return d.machine != s.disks[0].machine })
	if !p.AcrossMachines {
		inService := slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool { return d.state != ompb.InService })
		p.Replicas = min(3, len(inService))
		p.MinReplicas = 1
	}
	return p
}

// usable returns the figure of the status.
func (s *store) usable() fleet.Usable {
	var nodes []fleet.Status
	for _, d := range s.disks {
		if d.takesData() {
			nodes = append(nodes, d.status())
		}
	}
	cluster := s.staying(false)
	return new(fleet.Estimator).Usable(s.policy(cluster), cluster, nodes, diskspace.Defaults().UploadMargin)
}

// placer returns a function that chooses the disks of the next container, while no disk joins or leaves.
func (s *store) placer() func() (ompb.Scheme, []fleet.Candidate) {
	d := fleet.Datanodes{Cluster: s.staying(false)}
	d.Working = len(d.Cluster)
	policy := s.policy(d.Cluster)
	var layout ompb.Scheme
	var ok bool
	return func() (ompb.Scheme, []fleet.Candidate) {
		before := len(d.Writable)
		d.Writable = d.Writable[:0]
		for _, n := range d.Cluster {
			if available := s.disk(n.ID).space().Available(diskspace.Upload); available > 0 {
				n.Remaining = uint64(available)
				d.Writable = append(d.Writable, n)
			}
		}
		if len(d.Writable) != before {
			layout, ok = policy.Layout(d)
		}
		if !ok {
			return layout, nil
		}
		return layout, policy.Place(layout, d, s.random.IntN)
	}
}

func (s *store) takesUploads() bool {
	_, chosen := s.placer()()
	return chosen != nil
}

// upload fills new containers until enough returns true, or an upload fails.
func (s *store) upload(enough func() bool) {
	for place := s.placer(); !enough(); {
		layout, chosen := place()
		if chosen == nil {
			return
		}
		size := ^uint64(0)
		for _, n := range chosen {
			size = min(size, n.Remaining, diskspace.LargestLog(s.disk(n.ID).capacity))
		}
		c := &container{id: uint64(len(s.containers) + 1), bytes: size * uint64(max(layout.Data, 1)), scheme: layout}
		s.random.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
		for i, n := range chosen {
			c.nodes = append(c.nodes, n.ID)
			s.write(c, s.disk(n.ID), layout, i)
		}
		s.containers = append(s.containers, c)
	}
}

func (s *store) objectBytes() (bytes uint64) {
	for _, c := range s.containers {
		bytes += c.bytes
	}
	return bytes
}

func newCopy(d *disk, scheme ompb.Scheme, shard int) copyOf {
	if scheme.Shards() == 0 {
		shard = 0
	}
	return copyOf{d, scheme, shard}
}

func (s *store) write(c *container, d *disk, scheme ompb.Scheme, shard int) {
	written := newCopy(d, scheme, shard)
	if slices.Contains(c.copies, written) {
		return
	}
	c.copies = append(c.copies, written)
	d.used += c.size(scheme)
}

func (s *store) erase(c *container, erased copyOf) {
	c.copies = slices.DeleteFunc(c.copies, func(other copyOf) bool { return other == erased })
	erased.disk.used -= c.size(erased.scheme)
}

// spare returns how many more members of a container can fail.
func (s *store) spare(c *container) int {
	alive := 0
	for _, id := range c.nodes {
		if !s.disk(id).dead {
			alive++
		}
	}
	return alive - max(c.scheme.Data, 1)
}

func (s *store) cluster() *planner.Cluster {
	facts := planner.Facts{Datanodes: map[string]planner.Datanode{}, Permanent: s.staying(true), Running: planner.NewLoad()}
	facts.Uploads = s.policy(facts.Permanent)
	facts.Replicas = facts.Uploads.Replicas
	for _, step := range s.refused {
		facts.Running.AddFailure(step.Container, step.Node, true)
	}
	for _, d := range s.disks {
		status := d.status()
		n := evaluation.Node{ID: d.id, Domain: d.domain(), Health: fleet.Healthy, State: d.state, HasReported: true,
			Free: status.Remaining}
		if d.dead {
			n.Health = fleet.Dead
		}
		facts.Datanodes[d.id] = planner.Datanode{Node: n, Address: status.Node, Space: d.space()}
	}
	return planner.NewCluster(facts)
}

// describe returns what om would know of a container, and whether that can change without an event or a step.
func describe(cluster *planner.Cluster, c *container) (_ *evaluation.Container, dependsOnSpace bool) {
	info := &ompb.ContainerInfo{Id: c.id, State: dnpb.ContainerState_CLOSED, Fenced: true, Nodes: slices.Clone(c.nodes),
		Encoding: c.scheme.Encoding()}
	out := &evaluation.Container{Info: info, Factor: cluster.Replicas, HasListedBlocks: true, SuspicionHasLasted: true,
		Domains: cluster.Domains(), Shards: make([]evaluation.Shard, c.scheme.Shards())}
	for _, held := range c.copies {
		position := slices.Index(c.nodes, held.disk.id)
		report := &dnpb.ContainerReport{State: dnpb.ContainerState_CLOSED, Blocks: 1, UsedBytes: c.size(held.scheme)}
		r := evaluation.Replica{Node: cluster.Datanodes[held.disk.id].Node, Report: report, Verified: true, Compared: true}
		r.Member = position >= 0 && held == newCopy(held.disk, c.scheme, position)
		shard := evaluation.Shard{Replica: r, Encoding: held.scheme.Encoding(), Number: held.shard}
		switch {
		case held.scheme.Shards() == 0:
			out.Replicas = append(out.Replicas, r)
		case r.Member:
			out.Shards[position] = shard
		default:
			out.Strays = append(out.Strays, shard)
		}
	}
	out.LeastExposure = cluster.LeastExposure(c.scheme)
	out.Goal.Scheme, dependsOnSpace = cluster.ChooseScheme(out, cluster.Uploads.Scheme, 0)
	out.Goal.Fits = out.Goal.Scheme != c.scheme && cluster.Fits(out, out.Goal.Scheme)
	return out, dependsOnSpace
}

// plan returns the steps of one round. With deletes, the grace period of all old copies is over.
func (s *store) plan(deletes bool) []*planner.Step {
	cluster := s.cluster()
	request := planner.Request{Unlimited: true}
	if s.balances {
		request.Balance = &planner.Balance{Offers: planner.NewOffers(), Threshold: 0.1, Bytes: 1 << 60}
	}
	offers := s.balances && cluster.IsUneven(0.1)
	for _, c := range s.containers {
		if c.settled != nil {
			if offers {
				request.Balance.Offers.Add(c.settled, evaluation.Verdict{Health: evaluation.Healthy})
			}
			continue
		}
		described, dependsOnSpace := describe(cluster, c)
		described.Goal.RecentlyClosed = s.isYoung
		f := planner.Finding{Container: *described, Verdict: evaluation.Evaluate(*described)}
		for _, a := range f.Verdict.Actions {
			if deletes && (a.Kind == evaluation.Delete || a.Kind == evaluation.Discard) {
				f.Deletions = append(f.Deletions, a)
			}
		}
		if offers {
			request.Balance.Offers.Add(described, f.Verdict)
		}
		if len(f.Verdict.Actions) > 0 || f.Verdict.Waits == evaluation.ForDatanodes {
			request.Findings = append(request.Findings, f)
		} else if f.Verdict.Health == evaluation.Healthy && f.Verdict.Waits == "" && !dependsOnSpace {
			c.settled = described
		}
	}
	s.forecast = cluster.TryRepairs(request.Findings)
	request.Forecast = s.forecast
	return cluster.Plan(request).Steps
}

// do carries out a step, and reports false if the datanode has refused it for lack of space.
func (s *store) do(step *planner.Step) bool {
	c := s.containers[step.Container-1]
	c.settled = nil
	scheme := ompb.SchemeOf(step.Encoding)
	if step.Adds() {
		d := s.disk(step.Node)
		kept := diskspace.Disk{Settings: diskspace.Defaults(), Capacity: d.capacity}.KeptFrom(diskspace.UrgentRepair)
		if step.Bytes+kept > d.free() {
			s.refused = append(s.refused, step)
			return false
		}
		s.write(c, d, scheme, step.Shard)
		s.written += step.Bytes
	}
	switch {
	case step.Converts:
	case step.Kind == evaluation.Copy:
		c.nodes = append(slices.DeleteFunc(c.nodes, func(id string) bool { return id == step.Replaces }), step.Node)
	case step.Kind == evaluation.Rebuild:
		c.nodes[step.Shard] = step.Node
	case step.Kind == evaluation.Remove:
		c.nodes = slices.DeleteFunc(c.nodes, func(id string) bool { return id == step.Node })
	case step.Kind == evaluation.Switch:
		c.scheme = scheme
		c.nodes = slices.Clone(step.Nodes)
	case step.Kind == evaluation.Delete, step.Kind == evaluation.Discard:
		s.erase(c, newCopy(s.disk(step.Node), scheme, step.Shard))
	default:
		s.fail("unexpected step %+v", step)
	}
	return true
}

// round plans and does one round, and reports whether there was a step. Work that is not urgent must not end uploads.
func (s *store) round(deletes bool) bool {
	tookUploads := s.takesUploads()
	steps := s.plan(deletes)
	isUrgent := slices.ContainsFunc(steps, func(step *planner.Step) bool {
		return step.Adds() && s.spare(s.containers[step.Container-1]) < 1
	})
	s.refused = nil
	hasDoneAny := false
	for _, step := range steps {
		hasDoneAny = s.do(step) || hasDoneAny
	}
	if tookUploads && !isUrgent && !s.takesUploads() {
		s.fail("work that is not urgent has ended the uploads")
	}
	for _, d := range s.disks {
		if d.state == ompb.Decommissioning && !s.needs(d) {
			d.state = ompb.Decommissioned
			s.note("# %s has left", d.id)
		}
	}
	return hasDoneAny
}

// settle makes rounds until nothing is left to do. The moves must come to an end.
func (s *store) settle() {
	var capacity uint64
	for _, d := range s.disks {
		capacity += d.capacity
	}
	s.story = append(s.story, "settle")
	s.written = 0
	for rounds := 0; s.round(false) || s.round(true) || s.round(false); rounds++ {
		if s.written > 4*capacity || rounds > 5000 {
			s.fail("the moves do not end")
		}
	}
	s.refused = nil
	s.plan(false) // for the forecast
}

func (s *store) fail(format string, args ...any) {
	s.Helper()
	s.Fatalf("%s\nscheme %s: %q\n%s\n%s", fmt.Sprintf(format, args...), s.scheme, s.story, s.use(), s.health())
}

package om

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/status"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shownMissing is how many unreadable objects the status names.
const shownMissing = 20

// shownSamples is how many points a chart of the used space has.
const shownSamples = 100

// Status returns the problems of the cluster and how full it is. Only the leader knows them; other oms
// return NotLeader.
func (s *Server) Status(ctx context.Context) (*ompb.ClusterStatus, error) {
	t, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	mayFail, answered, err := s.mayFail(ctx, t)
	if err != nil {
		return nil, err
	}
	report, err := t.repair.CompleteStatus()
	if err != nil {
		return nil, err
	}
	f := &status.Facts{
		Now:            time.Now(),
		OutOfService:   map[string]bool{},
		Leaving:        map[string]bool{},
		Left:           map[string]bool{},
		Silent:         answered.silent,
		Refusal:        t.blocks.CheckUploads(answered.silentServers()),
		Offsets:        map[string]time.Duration{},
		Replicas:       s.view.Copies(s.cfg.Blocks.Replication),
		Least:          s.leastReplicas(),
		MinFree:        s.cfg.Blocks.MinFree,
		Usable:         s.usableSpace(t, nil),
		Containers:     report.ByHealth,
		Safety:         mayFail,
		EnoughReported: report.LeaderReady,
		Encoding:       report.Encoding,
		Clock:          s.member.Clocks.Trouble(),
		Unconfirmed:    s.member.Clocks.Status().Late(),
		OpenTo:         s.openTo(),
		Unpatched:      !table.Patched(),
		Gateways:       t.gateways.Heard(),
		Growth:         s.growth.Rate(),
		Reported:       s.reports.Current(time.Now()),
		Jobs:           s.jobStatus(),
		UntilRebuild:   t.repair.UntilRebuild(answered.silent),
		UndoShortage:   s.history.Shortage(),
		UndoHeld:       s.history.Held(),
		SpaceTaken:     s.freeSpace().WaitsForOthers(),
		MassChanges:    s.history.MassChanges(),
		Freeing:        t.blocks.IsFreeing(s.expectedSpace(t, 0)),
		Balancing:      report.GetBalancer().GetRunning(),
		LateTasks:      s.tasks.Late(),
		OfCompose:      s.cfg.ScaledService,
		OfMachines:     s.cfg.Blocks.AcrossMachines,
		DisksNamed:     s.cfg.Raft.Journal != nil,
	}
	f.Backlogs = t.repair.Backlogs(f.UntilRebuild)
	_, _, f.OMFull = s.space.figures()
	if f.Backup, err = s.backupState(ctx, t, &ompb.GetBackupState{}); err != nil {
		return nil, err
	}
	if f.Space, err = s.measureUse(t); err != nil {
		return nil, err
	}
	s.describeOMs(answered.oms, f)
	s.describeForeignNodes(t, f)
	err = s.node.View(func(tx *table.Txn) error {
		s.describeStore(tx, f)
		f.Resyncs = resyncs(tx, t.jobs.Status(f.Now))
		f.Check = table.Check.Get(tx, nil)
		f.LackingKeys = t.keyUses.Lacking(tx, f.Gateways)
		f.Contradictions = t.blocks.Contradictions(tx)
		return nil
	})
	if err != nil {
		return nil, err
	}
	const presentObjects, pastVersions = false, true
	if f.Missing, f.MoreMissing, err = t.missingPaths(ctx, presentObjects); err != nil {
		return nil, err
	}
	// With many missing objects, past versions are left out: the search for them would read the row of every missing
	// object, which can take minutes.
	if !f.MoreMissing {
		if f.MissingPast, _, err = t.missingPaths(ctx, pastVersions); err != nil {
			return nil, err
		}
	}
	response := status.Assess(f)
	response.Notes = append(status.Limits(f.Datanodes, f.Gateways), s.keyNotes(t)...)
	response.Notes = append(response.Notes, status.OutOfService(f)...)
	response.History = s.growth.Samples(shownSamples)
	response.Copies = uint32(report.Orders)
	t.meter.Measure(time.Now(), response.Work)
	if s.problems != nil {
		s.problems.Observe(response)
	}
	return response, nil
}

// watchProblems begins to export and to log the problems of the status. Every om does that, so that neither an alert
// nor a log has a gap when the leader changes.
func (s *Server) watchProblems() {
	if s.cfg.Raft.Journal != nil { // a server with several disks knows more than its om, and outlives it
		return
	}
	s.problems = problems.NewWatch(s.log)
	s.metrics.registry.MustRegister(s.problems)
	s.wg.Go(func() { s.problems.Run(s.ctx, s.statusOrOutage) })
}

// missingPaths names the first objects that cannot be read. If past is set, it names past versions and parts instead.
func (t *leaderState) missingPaths(ctx context.Context, past bool) (paths []string, more bool, _ error) {
	if !t.repair.HasMissing(past) {
		return nil, false, nil
	}
	resp, err := t.repair.MissingObjects(ctx, &ompb.ListMissingObjects{Limit: shownMissing, Past: past})
	missing := resp.GetMissingObjects()
	for _, o := range missing.GetObjects() {
		paths = append(paths, "/"+bucketname.PathVolume(o.Volume, o.S3)+"/"+o.Bucket+"/"+o.Key)
	}
	return paths, len(missing.GetNext()) > 0, err
}

// getStatus answers GetStatus. A request for only the free space skips the expensive census, because
// any reader of a bucket can trigger such a request.
func (s *Server) getStatus(ctx context.Context, t *leaderState, req *ompb.GetStatus) (*ompb.ClusterStatus, error) {
	if req.TestDisks {
		_, _, err := s.takeCensus(ctx, t, withTestWrites)
		return &ompb.ClusterStatus{}, err
	}
	if req.RoomFor == nil {
		return s.Status(ctx)
	}
	usable := s.usableSpace(t, req.RoomFor)
	return &ompb.ClusterStatus{RoomBytes: usable.Free, RoomWhenEmptyBytes: usable.Capacity}, nil
}

// usableSpace returns the space on the datanodes that take blocks now, apart from those with the ids in without. A nil
// redundancy stands for the default. Freed blocks and history that may be evicted count as free.
func (s *Server) usableSpace(t *leaderState, redundancy *ompb.ReplicationConfig, without ...string) fleet.Usable {
	working := slices.DeleteFunc(s.view.Nodes(), func(n fleet.Status) bool {
		takesBlocks := n.Health == fleet.Healthy && t.nodes.State(n.ID) == ompb.InService
		return !takesBlocks || slices.Contains(without, n.ID)
	})
	return t.blocks.Usable(s.withReclaimable(t, working), redundancy)
}

// describeStore adds the facts that come from the tables: the registered datanodes, the last recovery, the secrets that
// cannot be decrypted, and the size of all buckets.
func (s *Server) describeStore(tx *table.Txn, f *status.Facts) {
	for _, n := range table.Nodes.Scan(tx, nil, nil) {
		id := n.GetNode().GetId()
		if id == ompb.BackupNode {
			continue
		}
		st := s.view.Status(id)
		if st.Node == nil { // it has sent no heartbeat to this om
			st.Node = n.Node
		}
		f.Datanodes = append(f.Datanodes, st)
		f.OutOfService[id] = n.State() != ompb.InService
		f.Leaving[id] = n.State() == ompb.Decommissioning || n.State() == ompb.Decommissioned
		f.Left[id] = n.State() == ompb.Decommissioned
		f.Offsets[id] = s.member.DatanodeOffset(id)
	}
	f.Backups = backupHolders
	if id := state.Recovery(tx); id > 0 {
		f.Recovered = time.UnixMicro(int64(id)) // the id of a recovery is its time
	}
	if s.cfg.Secure {
		f.Unreadable = s.secrets.Sealer.Unreadable(tx)
	}
	f.Stored, f.Objects = state.TotalUsage(tx)
	f.Past = s.history.PastBytes(tx)
}

// describeForeignNodes adds the datanodes that follow other metadata: those that could be adopted, and all others.
func (s *Server) describeForeignNodes(t *leaderState, f *status.Facts) {
	restored := s.restoredStore()
	for _, n := range s.foreign.list() {
		isFromBeforeRecovery := n.ClusterId == t.identity.Cluster && n.Recovery < t.identity.Recovery
		if isFromBeforeRecovery && !restored.isOriginal(n.Heartbeat) {
			f.Unadopted = append(f.Unadopted, describeNode(n.Node))
		} else {
			f.Foreign = append(f.Foreign, fmt.Sprintf("%s: %v", describeNode(n.Node), identityOf(n.Heartbeat)))
		}
	}
	f.Unused = s.checkFollowed() // why this om's metadata is not in use, or nil
}

func (s *Server) describeOMs(oms []membership.Standing, f *status.Facts) {
	for _, m := range oms {
		om := status.OM{ID: m.ID, Member: m.Joined, Configured: m.Configured, Reachable: m.Answers, Disk: m.Disk,
			Replaced: m.Replaced, Differs: m.Differs}
		om.Host, _, _ = net.SplitHostPort(m.RaftAddress) // "" if the om has not joined
		om.Foreign = s.member.ForeignCluster(m.ID)
		if m.Answers { // otherwise the last report of its clock is old
			om.Clock = s.member.ClockTrouble(m.ID)
		}
		f.OMs = append(f.OMs, om)
	}
}

// openTo returns the address of this om if the cluster is in open mode by default, and other machines may reach it.
func (s *Server) openTo() string {
	if s.cfg.Secure || s.cfg.ChosenMode {
		return ""
	}
	host, _, err := net.SplitHostPort(s.RPCAddr())
	if err != nil || net.ParseIP(host).IsLoopback() {
		return ""
	}
	return s.RPCAddr()
}

// noteGrowth records how full the datanodes are.
func (s *Server) noteGrowth() {
	used := uint64(0)
	for _, n := range s.view.Nodes() {
		if n.Health != fleet.Dead { // the rebuilt copies would count twice
			used += n.Used
		}
	}
	s.growth.Add(time.Now(), used)
}

// clusterStatus returns the result of Status. If this om does not lead, it asks the leader.
func (s *Server) clusterStatus(ctx context.Context) (*ompb.ClusterStatus, error) {
	if !s.isOpen() {
		return nil, errors.New(s.member.Status())
	}
	response, err := s.Status(ctx)
	if errors.Is(err, ozerr.NotLeader) {
		response, err = s.member.LeaderStatus(ctx)
		err = s.member.ExplainNoLeader(err)
	}
	return response, err
}

// serveStatus handles /api/status.
func (s *Server) serveStatus(w http.ResponseWriter, r *http.Request) {
	response, err := s.clusterStatus(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	response.History = nil // only charts need it
	out, err := protojson.MarshalOptions{EmitDefaultValues: true, UseProtoNames: false}.Marshal(response)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(out) // fails only if the client has gone
}

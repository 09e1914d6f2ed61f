// Package status finds the problems of a cluster. Their words are in the catalogue of package problems.
// The command line, om's /api/status and the console show the same list.
package status

import (
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Facts are what the leader knows of the cluster.
type Facts struct {
	Now            time.Time
	OMs            []OM
	Datanodes      []fleet.Status
	Gateways       []*ompb.AnnounceGateway // those that run
	LackingKeys    []string                // master keys that objects need, and that a gateway lacks
	Foreign        []string                // datanodes of other clusters
	Unadopted      []string                // datanodes that follow the metadata from before a recovery
	Unused         error                   // why the datanodes do not follow this metadata, and what to do
	OutOfService   map[string]bool         // datanodes that an administrator took out of service
	Leaving        map[string]bool         // those of them that will not return
	Left           map[string]bool         // those of them whose decommissioning has finished
	Silent         map[string]bool         // datanodes that have not answered just now
	Usable         fleet.Usable            // for objects with the default redundancy
	Refusal        error                   // why an upload would get no blocks now
	Replicas       int                     // copies that new blocks get
	Least          int                     // copies that a write needs at least
	MinFree        uint64                  // bytes that a datanode needs for new blocks
	Containers     map[string]uint64       // by evaluation.Health
	Safety         *ompb.Safety
	Encoding       *ompb.EncodingReport
	EnoughReported bool     // enough datanodes have reported to judge containers
	Missing        []string // objects that cannot be read, the first ones
	MoreMissing    bool
	MissingPast    []string // the first past versions and parts of uploads that cannot be read
	Stored         uint64   // bytes of all objects and unfinished uploads
	Space          Space
	Objects        uint64
	OMFull         bool   // the leader's disk is full, so it refuses to store more
	Clock          string // what is wrong with the leader's clock
	// the leader has started long after the last change, and no other clock confirms the date
	Unconfirmed bool
	Offsets     map[string]time.Duration // how far the wrong clocks of datanodes are ahead of the date
	OpenTo      string                   // address at which anyone can use a cluster that is open by default; "": none
	Unpatched   bool                     // om was built without our patch of badger
	Growth      float64                  // bytes per second that datanodes fill up with, 0 if unknown
	Backups     int                      // how many datanodes should keep copies of the metadata, if there are enough
	Recovered   time.Time                // when the metadata was last restored or recovered; zero: never
	Unreadable  []string                 // access keys whose secrets cannot be decrypted
	DisksNamed  bool                     // the store is on several disks of one machine, and names lost ones itself
	OfCompose   bool                     // the datanodes are one service of Compose
	OfMachines  bool                     // the store is a cluster of "ozone server", whose machines run all servers
	Reported    []*ompb.Problem          // by other servers
	Jobs        []*ompb.JobStatus
	Backup      *ompb.BackupState

	Backlogs     map[string]repair.Backlog // by the kinds of ompb.Work
	UntilRebuild map[string]time.Duration  // see repair.Manager.UntilRebuild
	Resyncs      []*ompb.Work

	Check          *ompb.CheckRecord
	Contradictions []string // blocks about whose use the metadata contradicts itself

	MassChanges  []string // recent deletions and overwrites of much of a bucket
	Past         uint64   // bytes of all past versions
	Freeing      bool     // space is short, and deleted blocks are about to free some
	Balancing    bool     // the balancer is moving data to emptier datanodes
	LateTasks    []string // background work that has fallen behind, each with its age
	UndoShortage string   // where space is so short that the undo window shrinks; "": it does not
	SpaceTaken   bool     // another program has just taken space, so no history is evicted yet
	UndoHeld     []string // buckets whose history is kept although space is short
}

// OM is a member of the metadata group, or configured to be one.
type OM struct {
	ID, Host                      string
	Member, Configured, Reachable bool
	Clock, Disk                   string   // what is wrong with them
	Replaced                      []string // directories with metadata that it could not use, each with the reason
	Differs                       string   // how its rows differ from those of the leader
	Foreign                       string   // the other cluster that the om at its address belongs to
}

// Assess returns the status of a cluster, with the worst problems first.
func Assess(f *Facts) *ompb.ClusterStatus {
	s := &ompb.ClusterStatus{
		Objects: f.Objects, Use: f.Space.use(), Oms: uint32(f.members()), Datanodes: uint32(len(f.Datanodes)),
		TimeNs: f.Now.UnixNano(), Encoding: f.Encoding, PastBytes: f.Past, Jobs: f.Jobs, Safety: f.Safety,
		CheckPassedNs: f.Check.GetPassedNs(), DataCheckPassedNs: f.Check.GetDataPassedNs(),
	}
	for _, n := range f.Datanodes {
		if n.Health != fleet.Dead && !f.Leaving[n.ID] { // a leaving disk keeps what has been copied from it
			s.UsedBytes += n.Used
		}
	}
	s.CapacityBytes, s.FreeBytes = f.diskSpace()
	// Stored includes unfinished uploads, which are not objects yet.
	s.ObjectBytes = f.Stored - min(f.Stored, f.Space.total((*ompb.BucketSpace).GetUploads))
	s.RoomBytes = f.Usable.Free
	s.RoomWhenEmptyBytes = f.Usable.Capacity
	s.FullNs = f.fullAt()
	// If the datanodes do not follow this metadata, that is the only problem to report. All others would be judged
	// without the datanodes.
	if f.Unused != nil {
		s.Problems = []*ompb.Problem{unadoptedDatanodes(f)}
		s.Safety = safety.Unknown()
		return s
	}
	s.Work = f.work()
	var found []*ompb.Problem
	for _, check := range []check{
		restoring, paused,
		missingObjects, missingPastVersions, lackingKeys,
		unreadableContainers, contradictedBlocks, failedCheck, massChanges, uploadProblem,
		deadMachines, symptom(deadDatanodes), symptom(failedDisks), symptom(unresponsiveDisks), fullDisks,
		underReplicated, unconfirmedCopies, silentDatanodes, shardsWithoutSpare, exposedShards,
		symptom(unreachableOMs), symptom(laggingOMs), foreignOMs, forgottenOMs, foreignDatanodes, unadoptedDatanodes,
		omDisk, undoWindow, heldHistory, symptom(metadataCopies), unconfirmedDate, clocks, space,
		slowDisks, lateTasks, differingOMs, replacedMetadata, recovered, lostSecrets, differingRoots, openMode,
		unpatchedBuild,
	} {
		found = append(found, check(f))
	}
	s.Problems = problems.Arrange(slices.Concat(found, jobProblems(f), f.Reported)...)
	return s
}

// check returns a problem, or nil.
type check func(*Facts) *ompb.Problem

// symptom turns a check off on one server with several disks. There, a failed datanode or om is only the symptom of a
// lost disk, which the server reports itself. The advice of these checks is for clusters.
func symptom(c check) check {
	return func(f *Facts) *ompb.Problem {
		if f.DisksNamed {
			return nil
		}
		return c(f)
	}
}

func plural(n int, noun string) string { return english.Plural(n, noun, "") }

// relative returns a time as in "3 minutes ago".
func (f *Facts) relative(t time.Time) string { return humanize.RelTime(t, f.Now, "ago", "from now") }

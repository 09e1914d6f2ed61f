package repair

import (
	"cmp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// schemes is the part of a survey that says which schemes the buckets want and which the cluster can provide.
type schemes struct {
	replicaTolerance fleet.Tolerance // of three replicas in the cluster

	defaultScheme  string // the default of the cluster
	autoScheme     ompb.Scheme
	bucketSettings map[uint64]schemeSetting // by bucket
	resolved       map[schemeSetting]wantedScheme
	// schemesDiffer is true if buckets want different schemes, so that a container's goal depends on which buckets own
	// its blocks. Otherwise all buckets want commonScheme.
	schemesDiffer bool
	commonScheme  wantedScheme
}

// permanentDatanodes returns the datanodes that are expected to stay in the cluster, for which redundancy schemes are
// chosen. It leaves out those that an administrator is removing or has removed, and dead ones that om has given up on.
// Any other datanode counts even while it is down, so that an outage does not change a scheme.
func (s *survey) permanentDatanodes() (permanent []fleet.Candidate) {
	lastRound := s.lastAssessment.Load()
	hasLastRound := !lastRound.assessedAt.IsZero()
	machinesDown := s.machinesDown()
	for _, registered := range s.nodes.All() {
		node := s.datanode(registered.Node.Id)
		if node.State == ompb.Decommissioning || node.State == ompb.Decommissioned {
			continue
		}

		// Give up on a dead datanode once all its data have been rebuilt elsewhere. The outage of a whole machine is an
		// exception: it is no reason to convert the entire store to a scheme for fewer machines.
		hasDiedAlone := node.Health == fleet.Dead && !machinesDown[node.Domain] // Domain identifies the machine
		holdsNoNeededData := hasLastRound && lastRound.neededByNode[node.ID] == 0
		if hasDiedAlone && holdsNoNeededData {
			continue
		}
		permanent = append(permanent, fleet.Candidate{ID: node.ID, Domain: node.Domain})
	}
	return permanent
}

// uploadPolicy returns how new objects are stored in a bucket with the default settings. The planner uses the policy to
// estimate how much space its repairs would leave for uploads.
func (s *survey) uploadPolicy() fleet.Policy {
	// Such a bucket names no scheme. It gets defaultScheme, or autoScheme if the cluster's default is "auto".
	defaultSetting := schemeSetting{replication: fleet.ReplicationName(s.cfg.Replication)}
	wanted := defaultSetting.resolve(s.defaultScheme, s.autoScheme)
	return fleet.Policy{
		Scheme:         wanted.scheme,
		Replicas:       s.view.Copies(s.cfg.Replication),
		AcrossMachines: s.cfg.AcrossMachines,
		// The estimate should measure only space, not whether enough datanodes are up. With the real minimum, it would
		// find no space for uploads during an outage, and the planner would hold repairs back.
		MinReplicas: 1,
	}
}

// surveySchemes fills in s.schemes: what redundancy the cluster can provide, and what redundancy the buckets want.
// permanent lists the datanodes that are expected to stay in the cluster.
func (s *survey) surveySchemes(permanent []fleet.Candidate) {
	s.defaultScheme, _ = ompb.SchemeName(cmp.Or(s.cfg.Scheme, ompb.SchemeNone)) // validated when om starts
	s.replicaTolerance = fleet.ReplicaTolerance(fleet.Domains(permanent))
	s.autoScheme = fleet.AutoScheme(permanent)
	s.resolveBucketSettings() // needs the default and the automatic scheme from above
}

// resolveBucketSettings turns the setting of each bucket, such as "auto", into a concrete redundancy scheme. It is part
// of setting up a new survey. It stores the first bucket's scheme in s.commonScheme, and sets s.schemesDiffer if that
// scheme turns out not to suit all buckets.
func (s *survey) resolveBucketSettings() {
	s.bucketSettings = s.bucketCache.settings()
	s.resolved = map[schemeSetting]wantedScheme{} // s.resolve caches its results here

	isFirst := true
	for _, setting := range s.bucketSettings {
		wanted := s.resolve(setting)
		if isFirst {
			s.commonScheme = wanted
			isFirst = false
		} else if !wanted.hasSameEffect(s.commonScheme) {
			s.schemesDiffer = true
		}
	}
}

// machinesDown returns the machines that seem to be down as a whole, because all of their datanodes are dead. A machine
// with a single datanode never counts, since its outage looks the same as the failure of that one datanode.
func (s *survey) machinesDown() map[fleet.FailureDomain]bool {
	nodeCount := map[fleet.FailureDomain]int{}
	deadCount := map[fleet.FailureDomain]int{}
	for _, node := range s.datanodes {
		machine := node.Domain
		nodeCount[machine]++
		if node.Health == fleet.Dead {
			deadCount[machine]++
		}
	}

	down := map[fleet.FailureDomain]bool{}
	for machine, dead := range deadCount {
		down[machine] = dead > 1 && dead == nodeCount[machine]
	}
	return down
}

// resolve returns the concrete scheme for the settings of a bucket, and caches the result in s.resolved.
func (s *survey) resolve(setting schemeSetting) wantedScheme {
	wanted, isCached := s.resolved[setting]
	if !isCached {
		wanted = setting.resolve(s.defaultScheme, s.autoScheme)
		s.resolved[setting] = wanted
	}
	return wanted
}

// goal returns the redundancy scheme that a container should have, along with the facts that decide whether the
// container can be converted to that scheme now.
func (s *survey) goal(container *evaluation.Container) evaluation.Goal {
	wanted, bucketsUnknown := s.wantedSchemes(container.Info)
	goal := evaluation.Goal{
		Scheme:         container.Scheme(), // stays as it is if no bucket wants anything
		Unknown:        bucketsUnknown,
		AwaitsReports:  !s.allReported,
		Converting:     s.load.Converts(container.Info.Id),
		RecentlyClosed: s.isTooYoungToConvert(container.Info),
	}
	if len(wanted) == 0 {
		return goal
	}

	// A container can hold blocks of several buckets, and none of them may get less protection than it wants.
	safest := slices.MaxFunc(wanted, compareWantedSchemes)
	// A writer may have asked for a single replica on purpose. Such a container stays as it is, unless a bucket has
	// explicitly chosen a scheme with redundancy.
	goal.WantsRedundancy = safest.overridesSingleReplica()
	if container.Factor <= 1 && !goal.WantsRedundancy {
		return goal
	}

	// The wanted scheme may not pay off for this container, for example because its blocks are small.
	scheme, dependsOnSpace := s.cluster.ChooseScheme(container, safest.scheme, s.cfg.EncodeMinSize)
	if dependsOnSpace {
		s.preventCaching() // the next round must decide again, because the free space may have changed by then
	}
	if scheme != container.Scheme() {
		goal.Scheme = scheme
		goal.Fits = s.cluster.Fits(container, scheme) // only a conversion needs datanodes for new copies
	}
	return goal
}

// isTooYoungToConvert reports whether a container was closed too recently to be converted to another redundancy scheme.
func (s *survey) isTooYoungToConvert(info *ompb.ContainerInfo) bool {
	if info.InBackup() {
		// The container exists only in the backup. It has to be copied to datanodes anyway, so it may as well be
		// written in its final scheme.
		return false
	}
	// Trust the clock. Converting too early is harmless, whereas a safety margin could delay a repair: without a spare
	// datanode, only a conversion can make up for a lost disk.
	closedAt := time.Unix(0, info.ModifiedNs)
	age := s.at.Sub(closedAt)
	return age < s.cfg.EncodeAfter
}

// wantedSchemes returns the redundancy schemes that are wanted for a container, normally one for each bucket with
// blocks in it. bucketsUnknown is true if those buckets have not been looked up yet.
func (s *survey) wantedSchemes(info *ompb.ContainerInfo) (wanted []wantedScheme, bucketsUnknown bool) {
	switch {
	case info.FixedScheme: // set by a storage class, whatever the buckets want
		setting := schemeSetting{info.Replication, info.Scheme}
		return []wantedScheme{s.resolve(setting)}, false
	case len(s.bucketSettings) == 0: // there are no buckets
		return nil, false
	case !s.schemesDiffer: // all buckets want the same
		return []wantedScheme{s.commonScheme}, false
	}

	buckets := s.bucketCache.cachedBucketsOf(info.Id)
	for _, id := range buckets.ids {
		if setting, exists := s.bucketSettings[id]; exists { // the bucket may have been deleted since the lookup
			wanted = append(wanted, s.resolve(setting))
		}
	}
	return wanted, !buckets.wereLookedUp()
}

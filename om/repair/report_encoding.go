package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newEncodingReport(s *survey) *ompb.EncodingReport {
	return &ompb.EncodingReport{
		DefaultScheme: s.defaultScheme, AutoScheme: s.autoScheme.String(),
		Replicated: &ompb.Stored{}, Waiting: &ompb.Stored{}, Encoded: &ompb.Stored{}, Degraded: &ompb.Stored{},
		WaitingFor: map[string]uint64{}, ByScheme: map[string]*ompb.Stored{},
	}
}

// stored is the part of a contribution that says how a container is stored. It is zero for an empty container.
type stored struct {
	bytes, disk, saved         uint64
	scheme                     ompb.Scheme
	hasData                    bool
	degraded, waiting, exposed bool
}

// addEncodingWork counts a container's unfinished work in the report on erasure coding: a conversion to another scheme
// that is running or waiting, and a rebuild for which there is no spare datanode.
func (t *tally) addEncodingWork(survey *survey, container *evaluation.Container, verdict evaluation.Verdict) {
	report := t.Encoding
	if container.Goal.Converting {
		report.Conversions++
	}
	if holdsNoData(container, verdict) {
		return
	}
	// The report shows a container that has lost a shard only as degraded, even if its conversion is waiting too.
	isConversionWaiting := verdict.Waits != ""
	if isConversionWaiting && !verdict.Degraded {
		report.WaitingFor[string(verdict.Waits)]++
	}
	if survey.cluster.LacksSpare(container, verdict) {
		report.WithoutSpare++
	}
}

// holdsNoData reports whether a container is empty, be it open or closed.
func holdsNoData(container *evaluation.Container, verdict evaluation.Verdict) bool {
	if verdict.Health == evaluation.Empty {
		return true
	}
	// An open container never has the health Empty, so ask the metadata and the datanodes.
	hasBlocksInMetadata := container.HasListedBlocks
	reportedBytes, _ := container.Size()
	return !hasBlocksInMetadata && reportedBytes == 0
}

// describeStorage returns a container's figures for the report on how data are stored. They are all zero for an empty
// container.
func (s *survey) describeStorage(container *evaluation.Container, verdict evaluation.Verdict) stored {
	if holdsNoData(container, verdict) {
		return stored{}
	}
	bytes, _ := container.Size()
	storage := stored{
		hasData:  true,
		bytes:    bytes,
		disk:     diskBytes(container),
		degraded: verdict.Degraded,
		waiting:  verdict.Waits != "",
		exposed:  s.isExposed(container),
	}
	if isErasureCoded := container.Info.Encoding != nil; isErasureCoded {
		storage.scheme = container.Scheme()
		asThreeReplicas := 3 * bytes
		asShards := container.ShardBytes(storage.scheme) * uint64(storage.scheme.Shards())
		if asShards < asThreeReplicas {
			storage.saved = asThreeReplicas - asShards
		}
	}
	return storage
}

// countStored adds a container to the report on how data are stored if sign is 1, and subtracts it if sign is -1.
func (t *tally) countStored(container *stored, sign int) {
	if !container.hasData {
		return // the report leaves out empty containers
	}
	report := t.Encoding
	factor := uint64(sign) // unsigned arithmetic wraps around, so -1 still subtracts
	countIn := func(sums *ompb.Stored) {
		sums.Containers += factor
		sums.Bytes += factor * container.bytes
		sums.DiskBytes += factor * container.disk
	}

	// Each container is in exactly one of these categories.
	isEncoded := container.scheme.Shards() > 0
	switch {
	case container.degraded:
		countIn(report.Degraded)
	case container.waiting:
		countIn(report.Waiting)
	case isEncoded:
		countIn(report.Encoded)
	default:
		countIn(report.Replicated)
	}
	if container.exposed { // it would not survive the loss of one machine or rack
		report.Exposed += factor
	}
	if !isEncoded {
		return
	}

	// An encoded container also counts under its scheme. The report lists only schemes that are in use.
	name := container.scheme.String()
	if report.ByScheme[name] == nil {
		report.ByScheme[name] = &ompb.Stored{}
	}
	countIn(report.ByScheme[name])
	if report.ByScheme[name].Containers == 0 {
		delete(report.ByScheme, name)
	}
	report.SavedBytes += factor * container.saved
}

// diskBytes returns the space that all replicas and shards of a container take on living datanodes.
func diskBytes(container *evaluation.Container) (sum uint64) {
	add := func(held evaluation.Replica) {
		if held.Node.Health != fleet.Dead {
			// DiskBytes is the datanode's last measurement of the file, which may lag behind recent writes. UsedBytes,
			// the total size of the blocks, is a lower bound that is always current.
			sum += max(held.Report.GetUsedBytes(), held.Report.GetDiskBytes())
		}
	}
	for _, replica := range container.Replicas {
		add(replica)
	}
	for _, shard := range slices.Concat(container.Shards, container.Strays) {
		add(shard.Replica)
	}
	return sum
}

// isExposed reports whether the loss of one machine would destroy a container, although the cluster is large enough to
// avoid that. For an encoded container, the same goes for the loss of one rack.
func (s *survey) isExposed(container *evaluation.Container) bool {
	var domains []fleet.FailureDomain
	for _, held := range container.Members() {
		domains = append(domains, held.Node.Domain)
	}

	shouldSurvive := s.lossesToSurvive()
	isErasureCoded := container.Info.Encoding != nil
	switch {
	case isErasureCoded:
		survives := fleet.ToleranceOf(domains, container.Scheme().Parity)
		return survives.Machines < shouldSurvive.Machines || survives.Racks < shouldSurvive.Racks
	case container.Factor <= 1 && !container.Goal.WantsRedundancy:
		return false // the container has a single replica on purpose, and no bucket asks for more
	case container.Info.InBackup():
		return false // the container has yet to be restored, and is on no machine of the cluster
	default:
		survives := fleet.ReplicaTolerance(domains)
		return survives.Machines < shouldSurvive.Machines
	}
}

// lossesToSurvive returns how many machines and racks a container should be able to lose: one machine if the cluster
// has several, and likewise one rack.
func (s *survey) lossesToSurvive() fleet.Tolerance {
	achievable := s.replicaTolerance // by three well-spread replicas: up to two machines, and up to one rack
	return fleet.Tolerance{Machines: min(achievable.Machines, 1), Racks: achievable.Racks}
}

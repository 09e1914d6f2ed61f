package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newEncodingReport(s *survey) *ompb.EncodingReport {
	return &ompb.EncodingReport{
		DefaultScheme: s.fallback, AutoScheme: s.auto.String(),
		Replicated: &ompb.Stored{}, Waiting: &ompb.Stored{}, Encoded: &ompb.Stored{}, Degraded: &ompb.Stored{},
		WaitingFor: map[string]uint64{}, ByScheme: map[string]*ompb.Stored{},
	}
}

// stored is the part of a share that says how a container is stored. It is zero for an empty container.
type stored struct {
	bytes, disk, saved         uint64
	scheme                     ompb.Scheme
	counts                     bool
	degraded, waiting, exposed bool
}

// addStored adds a container's unfinished work to the report on encoding: a running conversion, a waiting one, and the
// lack of a spare datanode. It returns how the container is stored, which countStored adds later.
func (t *tally) addStored(s *survey, c *evaluation.Container, v evaluation.Verdict) (st stored) {
	r := t.Encoding
	if c.Goal.Converting {
		r.Conversions++
	}
	bytes, _ := c.Size()
	isUnused := !c.Listed && bytes == 0 // an open container is never called Empty
	if v.Health == evaluation.Empty || isUnused {
		return st
	}
	st = stored{counts: true, bytes: bytes, disk: diskBytes(c), degraded: v.Degraded, waiting: v.Waits != ""}
	if v.Waits != "" && !v.Degraded {
		r.WaitingFor[string(v.Waits)]++
	}
	st.exposed = s.exposed(c)
	if s.cluster.LacksSpare(c, v) {
		r.WithoutSpare++
	}
	if c.Info.Encoding == nil {
		return st
	}
	st.scheme = c.Scheme()
	asThreeReplicas := 3 * bytes
	asShards := c.RebuildBytes() * uint64(st.scheme.Shards())
	st.saved = asThreeReplicas - min(asThreeReplicas, asShards)
	return st
}

// countStored adds a container n times to the report on how data are stored. The sums wrap around, so a negative number
// converted to uint64 subtracts the container.
func (t *tally) countStored(st *stored, n uint64) {
	r := t.Encoding
	encoded := st.scheme.Shards() > 0
	add := func(to *ompb.Stored) {
		to.Containers += n
		to.Bytes += n * st.bytes
		to.DiskBytes += n * st.disk
	}
	switch {
	case !st.counts: // an empty container is in no category
	case st.degraded:
		add(r.Degraded)
	case st.waiting:
		add(r.Waiting)
	case encoded:
		add(r.Encoded)
	default:
		add(r.Replicated)
	}
	if st.exposed {
		r.Exposed += n
	}
	if !encoded {
		return
	}
	name := st.scheme.String()
	if r.ByScheme[name] == nil {
		r.ByScheme[name] = &ompb.Stored{}
	}
	add(r.ByScheme[name])
	if r.ByScheme[name].Containers == 0 {
		delete(r.ByScheme, name)
	}
	r.SavedBytes += n * st.saved
}

// diskBytes returns the space that all replicas and shards of a container take on living datanodes.
func diskBytes(c *evaluation.Container) (sum uint64) {
	for _, r := range c.Replicas {
		if r.Node.Health != fleet.Dead {
			sum += max(r.Report.GetUsedBytes(), r.Report.GetDiskBytes())
		}
	}
	for _, sh := range slices.Concat(c.Shards, c.Strays) {
		if sh.Node.Health != fleet.Dead {
			sum += max(sh.Report.GetUsedBytes(), sh.Report.GetDiskBytes())
		}
	}
	return sum
}

// exposed reports whether a container needlessly depends on one machine, or an encoded one on one rack. The yardstick
// is what three replicas would survive. In a cluster of one machine, for example, no container is exposed.
func (s *survey) exposed(c *evaluation.Container) bool {
	var domains []fleet.FailureDomain
	for _, member := range c.Members() {
		domains = append(domains, member.Node.Domain)
	}
	// s.replicated is what three replicas would survive in this cluster.
	required := fleet.Tolerance{Machines: min(s.replicated.Machines, 1), Racks: s.replicated.Racks}
	if c.Info.Encoding != nil {
		return !fleet.ToleranceOf(domains, c.Scheme().Parity).Covers(required)
	}
	wantsSeveralCopies := c.Factor > 1 || c.Goal.Raise // Raise: a single replica is to get more
	isRedundant := wantsSeveralCopies && !c.Info.InBackup()
	return isRedundant && fleet.ReplicaTolerance(domains).Machines < required.Machines
}

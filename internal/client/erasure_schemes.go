package client

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// Replications of buckets, objects and containers.
const (
	One   = ompb.ReplicationOne
	Three = ompb.ReplicationThree
)

// Schemes of erasure coding, beside names such as "rs-4-2-1024k".
const (
	SchemeNone = ompb.SchemeNone // data keep their replicas
	SchemeAuto = ompb.SchemeAuto // follows the number of datanodes, machines and racks
)

// Scheme is a Reed-Solomon code. The zero value stands for replicas.
type Scheme = ompb.Scheme

// ParseScheme parses a name such as rs-4-2-1024k. ok is false for all others, including SchemeNone and SchemeAuto.
func ParseScheme(name string) (s Scheme, ok bool) { return ompb.ParseScheme(name) }

// SchemeName returns the standard form of the name of a scheme, or an error that lists the valid names.
func SchemeName(name string) (string, error) { return ompb.SchemeName(name) }

// ReplicationConfig says how data are stored.
type ReplicationConfig struct {
	Replication string // One or Three; "": the default
	Scheme      string // "": the default
}

// EncodingReport says how the containers with data are stored. Each container is counted in exactly
// one of the first four fields.
type EncodingReport struct {
	Replicated Stored // has replicas, and keeps them
	Waiting    Stored // is to be encoded, or to get another scheme or replicas again
	Encoded    Stored // has all its shards
	Degraded   Stored // is encoded, and shards are lost or damaged

	SavedBytes    uint64            // how much more three replicas would take than the shards
	DefaultScheme string            // of the cluster
	AutoScheme    string            // what SchemeAuto stands for with the present datanodes
	ByScheme      map[string]Stored // containers with shards
	// WaitingFor counts the waiting containers by what they wait for: close, repair, datanodes, turn.
	WaitingFor map[string]uint64
}

// Scheme returns the default scheme as of now, and false if that is replicas.
func (r EncodingReport) Scheme() (Scheme, bool) {
	if r.DefaultScheme == SchemeAuto {
		return ParseScheme(r.AutoScheme)
	}
	return ParseScheme(r.DefaultScheme)
}

// InUse reports whether any data are encoded, or will be.
func (r EncodingReport) InUse() bool {
	return r.Waiting.Containers+r.Encoded.Containers+r.Degraded.Containers > 0
}

// Stored is a number of containers and their total size.
type Stored struct {
	Containers uint64
	Bytes      uint64 // of their blocks, counted once
	DiskBytes  uint64 // of all their replicas and shards
}

func encodingReportFrom(r *ompb.EncodingReport) EncodingReport {
	out := EncodingReport{
		Replicated: storedFrom(r.GetReplicated()), Waiting: storedFrom(r.GetWaiting()),
		Encoded: storedFrom(r.GetEncoded()), Degraded: storedFrom(r.GetDegraded()),
		SavedBytes: r.GetSavedBytes(), DefaultScheme: r.GetDefaultScheme(), AutoScheme: r.GetAutoScheme(),
		ByScheme: map[string]Stored{}, WaitingFor: r.GetWaitingFor(),
	}
	for name, s := range r.GetByScheme() {
		out.ByScheme[name] = storedFrom(s)
	}
	return out
}

func storedFrom(s *ompb.Stored) Stored {
	return Stored{s.GetContainers(), s.GetBytes(), s.GetDiskBytes()}
}

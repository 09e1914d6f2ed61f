package cli

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// ReplicationFlags defines Ozone's flags --replication (-r) and --type (-t), which set config. It stays empty without
// them. what names the stored things in the help.
func ReplicationFlags(f *pflag.FlagSet, config *client.ReplicationConfig, what string) {
	var kind, value string
	// The two flags can come in any order, so each computes config anew from both values.
	set := func(flag *string) func(string) error {
		return func(text string) (err error) {
			*flag = strings.ToUpper(text)
			*config, err = replicationConfig(kind, value)
			return err
		}
	}
	f.FuncP("replication", "r", "`copies` of the "+what+", ONE or THREE, or a scheme such as rs-4-2-1024k or auto",
		set(&value))
	f.FuncP("type", "t", "`type` of replication: RATIS for copies, EC for erasure coding", set(&kind))
}

// replicationConfig parses the flags --type (kind) and --replication (value). A flag that was not given is "".
func replicationConfig(kind, value string) (client.ReplicationConfig, error) {
	switch kind {
	case "":
		return inferReplication(value)
	case "RATIS": // Ozone's name for whole copies
		return copiesConfig(value)
	case "EC":
		return erasureCodingConfig(value)
	case "STAND_ALONE", "CHAINED":
		return client.ReplicationConfig{}, ozerr.New(ozerr.NotSupported, "replication type %s; use RATIS or EC", kind)
	}
	return client.ReplicationConfig{}, errors.New("use RATIS or EC")
}

// inferReplication parses a value of --replication that comes without --type. The value can be a number of copies or a
// scheme of erasure coding. An empty result selects the store's default.
func inferReplication(value string) (client.ReplicationConfig, error) {
	if value == "" || value == "DEFAULT" {
		return client.ReplicationConfig{}, nil
	}
	if config, err := copiesConfig(value); err == nil {
		return config, nil
	}
	config, err := erasureCodingConfig(value)
	if err != nil { // list the valid values of both types
		return config, errors.New("use ONE, THREE, auto, or a scheme such as rs-4-2-1024k")
	}
	return config, nil
}

// copiesConfig parses a value of --replication as a number of whole copies, without erasure coding.
func copiesConfig(value string) (client.ReplicationConfig, error) {
	copies, err := ParseCopies(value)
	return client.ReplicationConfig{Replication: copies, Scheme: client.SchemeNone}, err
}

// erasureCodingConfig parses a value of --replication as a scheme of erasure coding. The default is "auto".
func erasureCodingConfig(value string) (client.ReplicationConfig, error) {
	if value == "" {
		return client.ReplicationConfig{Scheme: client.SchemeAuto}, nil
	}
	scheme, err := client.SchemeName(value)
	config := client.ReplicationConfig{Scheme: scheme}
	if err != nil || scheme == client.SchemeNone {
		return config, errors.New(
			"use auto, or a scheme such as rs-4-2-1024k with 2 to 16 data and 1 to 4 parity shards")
	}
	return config, nil
}

// ParseCopies returns ONE or THREE for a value of --replication, and "" for none.
func ParseCopies(text string) (string, error) {
	switch strings.ToUpper(text) {
	case "":
		return "", nil
	case client.One, "1":
		return client.One, nil
	case client.Three, "3":
		return client.Three, nil
	}
	return "", errors.New("use ONE or THREE")
}

// ReplicationJSON describes a replication in Ozone's JSON.
type ReplicationJSON struct {
	ReplicationFactor string `json:"replicationFactor,omitempty"`
	Data              int    `json:"data,omitempty"`
	Parity            int    `json:"parity,omitempty"`
	Codec             string `json:"codec,omitempty"`
	RequiredNodes     int    `json:"requiredNodes,omitempty"`
	ReplicationType   string `json:"replicationType"`
	Scheme            string `json:"scheme,omitempty"` // not in Ozone: its name, which may be auto
}

// NewReplicationJSON describes a redundancy setting in Apache Ozone's terms: "EC" for an erasure coding scheme, and
// otherwise "RATIS" for plain replicas. It returns nil for the cluster's default, which only om knows.
func NewReplicationJSON(replication, scheme string) *ReplicationJSON {
	if s, ok := client.ParseScheme(scheme); ok || scheme == client.SchemeAuto {
		return &ReplicationJSON{Data: s.Data, Parity: s.Parity, Codec: "RS", RequiredNodes: s.Shards(),
			ReplicationType: "EC", Scheme: scheme}
	}
	switch replication {
	case client.One:
		return &ReplicationJSON{ReplicationFactor: replication, RequiredNodes: 1, ReplicationType: "RATIS"}
	case client.Three:
		return &ReplicationJSON{ReplicationFactor: replication, RequiredNodes: 3, ReplicationType: "RATIS"}
	}
	return nil
}

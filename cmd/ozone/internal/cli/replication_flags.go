package cli

import (
	"errors"
	"slices"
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

// replicationConfig returns what the values of --type and --replication stand for. Each may be "".
func replicationConfig(kind, value string) (c client.ReplicationConfig, err error) {
	// RATIS is Ozone's name for whole copies, and EC is erasure coding.
	copies, copiesErr := ParseCopies(value)
	isDefault := value == "" || value == "DEFAULT"
	impliesRatis := kind == "" && copiesErr == nil // as in "-r THREE" without --type
	switch {
	case kind == "STAND_ALONE" || kind == "CHAINED":
		return c, ozerr.New(ozerr.NotSupported, "replication type %s; use RATIS or EC", kind)
	case !slices.Contains([]string{"", "RATIS", "EC"}, kind):
		return c, errors.New("use RATIS or EC")
	case kind == "" && isDefault:
		return c, nil
	case kind == "EC" && value == "":
		return client.ReplicationConfig{Scheme: client.SchemeAuto}, nil
	case kind == "RATIS" || impliesRatis:
		return client.ReplicationConfig{Replication: copies, Scheme: client.SchemeNone}, copiesErr
	}
	// The type is EC or missing, and only a scheme of erasure coding is left as a valid value.
	c.Scheme, err = client.SchemeName(value)
	switch {
	case err == nil && c.Scheme != client.SchemeNone:
		return c, nil
	case kind == "EC":
		return c, errors.New("use auto, or a scheme such as rs-4-2-1024k with 2 to 16 data and 1 to 4 parity shards")
	}
	return c, errors.New("use ONE, THREE, auto, or a scheme such as rs-4-2-1024k")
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

// NewReplicationJSON describes the scheme if there is one, and otherwise the replicas. It returns nil for the
// cluster's default, which only om knows.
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

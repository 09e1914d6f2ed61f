package client

import (
	"errors"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// A write may lack a replica or shard that has failed, but none whose disk is full.
func TestWhichMissingAcknowledgementsAreTolerated(t *testing.T) {
	replicated := &openBlock{minAcks: 2, replicas: make([]*commonpb.Node, 3)}
	striped := lease{minAcks: 4, scheme: Scheme{Data: 3, Parity: 2}}
	firstStripe := &openBlock{lease: striped, replicas: make([]*commonpb.Node, 5)}
	laterStripe := &openBlock{lease: striped, replicas: firstStripe.replicas, off: 1}
	full := []replicaError{{err: ozerr.New(ozerr.DiskFull, "the disk is full")}}
	failed := []replicaError{{err: errors.New("the disk has failed")}}
	for name, test := range map[string]struct {
		block *openBlock
		lost  []replicaError
		want  ozerr.Code
	}{
		"all replicas":                {replicated, nil, ""},
		"a failed replica":            {replicated, failed, ""},
		"a full replica":              {replicated, full, ozerr.DiskFull},
		"a failed and a full replica": {replicated, slices.Concat(failed, full), ozerr.DiskFull},
		"two failed replicas":         {replicated, slices.Concat(full, failed, failed), ozerr.Unavailable},
		"all shards":                  {firstStripe, nil, ""},
		"a failed shard at the start": {firstStripe, failed, ozerr.Unavailable},
		"a full shard at the start":   {firstStripe, full, ozerr.DiskFull},
		"a failed shard later":        {laterStripe, failed, ""},
		"a full shard later":          {laterStripe, full, ozerr.DiskFull},
	} {
		err := checkAcks(test.block, len(test.block.replicas)-len(test.lost), test.lost)
		if ozerr.CodeOf(err) != test.want {
			t.Errorf("%s: got %v, want the code %q", name, err, test.want)
		}
	}
}

package state

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ClusterID returns the id of the cluster, "" before InitCluster.
func ClusterID(tx *table.Txn) string {
	id, _ := table.Cluster.Get(tx, nil)
	return string(id)
}

// initCluster gives a new cluster its id and its feature level. A repetition with the same id succeeds.
func (c *call) initCluster(r *ompb.InitCluster) (*ompb.Response, error) {
	if err := checkShort(r.ClusterId); err != nil || r.ClusterId == "" {
		return nil, errors.Join(err, ozerr.New(ozerr.InvalidArgument, "a cluster needs an id"))
	}
	switch ClusterID(c.tx) {
	case r.ClusterId:
		return nil, nil
	case "":
		table.Cluster.Put(c.tx, nil, []byte(r.ClusterId))
		return c.setFeatureLevel(&ompb.SetFeatureLevel{Level: r.FeatureLevel})
	}
	return nil, ozerr.New(ozerr.InvalidRequest, "the cluster already has the id %s", ClusterID(c.tx))
}

// featureLevelRow is the name of the row in table.Cluster with the feature level.
const featureLevelRow = "feature-level"

// FeatureLevel returns the feature level of the cluster, see ompb.FeatureLevel.
func FeatureLevel(tx *table.Txn) uint32 {
	if v, ok := table.Cluster.Get(tx, []byte(featureLevelRow)); ok && len(v) == 1 {
		return uint32(v[0])
	}
	return 0
}

func (c *call) setFeatureLevel(r *ompb.SetFeatureLevel) (*ompb.Response, error) {
	if r.Level > FeatureLevel(c.tx) {
		table.Cluster.Put(c.tx, []byte(featureLevelRow), []byte{byte(r.Level)})
	}
	return nil, nil
}

// When a clock that was ahead is set back, it leaves rows in table.PointsInTime whose dates are still to come. They are
// not deleted, because it may be the new date that is wrong, and expiry then needs them. The step is recorded instead.

package state

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// stepsBackRow is the name of the row in table.Cluster with the last maxStepsBack steps, in the order of the log.
	stepsBackRow = "clock-steps-back"
	maxStepsBack = 100
	// firstCredibleSecond begins the year 2020. An earlier date comes from a clock that has lost its power.
	firstCredibleSecond = 1_577_836_800
)

// stepBack describes a change that has an earlier date than the one before it. The fields are stored in this order.
type stepBack struct {
	ToSecond        int64
	Index           uint64 // of that change
	FirstAheadIndex uint64 // of the first change whose date had reached ToSecond
}

func (c *call) stepsBack() []stepBack {
	row, found := table.Cluster.Get(c.tx, []byte(stepsBackRow))
	if !found {
		return nil
	}
	steps := make([]stepBack, len(row)/binary.Size(stepBack{}))
	_, _ = binary.Decode(row, binary.BigEndian, steps) // the row is long enough
	return steps
}

func (c *call) putStepsBack(steps []stepBack) {
	row, _ := binary.Append(nil, binary.BigEndian, steps[max(0, len(steps)-maxStepsBack):]) // the size is fixed
	table.Cluster.Put(c.tx, []byte(stepsBackRow), row)
}

// noteStepBack records a step if the second of the current change has been passed before. The caller stores cluster.
func (c *call) noteStepBack(cluster *ompb.ClusterHistory, second int64) {
	if second < firstCredibleSecond { // that corrects nothing
		return
	}
	isBack := second < max(cluster.LastSecond, seconds(cluster.OldestNs))
	if !isBack && cluster.LastSecond >= firstCredibleSecond { // after 1970, only the rows can tell
		return
	}
	step := stepBack{ToSecond: second, Index: c.index, FirstAheadIndex: c.index}
	if index, found := c.firstChangeSince(second, c.lastStepBackUpTo(second)); found {
		step.FirstAheadIndex = index
	} else if !isBack {
		return
	}
	// An earlier step to a date that is still to come would hold up expiry until then.
	steps := slices.DeleteFunc(c.stepsBack(), func(s stepBack) bool { return s.ToSecond > second })
	c.putStepsBack(append(steps, step))
	cluster.OldestNs = min(cluster.OldestNs, second*int64(time.Second))
}

// lastStepBackUpTo returns the raft index of the last step back to this second or an earlier one, or 0. The changes
// before that index were made before this second, whatever their dates say.
func (c *call) lastStepBackUpTo(second int64) uint64 {
	for _, step := range slices.Backward(c.stepsBack()) {
		if step.ToSecond <= second {
			return step.Index
		}
	}
	return 0
}

// correctedDate returns ns, the date of the change at a raft index, or the earlier date to which the clock has been set
// back since.
func (c *call) correctedDate(ns int64, index uint64) int64 {
	if ns == 0 { // there was no such change
		return 0
	}
	for _, step := range c.stepsBack() {
		if step.Index > index {
			ns = min(ns, step.ToSecond*int64(time.Second))
		}
	}
	return ns
}

package client

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// PointInTime names a state in a bucket's history. At most one of Time, Snapshot and Index is set; the zero value is
// the present. Operations return ozerr.HistoryExpired or ozerr.SnapshotNotFound if the bucket does not have that state.
type PointInTime struct {
	Time     time.Time // stands for the start of its second
	Snapshot string
	Index    uint64 // a position in om's log, which om has returned
	// Emptied is set in History.BeforeEmptying. An undo to such a PointInTime restores the last version of each missing
	// key.
	Emptied bool
}

// emptiedSuffix follows the index in the text of a PointInTime with Emptied.
const emptiedSuffix = "-emptied"

// IsZero reports whether m is the present.
func (m PointInTime) IsZero() bool { return m.Time.IsZero() && m.Snapshot == "" && m.Index == 0 }

// String formats the point in time in one of the forms that ParsePointInTime accepts:
//
//	2026-01-31T12:00:00Z   a time
//	@1234-emptied          the raft index just before a bucket was emptied and then deleted
//	@1234                  any other raft index
//	nightly                the name of a snapshot
//
// The zero value, which stands for the present, yields "".
func (m PointInTime) String() string {
	switch {
	case !m.Time.IsZero():
		return m.Time.UTC().Format(time.RFC3339Nano)
	case m.Emptied:
		return "@" + strconv.FormatUint(m.Index, 10) + emptiedSuffix
	case m.Index != 0:
		return "@" + strconv.FormatUint(m.Index, 10)
	}
	return m.Snapshot
}

// ParsePointInTime is the inverse of String. Text that is neither a time nor an index names a snapshot.
func ParsePointInTime(text string) PointInTime {
	if t, err := time.Parse(time.RFC3339, text); err == nil && !t.IsZero() {
		return PointInTime{Time: t}
	}
	if digits, ok := strings.CutPrefix(text, "@"); ok {
		digits, emptied := strings.CutSuffix(digits, emptiedSuffix)
		if index, err := strconv.ParseUint(digits, 10, 64); err == nil && index != 0 {
			return PointInTime{Index: index, Emptied: emptied}
		}
	}
	return PointInTime{Snapshot: text}
}

func pointInTimeTo(m PointInTime) *ompb.At {
	switch {
	case !m.Time.IsZero():
		return &ompb.At{Point: &ompb.At_TimeNs{TimeNs: toNS(m.Time)}}
	case m.Index != 0:
		return &ompb.At{Point: &ompb.At_Index{Index: m.Index}}
	case m.Snapshot != "":
		return &ompb.At{Point: &ompb.At_Snapshot{Snapshot: m.Snapshot}}
	}
	return nil
}

// getPast is GetObject for the point in time ref.At. If ref has a version id, the version found must have that id.
func (c *Client) getPast(ctx context.Context, ref KeyRef, expectedOwner string) (Object, error) {
	op := &ompb.GetKey{
		Ref: bucketRefTo(ref.BucketRef), Key: ref.Key, ExpectedOwner: expectedOwner,
		At: pointInTimeTo(ref.At), Paged: true,
	}
	o, err := c.lookUp(ctx, op)
	if err != nil {
		return Object{}, err
	}
	if ref.VersionID != "" && ref.VersionID != cmp.Or(o.VersionID, "null") {
		return Object{}, ozerr.New(ozerr.VersionNotFound, "the key had another version at %s", ref.At)
	}
	o.blocks.renewalRequest = op // gets new block tokens if they expire during a long read
	return o, nil
}

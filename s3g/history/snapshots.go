package history

import (
	"cmp"
	"net/http"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// settings say what a bucket keeps of its past.
type settings struct {
	WindowSeconds int32 // 0: off; negative: the default of the cluster
	client.SnapshotSchedule
}

// bucketHistory is the response to GetBucketHistory.
type bucketHistory struct {
	settings
	DefaultWindow  bool
	Oldest, Now    time.Time // the times that can be read
	Objects, Bytes uint64
	Snapshots      []listedSnapshot
}

type listedSnapshot struct {
	Name                 string
	Time                 time.Time
	LockedUntil, Expires time.Time `json:",omitzero"`
	Incomplete           bool      `json:",omitzero"`
	ExclusiveBytes       uint64    `json:",omitzero"`
}

func listed(s client.Snapshot) listedSnapshot {
	return listedSnapshot{s.Name, s.Time, s.LockedUntil, s.Expires, s.Incomplete, s.ExclusiveBytes}
}

// GetBucketHistory handles GET ?ozone-history: the undo window, the times that can be read, and the snapshots.
// With ozone-history=sizes, it says what each snapshot alone keeps.
func (s *Service) GetBucketHistory(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	// A reference with a point in time, even the present one, asks for the permission to list the past.
	past := client.KeyRef{BucketRef: r.BucketRef(), At: client.PointInTime{Time: r.Start}}
	if err := s.Access.Allow(r, on, "s3:ListBucket", past); err != nil {
		return err
	}
	b, err := s.Access.BucketOf(r, on)
	if err != nil {
		return err
	}
	list := s.Store.ListSnapshots
	if r.Query.Get("ozone-history") == "sizes" {
		list = s.Store.MeasureSnapshots
	}
	snapshots, err := list(r.Context(), r.BucketRef())
	if err != nil {
		return err
	}
	h := cmp.Or(b.History, &client.History{})
	doc := bucketHistory{
		settings: settings{int32(h.Window / time.Second), h.Schedule}, DefaultWindow: h.DefaultWindow,
		Oldest: r.Start.Add(-h.Window), Now: r.Start, Objects: h.Objects, Bytes: h.Bytes, Snapshots: []listedSnapshot{},
	}
	// The window may reach back further than the history or the bucket itself.
	for _, t := range [...]time.Time{h.Oldest, b.Created} {
		if t.After(doc.Oldest) {
			doc.Oldest = t
		}
	}
	for _, n := range snapshots {
		doc.Snapshots = append(doc.Snapshots, listed(n))
	}
	return request.WriteJSON(w, doc)
}

// SetBucketHistory handles PUT ?ozone-history, which sets the undo window and the schedule of snapshots. In secure
// mode, ProtectHistory makes om refuse to shorten either: a stolen access key must not be enough to erase the past.
func (s *Service) SetBucketHistory(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	to := settings{WindowSeconds: -1} // a document without a window selects the default of the cluster
	if err := request.ReadJSON(r, &to); err != nil {
		return err
	}
	window := time.Duration(to.WindowSeconds) * time.Second
	// SetBucket changes only one setting at a time.
	for _, change := range []client.BucketChange{{UndoWindow: &window}, {Schedule: &to.SnapshotSchedule}} {
		change.ProtectHistory = s.Access.Secure
		if _, err := s.Store.SetBucket(r.Context(), r.BucketRef(), change, r.ExpectedOwner(on)); err != nil {
			return err
		}
	}
	return request.WriteEmpty(w)
}

var errNoName = s3err.InvalidRequest.With("The request must name a snapshot.")

// CreateSnapshot handles PUT ?ozone-snapshot=NAME. In secure mode it refuses the names of scheduled snapshots, because
// a stolen key could otherwise keep the schedule from taking them.
func (s *Service) CreateSnapshot(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	name := r.Query.Get("ozone-snapshot")
	if name == "" {
		return errNoName
	}
	if s.Access.Secure && snapshotpath.Scheduled(name) {
		return s3err.InvalidRequest.With("This name is reserved for a scheduled snapshot.")
	}
	made, err := s.Store.CreateSnapshot(r.Context(), r.BucketRef(), name, client.PointInTime{})
	if err != nil {
		return err
	}
	return request.WriteJSON(w, listed(made))
}

// DeleteSnapshot handles DELETE ?ozone-snapshot=NAME. In secure mode the snapshot stays for the undo window, because
// the caller's access key may be stolen. The response is then 202, and says until when.
func (s *Service) DeleteSnapshot(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	name := r.Query.Get("ozone-snapshot")
	if name == "" {
		return errNoName
	}
	if s.Access.Secure {
		snapshot, err := s.Store.ExpireSnapshot(r.Context(), r.BucketRef(), name)
		if err != nil {
			return err
		}
		w.Header().Set("Expires", snapshot.Expires.UTC().Format(http.TimeFormat))
		w.WriteHeader(http.StatusAccepted)
		return nil
	}
	if err := s.Store.DeleteSnapshot(r.Context(), r.BucketRef(), name); err != nil {
		return err
	}
	return request.WriteNoContent(w)
}

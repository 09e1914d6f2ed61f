package client

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ClusterStatus contains the problems of the cluster, and its used and free space.
type ClusterStatus struct {
	Safety   Safety
	Problems []Problem // the worst first; empty if everything is fine
	Notes    []Note
	Work     []Work

	Objects, ObjectBytes                uint64 // all versions, without replicas
	PastBytes                           uint64 // what undo windows and snapshots keep, without replicas
	UsedBytes, FreeBytes, CapacityBytes uint64 // of the datanodes' disks
	// When the disks will be full at the present rate; zero: unknown or far away.
	Full           time.Time
	OMs, Datanodes int
	History        []SpaceSample // of at most a week, the oldest first
	Copies         int           // copies and repairs of containers that are in progress
	Encoding       EncodingReport
	Jobs           []JobStatus // the backup and the replications
	// CheckPassed is when a check of the store last passed, and DataCheckPassed is the same for a
	// check that read all data. The zero time means never.
	CheckPassed, DataCheckPassed time.Time
	// OmitsReminders says not to point out that there is no backup, or that no check has passed.
	OmitsReminders bool

	Disks              []StoreDisk // only in a store on several disks of one machine
	RoomBytes          uint64      // the size of the large objects that still fit
	RoomWhenEmptyBytes uint64      // the same if the disks were empty
	Use                *SpaceUse   // nil if om has not said
}

// CheckFigures returns an Unavailable error if the counts, sizes and jobs of the status are unknown. A store on several
// disks answers even while its om is down, but then knows only its disks, problems and notes.
func (s ClusterStatus) CheckFigures() error {
	if slices.ContainsFunc(s.Problems, func(p Problem) bool { return p.Is(problems.MetadataUnavailable) }) {
		return ozerr.New(ozerr.Unavailable, `the metadata is not available: "ozone admin status" says what to do`)
	}
	return nil
}

// SpaceUse splits the bytes that the store takes on its disks, with replicas and parity.
type SpaceUse struct {
	Objects  uint64        `json:"objects"`
	History  uint64        `json:"history"`
	Uploads  uint64        `json:"uploads"` // that are unfinished
	Dead     uint64        `json:"dead"`    // bytes that await their deletion or a compaction
	Metadata uint64        `json:"metadata"`
	Largest  []BucketSpace `json:"largestBuckets,omitempty"`
}

// BucketSpace has the bytes that a bucket keeps, without replicas and parity.
type BucketSpace struct {
	Path    string `json:"path"`
	Objects uint64 `json:"objects"`
	History uint64 `json:"history"`
	Uploads uint64 `json:"uploads"`
}

func spaceUseFrom(u *ompb.SpaceUse) *SpaceUse {
	if u == nil {
		return nil
	}
	use := &SpaceUse{Objects: u.Objects, History: u.History, Uploads: u.Uploads, Dead: u.Dead, Metadata: u.Metadata}
	for _, b := range u.Largest {
		use.Largest = append(use.Largest, BucketSpace{b.Path, b.Objects, b.History, b.Uploads})
	}
	return use
}

// StoreDisk is a disk of a store on several disks of one machine, or a folder that could become one.
type StoreDisk struct {
	ID, Path                            string
	State                               string // DiskOK, DiskLeaving, DiskLost or DiskUnused
	Reason                              string // why it is lost or unused, or leaving without an ID
	CapacityBytes, UsedBytes, FreeBytes uint64
	Journal                             bool // it has a copy of the metadata
}

// States of a StoreDisk.
const (
	DiskOK      = "ok"
	DiskLeaving = "leaving" // its data are being moved to the other disks
	DiskLost    = "lost"    // it is missing, has failed or does not answer
	DiskUnused  = "unused"  // the folder is not a disk of the store
)

// ChangeDisks adds the folder add to a store on several disks of one machine, and removes the disk with the
// path or id remove. One of them may be "". A working disk is removed only after its data have been moved.
// Without force, a folder is refused if it contains other files or does not seem to be on a separate disk.
func (c *Client) ChangeDisks(ctx context.Context, add, remove string, force bool) error {
	_, err := c.submit(ctx, ompb.New(&ompb.ChangeDisks{Add: add, Remove: remove, Force: force}))
	return err
}

// SpaceSample is the used space on the datanodes' disks at some time.
type SpaceSample struct {
	Time      time.Time
	UsedBytes uint64
}

// Note is information that needs no action, such as what limits the speed of the store.
type Note struct {
	Kind string `json:"kind"` // such as "limited-by-disk"; unlike the text, it is the same in every release
	Text string `json:"text"`
	// Commands are as in Problem.
	Commands []string `json:"commands,omitempty"`
}

// Problem is something that needs the operator's attention.
type Problem struct {
	Kind    string // such as "datanodes-down"; unlike the sentences, it is the same in every release
	Count   uint64 // how many things are affected, which may be more than Items names
	Error   bool   // objects cannot be read or written; otherwise it is a warning
	Title   string
	Meaning string
	Action  string   // what to do
	Items   []string // what is affected
	Hosts   []string // the machines that are affected; none: the whole store
	// Cause is the kind of the earlier problem in the list from which this one follows. Only the advice of a problem
	// without a cause is shown.
	Cause string
	// Commands are those in Action that are safe to paste into a shell, in their order.
	Commands []string
}

// Is reports whether the problem is of a kind.
func (p Problem) Is(kind problems.Kind) bool { return p.Kind == string(kind) }

func problemFrom(p *ompb.Problem) Problem {
	return Problem{
		Kind:     p.Kind,
		Count:    p.Count,
		Error:    p.Severity == problems.Error,
		Title:    p.Title,
		Meaning:  p.Meaning,
		Action:   p.Action,
		Commands: p.Commands,
		Items:    p.Items,
		Hosts:    p.Hosts,
		Cause:    p.Cause,
	}
}

// ReportNote is ReportProblems for something that needs no action.
func (c *Client) ReportNote(ctx context.Context, source string, note Note) error {
	notes := []*ompb.Note{{Kind: note.Kind, Text: note.Text, Commands: note.Commands}}
	op := &ompb.ReportProblems{Source: source, Notes: notes}
	_, err := c.submit(ctx, ompb.New(op))
	return err
}

// ReportProblems adds problems that a server has found to the status of the cluster. They replace
// the last report of that server, and disappear after some minutes.
func (c *Client) ReportProblems(ctx context.Context, source string, found []problems.Found) error {
	op := &ompb.ReportProblems{Source: source}
	for _, f := range found {
		op.Problems = append(op.Problems, f.Problem())
	}
	_, err := c.submit(ctx, ompb.New(op))
	return err
}

// UsableSpace returns how many bytes of large objects still fit into a bucket with the redundancy of b, and how many
// would fit if the disks were empty. Quotas are not considered.
func (c *Client) UsableSpace(ctx context.Context, b Bucket) (free, whenEmpty uint64, err error) {
	redundancy := &ompb.ReplicationConfig{Replication: b.Replication, Scheme: b.Scheme}
	resp, err := c.submit(ctx, ompb.New(&ompb.GetStatus{RoomFor: redundancy}))
	return resp.GetStatus().GetRoomBytes(), resp.GetStatus().GetRoomWhenEmptyBytes(), err
}

// Status returns the status of the cluster.
func (c *Client) Status(ctx context.Context) (ClusterStatus, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.GetStatus{}))
	if err != nil {
		return ClusterStatus{}, err
	}
	s := resp.GetStatus()
	out := ClusterStatus{
		Safety:  safetyFrom(s.GetSafety()),
		Work:    mapSlice(s.GetWork(), workFrom),
		Objects: s.GetObjects(), ObjectBytes: s.GetObjectBytes(), PastBytes: s.GetPastBytes(),
		UsedBytes: s.GetUsedBytes(), FreeBytes: s.GetFreeBytes(), CapacityBytes: s.GetCapacityBytes(),
		Full: fromNS(s.GetFullNs()), OMs: int(s.GetOms()), Datanodes: int(s.GetDatanodes()),
		Copies: int(s.GetCopies()), Encoding: encodingReportFrom(s.GetEncoding()),
		RoomBytes: s.GetRoomBytes(), RoomWhenEmptyBytes: s.GetRoomWhenEmptyBytes(), Use: spaceUseFrom(s.GetUse()),
		CheckPassed: fromNS(s.GetCheckPassedNs()), DataCheckPassed: fromNS(s.GetDataCheckPassedNs()),
		OmitsReminders: s.GetOmitsReminders(),
	}
	for _, d := range s.GetDisks() {
		out.Disks = append(out.Disks, StoreDisk{ID: d.Id, Path: d.Path, State: d.State, Reason: d.Reason,
			CapacityBytes: d.CapacityBytes, UsedBytes: d.UsedBytes, FreeBytes: d.FreeBytes, Journal: d.Journal})
	}
	for _, n := range s.GetNotes() {
		out.Notes = append(out.Notes, Note{n.Kind, n.Text, n.Commands})
	}
	for _, j := range s.GetJobs() {
		out.Jobs = append(out.Jobs, jobStatusFrom(j))
	}
	for _, m := range s.GetHistory() {
		out.History = append(out.History, SpaceSample{fromNS(m.TimeNs), m.UsedBytes})
	}
	for _, p := range s.GetProblems() {
		out.Problems = append(out.Problems, problemFrom(p))
	}
	return out, nil
}

// HasBackup reports whether a backup of the store has reported its progress.
func (s ClusterStatus) HasBackup() bool {
	return slices.ContainsFunc(s.Jobs, func(j JobStatus) bool { return j.Job == BackupJob })
}

// What takes the space of the store, and what will free some.

package status

import (
	"cmp"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// shownBuckets is how many of the largest buckets the status names.
	shownBuckets = 3
	// worthFreeing is the least share of the used space for which a part is named in advice.
	worthFreeing = 0.05
)

// Space is what the store has on its disks.
type Space struct {
	Buckets   []*ompb.BucketSpace
	Datanodes fleet.Contents
	OMs       uint64 // bytes of the files of all oms
	Versioned bool   // a bucket with objects keeps old versions
}

func (s Space) total(part func(*ompb.BucketSpace) uint64) (bytes uint64) {
	for _, b := range s.Buckets {
		bytes += part(b)
	}
	return bytes
}

func (s Space) largest(part func(*ompb.BucketSpace) uint64) []*ompb.BucketSpace {
	largestFirst := func(a, b *ompb.BucketSpace) int {
		return cmp.Or(cmp.Compare(part(b), part(a)), cmp.Compare(a.Path, b.Path))
	}
	var top []*ompb.BucketSpace // sorting all buckets would be most of the cost of a status
	for _, bucket := range s.Buckets {
		rank, _ := slices.BinarySearchFunc(top, bucket, largestFirst)
		top = slices.Insert(top, rank, bucket)
		top = top[:min(len(top), shownBuckets)]
	}
	return top
}

func everything(b *ompb.BucketSpace) uint64 { return b.Objects + b.History + b.Uploads }

// use splits the used disk space into objects, history, unfinished uploads, metadata and dead bytes (garbage).
func (s Space) use() *ompb.SpaceUse {
	// Datanodes do not know what a block belongs to. So estimate the first three from the sizes that om has recorded,
	// multiplied by the average overhead of replicas and parity.
	overhead := s.diskBytesPerByte()
	diskBytes := func(contentBytes uint64) uint64 { return uint64(overhead * float64(contentBytes)) }
	use := &ompb.SpaceUse{
		Objects:  diskBytes(s.total((*ompb.BucketSpace).GetObjects)),
		History:  diskBytes(s.total((*ompb.BucketSpace).GetHistory)),
		Uploads:  diskBytes(s.total((*ompb.BucketSpace).GetUploads)),
		Metadata: s.OMs + s.Datanodes.MetadataBytes,
		Largest:  s.largest(everything),
	}

	// The datanodes may hold more than these estimates explain: blocks that are waiting for their deletion, or were
	// never committed. A datanode still counts such blocks as live, but to the user they are garbage too.
	explained := min(s.Datanodes.LiveBytes, use.Objects+use.History+use.Uploads)
	unexplained := s.Datanodes.LiveBytes - explained
	use.Dead = s.Datanodes.DeadBytes + unexplained
	return use
}

// diskBytesPerByte returns how much disk space one byte of content takes on average: 3 with three replicas.
func (s Space) diskBytesPerByte() float64 {
	diskBytes := s.Datanodes.LiveBytes   // all stored blocks, with their replicas and parity
	blockBytes := s.Datanodes.BlockBytes // the same blocks, each counted once

	// Copies of an object share their blocks. A 1 GB object and its copy are recorded as 2 GB, but with three replicas
	// take only 3 GB on disk. Callers multiply recorded sizes by the result, so it must then be 1.5, and not 3.
	recordedBytes := s.total(everything)
	contentBytes := max(blockBytes, recordedBytes)

	return float64(diskBytes) / float64(max(contentBytes, 1)) // an empty store must not divide by zero
}

// remedy is a part of the used space that can be freed without deleting an object.
type remedy struct {
	bytes      uint64
	part       string          // what takes the space, such as "Unfinished uploads"
	mainBucket string          // the path of the bucket that has the most of it; "": none is named
	action     problems.Advice // how to free the space
}

// sentence returns the remedy as advice, such as "Unfinished uploads take 5 GiB: ... aborts them." amount is the text
// that follows "take".
func (r remedy) sentence(amount string) problems.Advice {
	finding := r.part + " take " + amount
	if r.mainBucket != "" {
		finding += ", most of all in " + r.mainBucket
	}
	return problems.Say("%s: %s", finding, r.action)
}

// remedies returns the worthwhile ways to free space without deleting an object, the most effective first.
// deletionsStopped says that a failed check of the store has halted the deletion of blocks. nameBuckets allows the
// advice to name buckets.
func (s Space) remedies(deletionsStopped, nameBuckets bool) []remedy {
	use := s.use()
	all := []remedy{
		s.remedyForUploads(use.Uploads, nameBuckets),
		s.remedyForHistory(use.History, nameBuckets),
		remedyForDeadBytes(use.Dead, deletionsStopped),
	}
	slices.SortStableFunc(all, func(a, b remedy) int { return cmp.Compare(b.bytes, a.bytes) })

	usedBytes := s.Datanodes.LiveBytes + s.Datanodes.DeadBytes
	negligible := uint64(worthFreeing * float64(usedBytes))
	return slices.DeleteFunc(all, func(r remedy) bool { return r.bytes <= negligible })
}

// remedyForUploads says how to free the bytes of unfinished uploads. With nameBucket, it names the bucket that has the
// most.
func (s Space) remedyForUploads(bytes uint64, nameBucket bool) remedy {
	abort := remedy{
		bytes: bytes,
		part:  "Unfinished uploads",
		action: problems.Say("%q aborts them.",
			problems.Command("ozone mc rm --incomplete --recursive --force ALIAS/BUCKET")),
	}
	if nameBucket && len(s.Buckets) > 0 {
		abort.mainBucket = s.largest((*ompb.BucketSpace).GetUploads)[0].Path
	}
	return abort
}

// remedyForHistory says how to free the bytes that are kept for undos. With nameBucket, the suggested command names the
// bucket with the largest history instead of a placeholder, or all buckets if none has half of the history.
func (s Space) remedyForHistory(bytes uint64, nameBucket bool) remedy {
	paths := []string{"/s3v/BUCKET"}
	var flags []string
	if nameBucket && len(s.Buckets) > 0 {
		bucket := s.largest((*ompb.BucketSpace).GetHistory)[0]
		paths = []string{bucket.Path}
		if bucket.Deleted {
			flags = []string{"--deleted"}
		}
		if isScattered := 2*bucket.History < s.total((*ompb.BucketSpace).GetHistory); isScattered {
			paths = nil
			flags = []string{"--all"}
		}
	}
	return remedy{
		bytes: bytes,
		part:  "Deleted and overwritten objects",
		action: problems.Say("if no undo needs them, %q erases them. "+
			"Those in snapshots stay until the snapshots are deleted.",
			problems.Command("ozone sh bucket purge-history", paths...).WithFlags(flags...)),
	}
}

// remedyForDeadBytes says what will free the dead bytes: the garbage that deletions and failed writes leave on the
// disks.
func remedyForDeadBytes(bytes uint64, deletionsStopped bool) remedy {
	action := problems.Say("the store frees them by itself, within minutes after a deletion and within days after " +
		"a failed write.")
	if deletionsStopped {
		action = problems.Say("a failed check holds them back, see %q.",
			problems.Command("ozone admin check --resume-deletions"))
	}
	return remedy{bytes: bytes, part: "Dead bytes", action: action}
}

// adviceForOtherFiles ends the advice for a lack of space. om cannot tell such files from those of another datanode
// on the same disk.
const adviceForOtherFiles = " Also check whether other programs fill the disks."

// AdviceWhileAbsent replaces all advice to delete or purge while a disk or a machine is absent. Its return may end the
// shortage, whereas a deletion is final.
const AdviceWhileAbsent = "A disk or a machine is absent, and its space with it. Bring it back, or replace it."

// AdviceWhileMoving precedes the advice for a full store while Facts.Balancing holds.
const AdviceWhileMoving = "The balancer is moving data to emptier disks, which may free space within minutes. " +
	"The rest applies if the store stays full. "

// AdviceForWriters says what will free space in a full store. Any writer gets the text, so it has no names or sizes.
func (s Space) AdviceForWriters(deletionsStopped bool) string {
	if remedies := s.remedies(deletionsStopped, false /* nameBuckets */); len(remedies) > 0 {
		return remedies[0].sentence("space" /* amount */).Text + adviceForOtherFiles
	}
	return `Add disks as "ozone admin status" says, or delete objects and run ` +
		`"ozone sh bucket purge-history /s3v/BUCKET". That erases all deleted and overwritten objects of the ` +
		"bucket for good." + s.adviceForVersions().Text + adviceForOtherFiles
}

// adviceForVersions continues the advice to delete objects, if that alone may free nothing.
func (s Space) adviceForVersions() problems.Advice {
	if !s.Versioned {
		return problems.Advice{}
	}
	return problems.Say(" A bucket with versioning keeps deleted and overwritten objects as old versions: %q "+
		"deletes all of them.",
		problems.Command("ozone mc rm --recursive --force --versions --non-current ALIAS/BUCKET"))
}

// withRemedies completes a problem about a lack of space. Around the standard advice for such a problem, it adds what
// would help in this particular store.
func (f *Facts) withRemedies(found problems.Found) *ompb.Problem {
	if f.lacksHardware() {
		problem := found.Problem()
		problem.Action = AdviceWhileAbsent
		problem.Commands = nil
		return problem
	}

	// A full store normally evicts history to free space. Explain why that is not happening yet.
	if f.OtherProgramTookSpace && f.HistoryBytes > 0 {
		found.AdviceBefore.Add("Other programs use space on the disks, perhaps only briefly: remove files that " +
			"you do not need. History is evicted only if that shortage lasts for 15 minutes. ")
	}

	// Name the largest user of the disks first. If that is not the store, suggest nothing destructive for a trifle.
	capacity, free := f.diskSpace()
	ofOthers := uint64(f.ShareOfOtherPrograms * float64(capacity))
	ofStore := f.Space.Datanodes.LiveBytes + f.Space.Datanodes.DeadBytes + f.Space.use().Metadata
	var trifle uint64
	if ofOthers > ofStore {
		found.AdviceBefore.Add("Other programs take about %s of the disks, and the store only %s: "+
			"first remove files that you do not need. ", humanize.IBytes(ofOthers), humanize.IBytes(ofStore))
		trifle = uint64(worthFreeing * float64(ofStore+free))
	}

	deletionsStopped := f.Check.GetLast().GetDeletionsStopped()
	for _, remedy := range f.Space.remedies(deletionsStopped, true /* nameBuckets */) {
		if remedy.bytes > trifle {
			found.AdviceBefore.Add("%s ", remedy.sentence(humanize.IBytes(remedy.bytes)))
		}
	}

	found.AdviceAfter = problems.Say("%s%s", f.moreDisks(), f.Space.adviceForVersions())
	return found.Problem()
}

// moreDisks returns advice on how to enlarge a store with only one or two disks, and "" for other stores.
//
// A server with several disks runs one datanode per disk, and puts a copy of every object on each of its first three
// disks. So only the fourth disk adds capacity.
func (f *Facts) moreDisks() string {
	isOutOfService := func(node fleet.Status) bool { return f.OutOfService[node.ID] }
	inService := slices.DeleteFunc(slices.Clone(f.Datanodes), isOutOfService)

	switch {
	case len(inService) == 1: // a store with a single datanode counts as one disk, however it is deployed
		return "Enlarge the one disk, or add three or more disks: fewer may only get further copies."
	case len(inService) == 2 && f.IsMultiDiskServer: // in a cluster, two datanodes need not mean two disks
		return "Replace both disks with larger ones, or add two or more disks: one would only get a third copy."
	}
	return ""
}

// What takes the space of the store, and what will free some.

package status

import (
	"cmp"
	"fmt"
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
	sorted := slices.SortedFunc(slices.Values(s.Buckets), func(a, b *ompb.BucketSpace) int {
		return cmp.Or(cmp.Compare(part(b), part(a)), cmp.Compare(a.Path, b.Path))
	})
	return sorted[:min(len(sorted), shownBuckets)]
}

func everything(b *ompb.BucketSpace) uint64 { return b.Objects + b.History + b.Uploads }

// use splits the used disk space into objects, history, unfinished uploads, metadata and dead bytes.
//
// The first three are estimates. Datanodes do not know what a block belongs to, so the bytes that they report as live
// are divided in proportion to the sizes that om has recorded.
func (s Space) use() *ompb.SpaceUse {
	factor := s.diskBytesPerByte()
	onDisks := func(part func(*ompb.BucketSpace) uint64) uint64 { return uint64(factor * float64(s.total(part))) }
	use := &ompb.SpaceUse{
		Objects:  onDisks((*ompb.BucketSpace).GetObjects),
		History:  onDisks((*ompb.BucketSpace).GetHistory),
		Uploads:  onDisks((*ompb.BucketSpace).GetUploads),
		Metadata: s.OMs + s.Datanodes.Metadata,
		Largest:  s.largest(everything),
	}

	// To a datanode, every block is live until it is deleted. But some blocks belong to nothing: they are waiting for
	// their deletion, or were never committed. The user sees these blocks as dead bytes.
	referenced := min(s.Datanodes.Live, use.Objects+use.History+use.Uploads)
	unreferenced := s.Datanodes.Live - referenced
	use.Dead = s.Datanodes.Dead + unreferenced
	return use
}

// diskBytesPerByte returns how much disk space one byte of content takes on average: 3 with three replicas.
func (s Space) diskBytesPerByte() float64 {
	// There are two measures of the content, and the larger one is what the disk space is spread over.
	recordedByOM := s.total(everything)  // larger if copies of an object share their blocks
	storedInBlocks := s.Datanodes.Blocks // larger if some blocks belong to nothing
	content := max(recordedByOM, storedInBlocks)

	return float64(s.Datanodes.Live) / float64(max(content, 1)) // an empty store must not divide by zero
}

// remedy is a part of the used space that can be freed without deleting an object.
type remedy struct {
	bytes  uint64
	part   string
	action string
}

// remedies returns the kinds of used space that are worth freeing, the largest first. Each has a piece of advice, which
// begins with punctuation: it is appended to a text such as "Unfinished uploads take 5 GiB". With nameBuckets, the
// advice names the bucket that has the most of that kind.
func (s Space) remedies(deletionsStopped, nameBuckets bool) []remedy {
	use := s.use()
	whereUploads := ""
	purgeArguments := "/s3v/BUCKET"
	if nameBuckets && len(s.Buckets) > 0 {
		whereUploads = ", most of all in " + s.largest((*ompb.BucketSpace).GetUploads)[0].Path
		b := s.largest((*ompb.BucketSpace).GetHistory)[0]
		purgeArguments = b.Path
		if b.Deleted {
			purgeArguments += " --deleted"
		}
	}
	deadAction := ": the store frees them by itself, within minutes after a deletion " +
		"and within days after a failed write."
	if deletionsStopped {
		deadAction = `: a failed check holds them back, see "ozone admin check --resume-deletions".`
	}
	all := []remedy{
		{use.Uploads, "Unfinished uploads",
			whereUploads + `: "ozone mc rm --incomplete --recursive --force ALIAS/BUCKET" aborts them.`},
		{use.History, "Deleted and overwritten objects",
			`: if no undo needs them, "ozone sh bucket purge-history ` + purgeArguments + `" erases them. ` +
				"Those in snapshots stay until the snapshots are deleted."},
		{use.Dead, "Dead bytes", deadAction},
	}
	slices.SortStableFunc(all, func(a, b remedy) int { return cmp.Compare(b.bytes, a.bytes) })
	least := uint64(worthFreeing * float64(s.Datanodes.Live+s.Datanodes.Dead))
	return slices.DeleteFunc(all, func(r remedy) bool { return r.bytes <= least })
}

// adviceForOtherFiles ends the advice for a lack of space. om cannot tell such files from those of another datanode
// on the same disk.
const adviceForOtherFiles = " Also check whether other programs fill the disks."

// AdviceForWriters says what will free space in a full store. Any writer gets the text, so it has no names or sizes.
func (s Space) AdviceForWriters(deletionsStopped bool) string {
	if remedies := s.remedies(deletionsStopped, false); len(remedies) > 0 {
		return remedies[0].part + " take space" + remedies[0].action + adviceForOtherFiles
	}
	return `Add disks as "ozone admin status" says, or delete objects and run ` +
		`"ozone sh bucket purge-history /s3v/BUCKET".` + s.adviceForVersions() + adviceForOtherFiles
}

// adviceForVersions continues the advice to delete objects, if that alone may free nothing.
func (s Space) adviceForVersions() string {
	if !s.Versioned {
		return ""
	}
	return " A bucket with versioning keeps deleted and overwritten objects as old versions: " +
		`"ozone mc rm --recursive --force --versions --non-current ALIAS/BUCKET" deletes all of them.`
}

// withRemedies returns a problem about a lack of space, with advice on what would free some in this store.
func (f *Facts) withRemedies(found problems.Found) *ompb.Problem {
	if f.SpaceTaken && f.Past > 0 { // Past is the size of the history
		found.First += "Another program has just taken space on the disks: remove its files. " +
			"History is evicted only if that shortage lasts for 15 minutes. "
	}
	const nameBuckets = true
	for _, r := range f.Space.remedies(f.Check.GetLast().GetDeletionsStopped(), nameBuckets) {
		found.First += fmt.Sprintf("%s take %s%s ", r.part, humanize.IBytes(r.bytes), r.action)
	}
	found.Then = f.moreDisks() + f.Space.adviceForVersions()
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
	case len(inService) == 1:
		return "Enlarge the one disk, or add three or more disks: fewer may only get further copies."
	case len(inService) == 2 && f.IsMultiDiskServer: // in a cluster, two datanodes need not mean two disks
		return "Replace both disks with larger ones, or add two or more disks: one would only get a third copy."
	}
	return ""
}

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

// use splits the measured space into objects, history, uploads, metadata and dead bytes.
//
// Datanodes do not know what a block belongs to, and copies share blocks, so
// the live bytes are divided in proportion to the sizes in the metadata. Blocks beyond these sizes are dead: they wait
// for their deletion, or were never committed.
func (s Space) use() *ompb.SpaceUse {
	// Bytes on the disks for each byte in the metadata, such as 3 with three replicas.
	factor := float64(s.Datanodes.Live) / float64(max(s.total(everything), s.Datanodes.Blocks, 1))
	onDisks := func(part func(*ompb.BucketSpace) uint64) uint64 { return uint64(factor * float64(s.total(part))) }
	use := &ompb.SpaceUse{
		Objects:  onDisks((*ompb.BucketSpace).GetObjects),
		History:  onDisks((*ompb.BucketSpace).GetHistory),
		Uploads:  onDisks((*ompb.BucketSpace).GetUploads),
		Metadata: s.OMs + s.Datanodes.Metadata,
		Largest:  s.largest(everything),
	}
	// The live bytes that are left over after objects, history and uploads count as dead too.
	use.Dead = s.Datanodes.Dead + s.Datanodes.Live - min(s.Datanodes.Live, use.Objects+use.History+use.Uploads)
	return use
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

// moreDisks says how many disks a small store must add. Each of the first three disks of a server gets a copy of
// every object.
func (f *Facts) moreDisks() string {
	inService := slices.DeleteFunc(slices.Clone(f.Datanodes), func(n fleet.Status) bool { return f.OutOfService[n.ID] })
	switch {
	case len(inService) == 1:
		return "Enlarge the one disk, or add three or more disks: fewer may only get further copies."
	case len(inService) == 2 && f.DisksNamed:
		return "Replace both disks with larger ones, or add two or more disks: one would only get a third copy."
	}
	return ""
}

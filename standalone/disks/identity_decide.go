// "Which store is this?" A start gathers the facts (identity_facts.go), decides here without I/O, and then acts.
// docs/reference/identity.md has the same rows for operators.
//
// Invariant: a store is a copy only on evidence that its original exists, and a copy never gets a disk or the metadata
// folder of its original.

package disks

import (
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// identityFacts is what a start knows of its folders. A string has the paths that show the fact, and is "" otherwise.
type identityFacts struct {
	duplicateDisk     string // two folders have one disk
	mixedMachines     string // folders are of two machines of a cluster
	mixedStores       string // folders are of two stores
	singleFolderStore string // a folder is a whole store, beside disks with labels
	divergedDisk      string // a disk has run on its own since a recovery gave it up
	twoHistories      string // labels have different histories

	moved           string // a named folder had a path that is no longer named
	hasUnmovedDisk  bool   // a folder is where its own label says
	originals       string // former paths still have the same disks
	unreadablePaths string // former paths cannot be read, which proves nothing
	unnamedDisks    string // other disks of the store are at paths that are not named
	isMarkedAsCopy  bool   // a folder has the CopyFile

	occupiedMetadataDir string // Options.TablesDir has metadata, or may have some
	isNewMetadataDir    bool   // the labels have recorded another one
}

// originalMayExist reports whether the folders may be a copy of a store that still exists at their former paths: either
// the same disks were found there, or those paths could not be read. Such a suspicion is enough to refuse a start that
// could write to the original. It is not enough to mark the store as a copy, which would stop its backups.
func (f identityFacts) originalMayExist() bool { return f.originals != "" || f.unreadablePaths != "" }

// identityRow is a row of the decision.
type identityRow struct {
	name    string
	applies bool
	refusal string // "": the store starts
}

// The rows with which a store starts. Only rowSame follows the recorded paths of added disks, because a store that
// seems to have moved may be a copy that cannot see its original.
const (
	rowCopy  = "copy"
	rowMoved = "moved"
	rowSame  = "same"
)

// rows returns the decision table by which a start tells whether its folders are the same store as before, a moved
// store, a copy, or a mixture that it must refuse. The first row that applies decides, so the refusals come first.
func (f identityFacts) rows() []identityRow {
	return []identityRow{
		// The folders do not belong together.
		{
			name:    "same-disk-twice",
			applies: f.duplicateDisk != "",
			refusal: f.duplicateDisk + " are copies of one disk. Mount the right disks, " +
				"or empty the older copy to use it as a new disk, which destroys all that only this copy has; " +
				"then start again",
		},
		{
			name:    "two-machines",
			applies: f.mixedMachines != "",
			refusal: f.mixedMachines +
				". The cluster needs both: put each disk back into its machine, then start again",
		},
		{
			name:    "two-stores",
			applies: f.mixedStores != "",
			refusal: f.mixedStores + ". Mount the right disks. If the data of one of these stores is " +
				"not needed any more, empty its folders, which destroys its objects; then start again",
		},
		// One folder is a complete single-folder store, and the other disks were added to a copy of that folder.
		grownApart(f.singleFolderStore, "the other disks"),

		// What may be a copy could write to folders of its original.
		{
			// One folder looks like a copy, because its original may still be at its old path. Another folder has not
			// moved since it was last used, and so is taken to belong to the original store.
			name:    "store-and-copy",
			applies: f.originalMayExist() && f.hasUnmovedDisk,
			refusal: "the command line mixes the folders of a store with " +
				"those of its copy. Nothing was changed. Name the folders of only one of the two. Only if the named " +
				"folders replace their counterparts for good, first unmount or rename " +
				join(f.originals, f.unreadablePaths),
		},
		{
			name:    "shared-metadata-dir",
			applies: f.mayShareMetadataDirWithOriginal(),
			refusal: "the folders are a copy of a store, which may also use " + f.occupiedMetadataDir +
				". Nothing was changed. Copy its content into one of the folders, and " +
				"give the copy an empty --metadata-dir, or none. If the store has moved for good, unmount or rename " +
				"its old folders instead",
		},
		{
			// What looks moved may be a copy, and the disks that are not on the command line may be the original's.
			name:    "unnamed-disks",
			applies: f.moved != "" && f.unnamedDisks != "",
			refusal: f.moved + ", and its store also has disks that the command line does not name: " +
				f.unnamedDisks + ". Nothing was changed. If this is a copy of the store, " +
				"copy those folders too, and name their copies. If the store has moved, name all its disks",
		},

		// Disks of one store have run separately.
		{
			// The culprit is known: another server has provably written to this disk.
			name:    "diverged",
			applies: f.divergedDisk != "",
			refusal: f.divergedDisk + ": " + errDiverged.Error() + ". Nothing was changed. Start " +
				"with the disks of only one of the two histories, and keep the others until you are sure that you " +
				"need none of their data",
		},
		{
			// Two groups of disks disagree about the store's past, and it is unknown which group is right.
			name:    "two-times",
			applies: f.twoHistories != "",
			refusal: f.twoHistories + " are from different times or copies of the store. " +
				"Nothing was changed. Mount the right disks, or unmount those that are from a snapshot or a test; " +
				"then start again",
		},

		// The store starts.
		{name: rowCopy, applies: f.originals != ""}, // the same disks still exist at their former paths
		{name: rowMoved, applies: f.moved != ""},
		{name: rowSame, applies: true},
	}
}

// mayShareMetadataDirWithOriginal reports whether the store may be a copy whose --metadata-dir holds the metadata of
// the original store.
func (f identityFacts) mayShareMetadataDirWithOriginal() bool {
	if f.occupiedMetadataDir == "" { // the option is not set, or the folder has no metadata
		return false
	}
	if f.originalMayExist() {
		return true
	}
	// The check above looks for the original at the paths recorded on the disks. A copy overwrites those paths at its
	// first start, and leaves a marker file instead. If such a copy is later given a different --metadata-dir, the
	// metadata in there may be the original's.
	return f.isMarkedAsCopy && f.isNewMetadataDir
}

// decide returns the first row of the decision table that applies. The last row always does.
func (f identityFacts) decide() identityRow {
	rows := f.rows()
	return rows[slices.IndexFunc(rows, func(row identityRow) bool { return row.applies })]
}

// err returns the refusal with the name of its row, or nil.
func (r identityRow) err() error {
	if r.refusal == "" {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "%s (docs/reference/identity.md, row %s)", r.refusal, r.name)
}

// isAtRecordedPaths reports whether the verdict is that the store has been neither moved nor copied.
func (r identityRow) isAtRecordedPaths() bool { return r.name == rowSame }

// isCopy reports whether the verdict is that the folders are a copy of a store that still exists.
func (r identityRow) isCopy() bool { return r.name == rowCopy }

// grownApart returns the row of the decision table that refuses to combine the single-folder store in folder with disks
// or machines that were added to a copy of that store. others names them. The row does not apply if folder is "".
func grownApart(folder, others string) identityRow {
	return identityRow{"grown-apart", folder != "", fmt.Sprintf("%s is a store of its own, and %s have grown from "+
		"another copy of that store. Nothing was changed. If %[1]s is the right one, start it alone, or give it empty "+
		"folders to grow onto. Otherwise mount the right disk, or an empty one, in its place", folder, others)}
}

// ErrGrownApart refuses to merge a store in one folder with others, which are disks or machines.
func ErrGrownApart(folder, others string) error { return grownApart(folder, others).err() }

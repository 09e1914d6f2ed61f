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
	sameDisk     string // two folders have one disk
	machines     string // folders are of two machines of a cluster
	stores       string // folders are of two stores
	runsAlone    string // a folder is a whole store, beside disks with labels
	diverged     string // a disk has run on its own since a recovery gave it up
	twoHistories string // labels have different histories

	moved     string // a named folder had a path that is no longer named
	hasStayed bool   // a folder is where its own label says
	originals string // former paths still have the same disks
	hidden    string // former paths cannot be read, which proves nothing
	unnamed   string // other disks of the store are at paths that are not named
	isMarked  bool   // a folder has the CopyFile

	tablesDir      string // Options.TablesDir has metadata, or may have some
	isNewTablesDir bool   // the labels have recorded another one
}

// mayHaveOriginal is enough to refuse a start that could write to an original, but not to stop a backup.
func (f identityFacts) mayHaveOriginal() bool { return f.originals != "" || f.hidden != "" }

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

// rows returns the table. The first row that applies decides.
func (f identityFacts) rows() []identityRow {
	isCopyWithNewDir := f.isMarked && f.isNewTablesDir
	mayShareTablesDir := f.mayHaveOriginal() || isCopyWithNewDir
	return []identityRow{
		{"same-disk-twice", f.sameDisk != "", f.sameDisk + " are copies of one disk. Mount the right disks, " +
			"or empty the older copy to use it as a new disk; then start again"},
		{"two-machines", f.machines != "", f.machines + ". The cluster needs both: put each disk back into its " +
			"machine, then start again"},
		{"two-stores", f.stores != "", f.stores + ". Mount the right disks. If the data of one of these stores is " +
			"not needed any more, empty its folders; then start again"},
		grownApart(f.runsAlone, "the other disks"),
		{"store-and-copy", f.mayHaveOriginal() && f.hasStayed, "the command line mixes the folders of a store with " +
			"those of its copy. Nothing was changed. Name the folders of only one of the two. Only if the named " +
			"folders replace their counterparts for good, first unmount or rename " + join(f.originals, f.hidden)},
		{"shared-metadata-dir", mayShareTablesDir && f.tablesDir != "", "the folders are a copy of a store, which " +
			"may also use " + f.tablesDir + ". Nothing was changed. Copy its content into one of the folders, and " +
			"give the copy an empty --metadata-dir, or none. If the store has moved for good, unmount or rename its " +
			"old folders instead"},
		{"unnamed-disks", f.moved != "" && f.unnamed != "", f.moved + ", and its store also has disks that the " +
			"command line does not name: " + f.unnamed + ". Nothing was changed. If this is a copy of the store, " +
			"copy those folders too, and name their copies. If the store has moved, name all its disks"},
		{"diverged", f.diverged != "", f.diverged + ": " + errDiverged.Error() + ". Nothing was changed. Start " +
			"with the disks of only one of the two histories, and keep the others until you are sure that you need " +
			"none of their data"},
		{"two-times", f.twoHistories != "", f.twoHistories + " are from different times or copies of the store. " +
			"Nothing was changed. Mount the right disks, or unmount those that are from a snapshot or a test; " +
			"then start again"},
		{rowCopy, f.originals != "", ""},
		{rowMoved, f.moved != "", ""},
		{rowSame, true, ""},
	}
}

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

func grownApart(folder, others string) identityRow {
	return identityRow{"grown-apart", folder != "", fmt.Sprintf("%s is a store of its own, and %s have grown from "+
		"another copy of that store. Nothing was changed. If %[1]s is the right one, start it alone, or give it empty "+
		"folders to grow onto. Otherwise mount the right disk, or an empty one, in its place", folder, others)}
}

// ErrGrownApart refuses to merge a store in one folder with others, which are disks or machines.
func ErrGrownApart(folder, others string) error { return grownApart(folder, others).err() }

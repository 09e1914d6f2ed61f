package disks

import (
	"os"
	"strings"
	"testing"
)

// allIdentityFacts returns every combination of the facts.
func allIdentityFacts() (all []identityFacts) {
	var f identityFacts
	texts := []*string{&f.duplicateDisk, &f.mixedMachines, &f.mixedStores, &f.singleFolderStore, &f.divergedDisk, &f.twoHistories, &f.moved,
		&f.originals, &f.unreadablePaths, &f.unnamedDisks, &f.occupiedMetadataDir}
	flags := []*bool{&f.hasUnmovedDisk, &f.isMarkedAsCopy, &f.isNewMetadataDir}
	for bits := range 1 << (len(texts) + len(flags)) {
		for i, text := range texts {
			*text = strings.Repeat("/path", bits>>i&1)
		}
		for i, flag := range flags {
			*flag = bits>>(len(texts)+i)&1 == 1
		}
		all = append(all, f)
	}
	return all
}

// The promises are those of docs/reference/identity.md.
func TestEveryCombinationOfFactsKeepsThePromises(t *testing.T) {
	reached := map[string]bool{}
	for _, f := range allIdentityFacts() {
		row := f.decide()
		reached[row.name] = true
		refused := row.err() != nil
		conflicts := f.duplicateDisk + f.mixedMachines + f.mixedStores + f.singleFolderStore + f.divergedDisk + f.twoHistories
		mayBeCopy := f.originals+f.unreadablePaths != ""
		for promise, c := range map[string]struct{ given, then bool }{
			"different histories never run together":      {conflicts != "", refused},
			"a copy needs evidence":                       {row.name == rowCopy, f.originals != ""},
			"a copy spares the backup of its original":    {f.originals != "", refused || row.name == rowCopy},
			"a copy gets no named disk of its original":   {mayBeCopy && f.hasUnmovedDisk, refused},
			"a copy gets no added disk of its original":   {f.moved != "", row.name != rowSame},
			"a copy gets no metadata of its original":     {mayBeCopy && f.occupiedMetadataDir != "", refused},
			"no disk is left behind silently":             {f.moved != "" && f.unnamedDisks != "", refused},
			"an honest store starts":                      {conflicts+f.originals+f.unreadablePaths+f.unnamedDisks == "" && !f.isMarkedAsCopy, !refused},
			"a store may leave a path that it cannot see": {conflicts+f.unnamedDisks+f.occupiedMetadataDir == "" && !f.hasUnmovedDisk, !refused},
		} {
			if c.given && !c.then {
				t.Fatalf("with %+v, the row %s breaks the promise that %s", f, row.name, promise)
			}
		}
	}
	page, err := os.ReadFile("../../docs/reference/identity.md")
	if err != nil {
		t.Fatal(err)
	}
	rest := string(page)
	for _, row := range (identityFacts{}).rows() {
		if !reached[row.name] {
			t.Errorf("no facts reach the row %s", row.name)
		}
		var isListed bool
		if _, rest, isListed = strings.Cut(rest, "| `"+row.name+"` |"); !isListed {
			t.Fatalf("the reference page lacks the row %s, or has another order", row.name)
		}
	}
}

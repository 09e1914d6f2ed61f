package disks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Scrub implements raftnode.Journal. It compares the labels, the keys and all copies of the journal, and repairs
// them from each other.
func (j Journal) Scrub() (damage []*ompb.Finding, err error) {
	s := j.set
	var names []string
	var repairs []outcome[string]
	err = j.durably(func(files *journal) error {
		names = files.names()
		repairs = append(s.scrubLabels(j.ctx), s.scrubTail(j.ctx)...)
		return nil
	})
	// An error does not stop the scrub. All errors are returned at the end.
	repairs = append(repairs, s.scrubKeys(j.ctx)...)
	for _, name := range names {
		file, readErr := j.read(func(*journal) string { return name }) // reading repairs the damaged copies
		if errors.Is(readErr, errDamaged) {
			s.noteDamaged(j.ctx)
			damage = append(damage, &ompb.Finding{Severity: ompb.Finding_WARNING, Text: readErr.Error()})
			continue
		}
		err = errors.Join(err, readErr)
		// The journal may have deleted the file during the read. Its missing copies are then no damage.
		if len(file.repairs) > 0 && !s.isAnyFileObsolete(j.ctx, name) {
			repairs = append(repairs, file.repairs...)
		}
	}
	for _, o := range repairs {
		damage = append(damage, findingOfRepair(o))
	}
	for _, f := range damage {
		s.o.Log.Warn().Stringer("severity", f.Severity).Msg("scrub: " + f.Text)
	}
	return damage, err
}

// findingOfRepair describes an attempt to repair a file. repair.value is the file's path within its disk.
func findingOfRepair(repair outcome[string]) *ompb.Finding {
	path := filepath.Join(repair.Path, repair.value)
	if err := repair.err; err != nil {
		return &ompb.Finding{Severity: ompb.Finding_WARNING, Text: path + " is missing or damaged: " + err.Error()}
	}
	return &ompb.Finding{Severity: ompb.Finding_NOTE, Text: path + " was damaged, and is written again"}
}

// scrubTail marks the copies whose newest file differs, so that the file is written again. The caller holds s.writing.
func (s *Set) scrubTail(ctx context.Context) (repairs []outcome[string]) {
	files := &s.journal
	all, _, _ := s.readCopies(ctx, s.copies(), files.tail)
	for _, o := range all {
		files.current[o.Disk] = bytes.Equal(o.value, padded(files.tailContent))
		if !files.current[o.Disk] && o.isConclusive(ctx) {
			repairs = append(repairs, outcome[string]{o.Disk, filepath.Join(journalDir, files.tail), nil})
		}
	}
	return repairs
}

// scrubLabels rewrites each label that differs from what was last written to its disk. The caller holds s.writing.
func (s *Set) scrubLabels(ctx context.Context) (repairs []outcome[string]) {
	for _, o := range s.readEverywhere(ctx, labelFile) {
		encoded, err := o.label.encode()
		bothCopies := slices.Concat(encoded, encoded)
		if err == nil && !bytes.HasPrefix(o.value, bothCopies) {
			err := s.writeLabels(ctx, []*Disk{o.Disk}, func(*label) {}) // the same label, without an edit
			repairs = append(repairs, outcome[string]{o.Disk, labelFile, err})
		}
	}
	return repairs
}

// scrubKeys compares the key files on all disks with the keys in use, and repairs damaged files. It returns one outcome
// for each wrong file, with the name of the file as its value.
func (s *Set) scrubKeys(ctx context.Context) (repairs []outcome[string]) {
	differingFrom := func(key []byte, copies []outcome[[]byte]) []outcome[[]byte] {
		return slices.DeleteFunc(slices.Clone(copies), func(o outcome[[]byte]) bool {
			return o.err == nil && checksum(o.value) == checksum(key)
		})
	}
	for name, key := range s.keys {
		copies := s.readEverywhere(ctx, name)
		wrong := differingFrom(key, copies)
		if len(wrong) == 0 {
			continue
		}
		isSameEverywhere := len(differingFrom(wrong[0].value, copies)) == 0
		if isSameEverywhere && keyfile.Keeps(wrong[0].value, key) {
			continue // the operator has added a key on all disks, for the next start
		}
		atLeastHalfAreRight := 2*len(wrong) <= len(copies)
		for _, o := range wrong {
			var err error
			// Overwrite the file only if it is clearly damaged. If most disks differ, or the file has another valid
			// key, an operator may have changed the key for the next start. Then the key in use is only saved beside
			// it.
			if atLeastHalfAreRight && !isOtherKey(name, o.value, key) {
				wasRead := o.err == nil
				err = s.Do(ctx, o.Disk, func() error { return s.replaceKey(o.Disk, name, o.value, wasRead) })
			} else {
				err = s.saveKeyInUse(ctx, o.Disk, name)
			}
			repairs = append(repairs, outcome[string]{o.Disk, name, err})
		}
	}
	return repairs
}

// saveKeyInUse saves a key that may exist only in memory, and returns what the operator must be told.
func (s *Set) saveKeyInUse(ctx context.Context, d *Disk, name string) error {
	saved := keyfile.InUseName(name, s.keys[name])
	advice := filepath.Base(saved) + ", and delete that copy when it is no longer needed"
	if s.Do(ctx, d, func() error { return replaceFile(d.root, saved, s.keys[name]) }) != nil {
		advice = "your copy of the key"
	}
	return fmt.Errorf("it lacks the key that is in use; if you have changed the key, do so on all disks and restart; "+
		"otherwise replace the file with %s", advice)
}

// readEverywhere reads a file from all disks in use, and leaves out the disks that fail or hang meanwhile.
func (s *Set) readEverywhere(ctx context.Context, name string) []outcome[[]byte] {
	all := each(ctx, s.o.patience, unhurried, s.InUse(), func(d *Disk) ([]byte, error) {
		return uncached.ReadFileIn(d.root, name)
	})
	return slices.DeleteFunc(all, func(o outcome[[]byte]) bool { return !o.isConclusive(ctx) })
}

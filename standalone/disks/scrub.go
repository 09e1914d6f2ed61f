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

// Scrub implements raftnode.Journal. It checks the disk labels, the key files and all copies of the journal for damage,
// and repairs what it can. It logs and returns its findings. An error does not stop the scrub, so both results can be
// set.
func (j Journal) Scrub() (findings []*ompb.Finding, err error) {
	s := j.set

	// The labels and the newest log file, the tail, can change at any time. So they are checked with the journal
	// locked.
	var fileNames []string
	var labelRepairs, tailRepairs []outcome[string]
	lockErr := j.withSyncedCopies(func(files *journal) error {
		fileNames = files.names()
		labelRepairs = s.scrubLabels(j.ctx)
		tailRepairs = s.scrubTail(j.ctx)
		return nil
	})
	keyRepairs := s.scrubKeys(j.ctx)
	fileRepairs, beyondRepair, readErr := j.scrubFiles(fileNames)

	findings = beyondRepair
	for _, repair := range slices.Concat(labelRepairs, tailRepairs, keyRepairs, fileRepairs) {
		findings = append(findings, findingOfRepair(repair))
	}
	for _, finding := range findings {
		s.opts.Log.Warn().Stringer("severity", finding.Severity).Msg("scrub: " + finding.Text)
	}
	return findings, errors.Join(lockErr, readErr)
}

// scrubFiles reads the named journal files, because reading a file also repairs its damaged copies from the intact
// ones. It returns those repairs, a finding for each file that is damaged in all copies, and any other read errors.
func (j Journal) scrubFiles(names []string) (repairs []outcome[string], beyondRepair []*ompb.Finding, err error) {
	for _, name := range names {
		chooseThisFile := func(*journal) string { return name }
		file, readErr := j.read(chooseThisFile)
		if errors.Is(readErr, errDamaged) {
			j.set.noteDamaged(j.ctx) // om will be asked for a snapshot that supersedes the file
			beyondRepair = append(beyondRepair, &ompb.Finding{Severity: ompb.Finding_WARNING, Text: readErr.Error()})
			continue
		}
		err = errors.Join(err, readErr)

		// If the journal itself has deleted the file during the read, missing copies are not worth reporting.
		if len(file.repairs) > 0 && !j.set.isAnyFileObsolete(j.ctx, name) {
			repairs = append(repairs, file.repairs...)
		}
	}
	return repairs, beyondRepair, err
}

// findingOfRepair describes an attempt to repair a file. repair.value is the file's path within its disk.
func findingOfRepair(repair outcome[string]) *ompb.Finding {
	path := filepath.Join(repair.Path, repair.value)
	if err := repair.err; err != nil {
		return &ompb.Finding{Severity: ompb.Finding_WARNING, Text: path + " is missing or damaged: " + err.Error()}
	}
	return &ompb.Finding{Severity: ompb.Finding_NOTE, Text: path + " was damaged, and is written again"}
}

// scrubTail compares each disk's copy of the newest log file, the tail, with the content in memory. It returns one
// entry for each damaged copy, with the file's path as its value. It must run inside Journal.withSyncedCopies, which
// afterwards rewrites every copy that is no longer flagged as current.
func (s *Set) scrubTail(ctx context.Context) (repairs []outcome[string]) {
	files := &s.journal
	expected := padded(files.tailContent) // on disk, the file is filled up with zeros

	// The other results describe a merge of the copies, which is not needed when the right content is known.
	reads, _, _ := s.readCopies(ctx, s.copies(), files.tail)
	for _, read := range reads {
		isIntact := bytes.Equal(read.value, expected)
		files.current[read.Disk] = isIntact
		if !isIntact && read.isConclusive(ctx) { // a cancelled read or a failed disk proves no damage to the file
			repairs = append(repairs, outcome[string]{Disk: read.Disk, value: filepath.Join(journalDir, files.tail)})
		}
	}
	return repairs
}

// scrubLabels compares the label file on each disk with that disk's label in memory, and rewrites the files that
// differ. It returns the result of each rewrite. The caller holds s.writing.
func (s *Set) scrubLabels(ctx context.Context) (repairs []outcome[string]) {
	for _, read := range s.readEverywhere(ctx, labelFile) {
		disk := read.Disk
		encoded, err := disk.label.encode()
		if err != nil {
			continue // there is nothing to compare with, and a rewrite would fail in the same way
		}

		// The file holds the label twice in a row, to survive a torn write. Any bytes after that are ignored here,
		// because a rewrite does not truncate the file.
		expected := slices.Concat(encoded, encoded)
		if bytes.HasPrefix(read.value, expected) {
			continue
		}
		noEdit := func(*label) {}
		err = s.writeLabels(ctx, []*Disk{disk}, noEdit)
		repairs = append(repairs, outcome[string]{Disk: disk, value: labelFile, err: err})
	}
	return repairs
}

// scrubKeys checks every key file on all disks, and returns the combined results of scrubKeyFile.
func (s *Set) scrubKeys(ctx context.Context) (repairs []outcome[string]) {
	for name, keyInUse := range s.keys {
		repairs = append(repairs, s.scrubKeyFile(ctx, name, keyInUse)...)
	}
	return repairs
}

// scrubKeyFile compares the named key file on all disks with the key in use, and repairs the copies that are clearly
// damaged. It returns one outcome for each differing copy, with an error if that copy was not repaired.
func (s *Set) scrubKeyFile(ctx context.Context, name string, keyInUse []byte) (repairs []outcome[string]) {
	reads := s.readEverywhere(ctx, name)
	var differing []outcome[[]byte]
	for _, read := range reads {
		if read.err != nil || checksum(read.value) != checksum(keyInUse) {
			differing = append(differing, read)
		}
	}
	if len(differing) == 0 {
		return nil
	}
	if isExtendedEverywhere(reads, keyInUse) {
		return nil // the operator has added a key on all disks, for the next start
	}

	mostDiffer := 2*len(differing) > len(reads)
	for _, read := range differing {
		repair := outcome[string]{Disk: read.Disk, value: name}
		// If most copies differ, or this copy holds another valid key, the operator may be changing the key. Such a
		// file must not be overwritten.
		if mostDiffer || isOtherKey(name, read.value, keyInUse) {
			repair.err = s.saveKeyAndAdvise(ctx, read.Disk, name)
		} else {
			wasRead := read.err == nil
			overwrite := func() error { return s.replaceKey(read.Disk, name, read.value, wasRead) }
			repair.err = s.Do(ctx, read.Disk, overwrite)
		}
		repairs = append(repairs, repair)
	}
	return repairs
}

// isExtendedEverywhere reports whether all disks have the same content in a key file, and that content still includes
// every line of keysInUse. reads has the result of reading the file from each disk, and must not be empty.
func isExtendedEverywhere(reads []outcome[[]byte], keysInUse []byte) bool {
	content := reads[0].value
	for _, read := range reads {
		if read.err != nil || checksum(read.value) != checksum(content) {
			return false
		}
	}
	missingLines := keyfile.Dropped(content, keysInUse)
	return len(missingLines) == 0
}

// saveKeyAndAdvise handles a key file that no longer has the key in use, but must not be overwritten, because the
// operator may have edited it. The key in use may now exist only in memory, so it is saved beside that file.
//
// The key file itself stays wrong, so the result is never nil. It is the advice for the operator, which the scrub
// prints after the path of the key file.
func (s *Set) saveKeyAndAdvise(ctx context.Context, disk *Disk, name string) (advice error) {
	const problem = "it lacks the key that is in use; if you have changed the key, do so on all disks and restart"

	keyInUse := s.keys[name]
	savedName := keyfile.InUseName(name, keyInUse)
	save := func() error { return replaceFile(disk.root, savedName, keyInUse) }
	if err := s.Do(ctx, disk, save); err != nil { // the operator has to fall back on a backup
		return fmt.Errorf("%s; otherwise replace the file with your copy of the key", problem)
	}
	return fmt.Errorf("%s; otherwise replace the file with %s, and delete that copy when it is no longer needed",
		problem, filepath.Base(savedName))
}

// readEverywhere reads a file from all disks in use, and leaves out the disks that fail or hang meanwhile.
func (s *Set) readEverywhere(ctx context.Context, name string) []outcome[[]byte] {
	all := each(ctx, s.opts.timeouts, unhurried, s.InUse(), func(d *Disk) ([]byte, error) {
		return uncached.ReadFileIn(d.root, name)
	})
	return slices.DeleteFunc(all, func(o outcome[[]byte]) bool { return !o.isConclusive(ctx) })
}

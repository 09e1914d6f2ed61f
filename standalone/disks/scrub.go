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
		file, readErr := j.readFile(name)
		if errors.Is(readErr, errDamaged) {
			j.set.noteDamaged(j.ctx) // om will be asked for a snapshot that supersedes the file
			beyondRepair = append(beyondRepair, &ompb.Finding{Severity: ompb.Finding_WARNING, Text: readErr.Error()})
			continue
		}
		err = errors.Join(err, readErr)

		// A new snapshot may have made the file obsolete during the read. Its copies were then deleted on purpose, and
		// their repair is no sign of damage.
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

// scrubTail compares each disk's copy of the tail (the newest log file) with the content in memory, and returns the
// disk and the path of each damaged copy. It must run inside Journal.withSyncedCopies, which afterwards rewrites the
// copies that are not up to date.
func (s *Set) scrubTail(ctx context.Context) (damaged []outcome[string]) {
	files := &s.journal
	expected := padded(files.tailContent) // on disk, the file is filled up with zeros

	for _, read := range s.readCopies(ctx, s.copies(), files.tail) {
		// A rewrite is harmless, so a copy stays up to date only if it is proven intact.
		isIntact := bytes.Equal(read.value, expected)
		files.upToDate[read.Disk] = isIntact

		// A report needs proof of damage, which a cancelled read or a failed disk does not give.
		if !isIntact && read.isConclusive(ctx) {
			damaged = append(damaged, outcome[string]{Disk: read.Disk, value: filepath.Join(journalDir, files.tail)})
		}
	}
	return damaged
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
// damaged.
//
// The result has one entry for each differing copy, for the scrub's report. Its value is the file's name. Its err is
// nil after a repair, and otherwise tells the operator what went wrong or what to do.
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
	// If all disks have the same new content, which still includes the key in use, the operator has added a key for the
	// next start.
	if content, allAgree := commonContent(reads); allAgree && keyfile.Keeps(content, keyInUse) {
		return nil
	}

	mostDiffer := 2*len(differing) > len(reads)
	for _, read := range differing {
		repair := outcome[string]{Disk: read.Disk, value: name}
		// If most copies differ, or this copy holds another valid key, the operator may be changing the key. Such a
		// file must not be overwritten.
		if mostDiffer || isOtherKey(name, read.value, keyInUse) {
			repair.err = s.saveKeyAndAdvise(ctx, read.Disk, name)
		} else {
			// If the old content was readable, replaceKey saves it under another name first, so that no key is ever
			// lost.
			wasRead := read.err == nil
			overwrite := func() error { return s.replaceKey(read.Disk, name, read.value, wasRead) }
			repair.err = s.Do(ctx, read.Disk, overwrite)
		}
		repairs = append(repairs, repair)
	}
	return repairs
}

// commonContent returns the content of a key file if all disks have the same, apart from surrounding white space. reads
// has the result of reading the file from each disk, and must not be empty.
func commonContent(reads []outcome[[]byte]) (content []byte, allAgree bool) {
	content = reads[0].value
	for _, read := range reads {
		// Unlike a comparison of the bytes, checksum ignores surrounding white space, such as a final newline.
		if read.err != nil || checksum(read.value) != checksum(content) {
			return nil, false
		}
	}
	return content, true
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

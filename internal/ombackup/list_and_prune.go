package ombackup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/system/glob"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// File is a backup in a directory. Without a valid header, it holds only the path.
type File struct {
	Path string
	Header
}

// hasDamagedHeader reports whether List could not read the file's header. Every valid header has a format number.
func (f File) hasDamagedHeader() bool { return f.Format == 0 }

// List returns the full backups in dir, oldest first. It reads only their headers. A file with a damaged header is
// listed too, with a zero Header, so that callers can report or remove it. A missing dir counts as empty.
func List(dir string) (files []File, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), Suffix) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		header, err := readHeaderOf(path)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		files = append(files, File{Path: path, Header: header})
	}
	sortOldestFirst(files)
	return files, nil
}

// sortOldestFirst sorts backups by the age of their metadata. files must come in the order of their names, which is
// the order of their dates.
//
// Dates alone are unreliable: a fast clock could make an old backup look like the newest. So the backups of a cluster
// are ordered by the id of their last disaster recovery, and then by raft index.
func sortOldestFirst(files []File) {
	// Raft indexes of different clusters cannot be compared, so the clusters are ranked by their last date.
	clusterRank := map[string]int{}
	for i, file := range files {
		clusterRank[file.Cluster] = i // the cluster's last file wins
	}
	slices.SortStableFunc(files, func(a, b File) int {
		return cmp.Or(
			cmp.Compare(clusterRank[a.Cluster], clusterRank[b.Cluster]),
			cmp.Compare(a.Recovery, b.Recovery),
			cmp.Compare(a.Index, b.Index),
		)
	})
}

// Prune deletes old and damaged full backups from dir, together with their incremental backups. keep is the number of
// full backups to retain; see expendableBackups. Prune also deletes the temporary files of interrupted downloads.
func Prune(dir string, keep int) error {
	backups, err := List(dir)
	if err != nil {
		return err
	}
	tempFiles, err := glob.In(dir, "incoming-*.tmp")
	if err != nil {
		return err
	}
	for _, path := range slices.Concat(tempFiles, expendableBackups(backups, keep)) {
		incrementalsErr := os.RemoveAll(path + changesSuffix) // succeeds if there is no such folder
		fileErr := os.Remove(path)
		if err := cmp.Or(incrementalsErr, fileErr); err != nil {
			return err
		}
	}
	return nil
}

// expendableBackups returns the paths of the backups that can be deleted. backups is sorted oldest first, and keep is
// how many of the newest intact backups to retain.
//
// The backups from before and after a disaster recovery are counted separately. If the operator has restored the wrong
// backup, the right backup then still exists.
func expendableBackups(backups []File, keep int) (paths []string) {
	// A corrupt backup must not displace an older, intact backup. Detecting corruption means reading the whole file, so
	// it is skipped if there are too few backups for any to be displaced.
	mustVerify := len(backups) > keep

	keptByRecovery := map[uint64]int{}
	for _, backup := range slices.Backward(backups) {
		hasEnoughNewer := keptByRecovery[backup.Recovery] == keep
		switch {
		case backup.hasDamagedHeader(), hasEnoughNewer:
			paths = append(paths, backup.Path)
		case mustVerify && isCorrupt(backup.Path):
			paths = append(paths, backup.Path)
		default:
			keptByRecovery[backup.Recovery]++
		}
	}
	return paths
}

// isCorrupt reports whether a file has wrong content or a bad sector. Any other failed read may succeed later.
func isCorrupt(path string) bool {
	_, err := Verify(path)
	if !errors.Is(err, ErrDamaged) {
		return false
	}
	// ErrDamaged covers both wrong content and I/O errors. An I/O error counts only if FindBad reports a bad sector.
	_, isIOError := errors.AsType[*os.PathError](err)
	return !isIOError || sectors.FindBad(path) != nil
}

// Find selects and verifies the backup to restore. If path is a file, that file is selected. If path is a directory,
// the newest intact backup in it is selected, whether full or incremental.
//
// skipped describes possibly newer backups that the restore will not include. The operator sees each entry after the
// words "Warning: skipped".
func Find(path string) (found string, header Header, skipped []error, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", Header{}, nil, err
	}
	if info.IsDir() {
		return findInFolder(path)
	}
	header, err = verifyRestorable(path)
	if hasIncrementalBackups(path) { // restoring only path leaves them out
		skipped = append(skipped, fmt.Errorf("the later changes in %s: name the folder %s to restore them too",
			path+changesSuffix, filepath.Dir(path)))
	}
	return path, header, skipped, err
}

// verifyRestorable verifies the backup at path and all earlier backups that it builds on, and returns its header.
func verifyRestorable(path string) (Header, error) {
	files, err := filesToRestore(path)
	if err != nil {
		return Header{}, err
	}
	_, header, err := verifyChain(files)
	return header, err
}

// hasIncrementalBackups reports whether any incremental backups are known to build on the backup at path.
func hasIncrementalBackups(path string) bool {
	chain, _ := chainOf(path) // the answer only serves a warning, so a failed listing must not stop a restore
	incrementals := chain[1:] // the chain always starts with path itself
	return len(incrementals) > 0
}

// findInFolder returns the backup in dir that restores the newest metadata. Each full backup (a base) starts a chain of
// incremental backups, which is usable up to its first damaged file. skipped has the errors of damaged files that might
// have been newer than the result.
func findInFolder(dir string) (path string, _ Header, skipped []error, _ error) {
	bases, err := List(dir)
	if err != nil {
		return "", Header{}, nil, err
	}

	// The newest base usually wins. But the chain of an older base may have grown past it, so all are considered.
	var best File
	for _, base := range slices.Backward(bases) {
		chain, listErr := chainOf(base.Path)
		if best.Path != "" && !mayEndAfter(base, chain, best) {
			continue
		}
		lastIntact, header, verifyErr := verifyChain(chain)
		if err := cmp.Or(verifyErr, listErr); err != nil {
			skipped = append(skipped, err)
		}
		if lastIntact == "" { // the base itself is damaged
			continue
		}
		if best.Path == "" || header.Index > best.Index {
			best = File{Path: lastIntact, Header: header}
		}
	}

	switch {
	case best.Path != "":
		return best.Path, best.Header, skipped, nil
	case len(skipped) > 0:
		return "", Header{}, nil, errors.Join(skipped...)
	default:
		return "", Header{}, nil, fmt.Errorf("there is no backup (*%s) in %s", Suffix, dir)
	}
}

// mayEndAfter reports whether a chain of backup files, which starts with base, may reach a higher raft index than the
// backup other. It reads only the last header, which is much cheaper than verifying the chain.
func mayEndAfter(base File, chain []string, other File) bool {
	last, err := readHeaderOf(chain[len(chain)-1])
	switch {
	case base.Cluster != other.Cluster, base.Recovery != other.Recovery: // the indexes are of different raft logs
		return false
	case err != nil: // the files before the unreadable one may still be newer
		return true
	default:
		return last.Index > other.Index
	}
}

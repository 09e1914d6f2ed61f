package standalone

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// secretKeyConfigured reports whether the settings contain the key that encrypts S3 secrets, or name its file.
func (c *Cluster) secretKeyConfigured() bool {
	return c.opts.Conf.String("ozone.om.s3.secret.key") != "" || c.opts.Conf.String("ozone.om.s3.secret.key.file") != ""
}

// watchSecretKey watches the secret key of the disks, if they have one.
func (s *diskStore) watchSecretKey(machine string) {
	if inUse := s.set.Keys()[disks.SecretKey]; len(inUse) > 0 {
		s.c.watchSecretKey(machine, inUse, s.keyFolders)
	}
}

// watchSecretKey starts a background check of the files with the secret key, which encrypts the users' S3 secrets. If
// the key in use disappears from all folders, the next start would lack it, so the check reports a problem to om for
// "ozone admin status". No check is needed if security is off, or if the key comes from the settings.
//
// inUse is the key with which the machine has started. If it is empty, the first key that can be read is used instead.
func (c *Cluster) watchSecretKey(machine string, inUse []byte, folders func() []string) {
	if !c.Secure() || c.secretKeyConfigured() {
		return
	}
	w := secretKeyWatch{machine: machine, inUse: inUse, patience: noticeInterval, files: map[string]*secretKeyFile{}}
	c.background(func(ctx context.Context) {
		isCleared := false // om may still have a report from before a restart of this machine
		for range ticks.Every(ctx, noticeInterval) {
			found := w.problems(ctx, folders())
			// A problem is reported in every round. An empty report withdraws it, and is needed only once.
			needsReport := found != nil || !isCleared
			if needsReport && ctx.Err() == nil {
				err := c.client.ReportProblems(ctx, "secret key of "+machine, found)
				isCleared = err == nil && found == nil
			}
		}
	})
}

type secretKeyWatch struct {
	machine  string
	inUse    []byte
	patience time.Duration             // a file that takes longer counts as unreadable
	files    map[string]*secretKeyFile // by folder
}

// problems returns a problem for the operator if no folder has the key in use for encrypting the users' S3 secrets. The
// key then exists only in memory, and a restart would lose it. While any folder has a copy, the result is nil.
func (w *secretKeyWatch) problems(ctx context.Context, folders []string) []problems.Found {
	for _, dir := range folders {
		if w.hasKey(ctx, dir) {
			return nil
		}
	}
	problem := problems.Found{Kind: problems.SecretKeyFileChanged}
	for _, dir := range folders {
		problem.Items = append(problem.Items, filepath.Join(dir, disks.SecretKey)+" on "+w.machine)
	}
	return []problems.Found{problem}
}

// hasKey reports whether a folder has the secret key. The check runs in the background, because the disk may hang.
// Without an answer in time, the result is false. The next call then waits for the same check, and starts no new one.
func (w *secretKeyWatch) hasKey(ctx context.Context, dir string) bool {
	f := w.files[dir]
	if f == nil {
		f = &secretKeyFile{path: filepath.Join(dir, disks.SecretKey), inUse: w.inUse, answer: make(chan bool, 1)}
		w.files[dir] = f
	}
	if !f.isChecking {
		f.isChecking = true
		go func() { f.answer <- f.check() }() // it may hang like any use of a disk
	}
	select {
	case has := <-f.answer:
		f.isChecking = false
		return has
	case <-time.After(w.patience):
	case <-ctx.Done():
	}
	return false
}

type secretKeyFile struct {
	path       string
	isChecking bool // the answer of a check is outstanding
	answer     chan bool

	// Only check uses the rest.
	inUse        []byte
	lastGoodStat os.FileInfo // the file when it had the key last; it is not read again, so that its disk can sleep
}

// check reports whether the file still contains the key in use. So that the disk can sleep, the file is read only if it
// has changed since the last successful check.
func (f *secretKeyFile) check() bool {
	info, err := os.Stat(f.path)
	if err != nil {
		return false
	}
	isUnchanged := os.SameFile(info, f.lastGoodStat) && info.ModTime().Equal(f.lastGoodStat.ModTime())
	if isUnchanged {
		return true
	}

	content, err := os.ReadFile(f.path)
	if err != nil || len(content) == 0 {
		return false
	}
	if len(f.inUse) == 0 {
		f.inUse = content // the key was unreadable at startup, so assume that this is the one in use
	} else if !keyfile.Keeps(content, f.inUse) { // the file may gain keys, but must not lose any
		return false
	}
	f.lastGoodStat = info
	return true
}

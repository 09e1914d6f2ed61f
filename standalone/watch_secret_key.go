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

// watchSecretKey has the status warn while none of the folders has the secret key with which the machine has started.
// If inUse is empty, the first content that can be read stands for that key.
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
	inUse []byte
	good  os.FileInfo // the file when it had the key last; it is not read again, so that its disk can sleep
}

// check reports whether the file has the key in use. It reads the file only if that has changed since the last success.
func (f *secretKeyFile) check() bool {
	info, err := os.Stat(f.path)
	if err != nil {
		return false
	}
	if os.SameFile(info, f.good) && info.ModTime().Equal(f.good.ModTime()) {
		return true
	}
	content, err := os.ReadFile(f.path)
	hasContent := err == nil && len(content) > 0
	if !hasContent || !keyfile.Keeps(content, f.inUse) {
		return false
	}
	if len(f.inUse) == 0 { // the key could not be read at the start, so the first content stands for it
		f.inUse = content
	}
	f.good = info
	return true
}

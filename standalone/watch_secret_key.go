package standalone

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// secretKeyConfigured reports whether the settings contain the key that encrypts S3 secrets, or name its file.
func (c *Cluster) secretKeyConfigured() bool {
	return c.opts.Conf.String("ozone.om.s3.secret.key") != "" || c.opts.Conf.String("ozone.om.s3.secret.key.file") != ""
}

// watchSecretKey has the status warn while none of the folders has the secret key with which the machine has started.
func (c *Cluster) watchSecretKey(machine string, inUse []byte, folders func() []string) {
	if len(inUse) == 0 || !c.Secure() || c.secretKeyConfigured() {
		return
	}
	w := secretKeyWatch{machine: machine, inUse: inUse}
	c.background(func(ctx context.Context) {
		isCleared := false // om may still have a report from before a restart of this machine
		for range ticks.Every(ctx, noticeInterval) {
			found := make(chan []client.Problem, 1)
			go func() { found <- w.problems(folders()) }() // it may hang like any use of a disk
			select {
			case problems := <-found:
				if problems != nil || !isCleared {
					err := c.client.ReportProblems(ctx, "secret key of "+machine, problems)
					isCleared = err == nil && problems == nil
				}
			case <-ctx.Done():
				return
			}
		}
	})
}

type secretKeyWatch struct {
	machine string
	inUse   []byte
	good    os.FileInfo // the file that had the key last; it is not read again, so that its disk can sleep
}

func (w *secretKeyWatch) problems(folders []string) []client.Problem {
	if slices.ContainsFunc(folders, w.hasKey) {
		return nil
	}
	problem := client.Problem{
		Kind: "secret-key-file-changed", Title: "The file secret.key is unreadable, or lacks a key that is in use",
		Meaning: "The secrets of users are encrypted with that key, so the next start may be refused.",
		Action: "Put your copy of the file back. If you have retired the key on purpose, restart the server. " +
			`If you have no copy, run "ozone admin check --read-data" before the server stops: it saves the key.`,
	}
	for _, dir := range folders {
		problem.Items = append(problem.Items, filepath.Join(dir, disks.SecretKey)+" on "+w.machine)
	}
	return []client.Problem{problem}
}

func (w *secretKeyWatch) hasKey(dir string) bool {
	path := filepath.Join(dir, disks.SecretKey)
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	if os.SameFile(info, w.good) && info.ModTime().Equal(w.good.ModTime()) {
		return true
	}
	if content, _ := os.ReadFile(path); !keyfile.Keeps(content, w.inUse) {
		return false
	}
	w.good = info
	return true
}

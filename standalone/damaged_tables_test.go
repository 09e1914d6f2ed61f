package standalone

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// rot changes a text wherever it is in om's table files, without replacing the files.
func rot(t *testing.T, tables, text string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(tables, "*.sst"))
	found := false
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		found = found || bytes.Contains(content, []byte(text))
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.Write(bytes.ReplaceAll(content, []byte(text), []byte(strings.ToUpper(text))))
		}
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if !found {
		t.Fatalf("no table of %v has %q", paths, text)
	}
}

// TestOnlyOMNamesItsBackup: a table of the only om is damaged while it runs. The store gives no wrong answer, stops,
// and names a command that brings the objects back.
func TestOnlyOMNamesItsBackup(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	copies := filepath.Join(dir, "datanode-1", "om-backup")
	c := start(t, Options{DataDir: dir, Conf: set(t, map[string]string{"mini.datanode.om.backup.interval": "20ms"})})
	bucket := openBucket(t, c)
	for i := range 100 { // so that the needle shares no block with the rows that every start reads
		do(t, "PUT", fmt.Sprintf("%s/bucket/%c-%d", c.Endpoint(), "az"[i%2], i), nil)
	}
	do(t, "PUT", c.Endpoint()+"/bucket/needle", nil)
	_, index, _ := ombackup.Sources(t.Context(), []ombackup.Source{c.om})
	testenv.Eventually(t, "the datanode copies the metadata", func() bool {
		_, h, _, err := ombackup.Find(copies)
		return err == nil && h.Index >= index
	})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	c = start(t, Options{DataDir: dir})
	rot(t, filepath.Join(dir, "om", "table"), "eedle")
	read, cancel := context.WithCancel(t.Context())
	defer cancel()
	answer := make(chan error, 1)
	go func() { answer <- getNeedle(read, c) }()
	command := fmt.Sprintf("ozone admin om restore %s --to %s", copies, filepath.Join(dir, "om"))
	select {
	case err := <-c.Failed():
		if !strings.Contains(err.Error(), command) {
			t.Errorf("the store stops with: %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the store still runs after a minute, want it to stop because of the damage")
	}
	cancel()
	if err := <-answer; err != nil {
		t.Error(err)
	}
	_ = c.Close() // whatever still reads the tables fails
	if _, err := Start(t.Context(), Options{DataDir: dir}); err == nil || !strings.Contains(err.Error(), command) {
		t.Fatalf("the next start: error = %v, want it to contain %q", err, command)
	}

	restore(t, copies, dir)
	c = start(t, Options{DataDir: dir})
	if found := len(keys(t, c, bucket)); found != 101 {
		t.Errorf("%d keys after the restore", found)
	}
	mustPassCheck(t, c)
}

// getNeedle returns an error if the store answers with anything but 503 before ctx ends.
func getNeedle(ctx context.Context, c *Cluster) error {
	req, err := http.NewRequestWithContext(ctx, "GET", c.Endpoint()+"/bucket/needle", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusServiceUnavailable {
		return fmt.Errorf("the damaged object gets %s", resp.Status)
	}
	return nil
}

// TestDamagedTablesAreBuiltAgain: on several disks, a table is damaged while om runs. Every answer is right or 503, and
// the store heals by itself.
func TestDamagedTablesAreBuiltAgain(t *testing.T) {
	testenv.Medium(t)
	testenv.NeedPatch(t, table.Patched())
	m := newMachine(t, 3, nil)
	do(t, "PUT", m.Endpoint()+"/bucket/needle", []byte("found"))
	m.restart(func() {})
	damaged := m.tables()
	rot(t, filepath.Join(damaged, "table"), "eedle")
	testenv.Eventually(t, "the object can be read again", func() bool {
		resp, err := http.Get(m.Endpoint() + "/bucket/needle")
		m.must(err)
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("the damaged object gets %s", resp.Status)
		}
		return resp.StatusCode == http.StatusOK
	})
	m.check()
	if m.tables() == damaged {
		t.Error("om goes on with the damaged tables")
	}
	testenv.Eventually(t, "the check passes", func() bool {
		return runCheck(t, m.Cluster, client.CheckOptions{ReadData: true}).Passed
	})
}

// The only om has nothing but this backup to recover from.
func TestCheckReplacesADamagedMetadataBackup(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	copies := filepath.Join(dir, "datanode-1", "om-backup")
	c := start(t, Options{DataDir: dir, Conf: set(t, map[string]string{"mini.datanode.om.backup.interval": "1h"})})
	openBucket(t, c)
	for name, damage := range map[string]func(base, changes string) error{
		"truncated base":  func(base, _ string) error { return os.Truncate(base, 300) },
		"empty base":      func(base, _ string) error { return os.Truncate(base, 0) },
		"bad header":      func(base, _ string) error { return flipBit(base, 2) },
		"deleted base":    func(base, _ string) error { return os.Remove(base) },
		"deleted folder":  func(_, _ string) error { return os.RemoveAll(copies) },
		"empty changes":   func(_, changes string) error { return os.Truncate(changes, 0) },
		"deleted changes": func(_, changes string) error { return os.Remove(changes) },
	} {
		base, changes := backUpMetadata(t, c, copies)
		mustPassCheck(t, c)
		if err := damage(base, changes); err != nil {
			t.Fatal(err)
		}
		report := runCheck(t, c, client.CheckOptions{ReadData: true})
		if !report.Passed {
			t.Errorf("%s: the check has failed, want it to pass: %v", name, report)
		}
		if len(report.Findings) != 1 {
			t.Fatalf("%s: the check finds %v, want one finding", name, report.Findings)
		}
		if text := report.Findings[0].Text; !strings.Contains(text, base) {
			t.Errorf("%s: the finding is %q, want it to name %s", name, text, base)
		}
		if _, _, _, err := ombackup.Find(copies); err != nil {
			t.Errorf("%s: after the check: %v", name, err)
		}
	}
}

// backUpMetadata writes a base and a file of changes to dir.
func backUpMetadata(t *testing.T, c *Cluster, dir string) (base, changes string) {
	t.Helper()
	base, h, err := ombackup.Fetch(t.Context(), c.om, &ompb.GetBackup{}, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	do(t, "PUT", c.Endpoint()+"/bucket/change", nil)
	since := &ompb.GetBackup{Have: h.Index, Term: h.Term, Cluster: h.Cluster}
	if changes, _, err = ombackup.Fetch(t.Context(), c.om, since, base+".changes", nil); err != nil {
		t.Fatal(err)
	}
	return base, changes
}

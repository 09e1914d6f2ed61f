package standalone

import (
	"net/http"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestUndoKeepsTheRedundancyOfAGrownStore(t *testing.T) {
	testenv.Medium(t)
	m, ref := newMachineWithOneFolder(t, Options{Host: testHost()}), client.S3Bucket("bucket")
	do(t, http.MethodPut, m.Endpoint()+"/bucket", nil)
	m.put()
	_, err := m.Client().CreateSnapshot(t.Context(), ref, "small", client.PointInTime{})
	m.must(err)
	beforeGrowth := client.UndoOptions{At: client.PointInTime{Snapshot: "small"}}
	m.restart(func() { m.o.DataDirs = []string{m.o.DataDir, t.TempDir(), t.TempDir()} })
	undone, err := m.Client().UndoSettings(t.Context(), ref, beforeGrowth, false)
	m.must(err)
	b, err := m.Client().GetBucket(t.Context(), ref, "")
	m.must(err)
	if b.Replication != client.Three {
		t.Errorf("the replication is %s, want %s", b.Replication, client.Three)
	}
	if len(undone.Steps) != 1 {
		t.Errorf("the undo has the steps %v, want one", undone.Steps)
	}
}

func TestUndeletedBucketGetsTheRedundancyOfAGrownStore(t *testing.T) {
	testenv.Medium(t)
	m, ref := newMachineWithOneFolder(t, Options{Host: testHost()}), client.S3Bucket("bucket")
	do(t, http.MethodPut, m.Endpoint()+"/bucket", nil)
	do(t, http.MethodPut, m.Endpoint()+"/bucket/key", []byte("content"))
	do(t, http.MethodDelete, m.Endpoint()+"/bucket/key", nil)
	b, err := m.Client().GetBucket(t.Context(), ref, "")
	m.must(err, m.Client().DeleteBucket(t.Context(), ref, ""))
	m.restart(func() { m.o.DataDirs = []string{m.o.DataDir, t.TempDir(), t.TempDir()} })
	_, err = m.Client().UndeleteBucket(t.Context(), b.ID, "")
	m.must(err)
	if b, err = m.Client().GetBucket(t.Context(), ref, ""); err != nil {
		t.Error(err)
	} else if b.Replication != client.Three {
		t.Errorf("b.Replication = %v, want %v", b.Replication, client.Three)
	}
}

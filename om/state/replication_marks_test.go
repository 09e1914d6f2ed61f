package state

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// expire returns the request with which a lifecycle rule deletes a version.
func expire(key, versionID string) *ompb.Request {
	req := removeVersion("bkt", key, versionID)
	req.GetDeleteKeys().Lifecycle = true
	return req
}

func TestLifecycleWaitsForANoncurrentVersionOnlyIfTheTargetGetsIt(t *testing.T) {
	for targetGetsVersions, want := range map[bool]ozerr.Code{true: ozerr.PreconditionFailed, false: ""} {
		m := versionedMachine(t)
		m.replicate("bkt", targetGetsVersions)
		noncurrent := m.putAs("app", 1)
		m.putAs("app", 2)
		m.refuses(expire("k", noncurrent), want)
	}
}

// A page of the scan ends among the versions of a key, so the oldest version has no row in the queue yet.
func TestLifecycleWaitsForTheScanWithinAKey(t *testing.T) {
	m := versionedMachine(t)
	for i := range scanPage - 1 {
		m.put("bkt", fmt.Sprint("a", i), uint64(100+i))
	}
	oldest := m.putAs("app", 1)
	m.putAs("app", 2)
	s := m.replicate("bkt", true)
	s.receive(m, false, 0, func() bool { return false })
	m.refuses(expire("k", oldest), ozerr.PreconditionFailed)

	s.catchUp(m)
	m.removed(expire("k", oldest))
}

// Two stores replicate to each other, and the other store sends a version before it has learnt of the deletion.
func TestReplicationDoesNotBringBackAVersionWhoseDeletionIsUnsent(t *testing.T) {
	const foreignID = "11111111-2222-3333-4444-555555555555"
	replica := func(id string, local uint64) *ompb.Request {
		req := copied{id: versionid.Dashed(id), date: 5, local: local}.request()
		req.Replica = true
		req.Replicated = true
		return req
	}
	for name, write := range map[string]func(*machine) string{
		"written here":  func(m *machine) string { return m.putAs("app", 10) },
		"written there": func(m *machine) string { return m.must(replica(foreignID, 1)).GetKey().Key.VersionId },
	} {
		t.Run(name, func(t *testing.T) {
			m := versionedMachine(t)
			s := m.replicate("bkt", true)
			id := write(m)
			s.catchUp(m)
			m.removed(removeVersion("bkt", "k", id))
			m.refuses(replica(id, 2), ozerr.PreconditionFailed)

			s.catchUp(m) // from now on, the other store sends the version only if somebody has restored it there
			m.must(replica(id, 3))
		})
	}
}

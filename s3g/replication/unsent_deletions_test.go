package replication_test

import (
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// An attacker lets a forged object reach the target, and then deletes it here with a request that is not replicated.
func TestExactUndoSendsTheDeletionsThatATargetHasMissed(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, c := range map[string]struct{ source, copies bool }{
		"versions": {true, true}, "objects": {false, false}, "current versions": {true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := ozone(t).create(false), ozone(t).create(c.copies)
			if c.source {
				check(t, from.s3.EnableVersioning(from.ctx, bucket))
			}
			from.replicateTo(to.url)
			from.put("old", "true")
			undo := from.snapshot()
			ids := map[string]string{"old": from.put("old", "forged"), "new": from.put("new", "forged")}
			from.settle(0)
			for key, id := range ids {
				o := minio.RemoveObjectOptions{VersionID: id}
				o.Internal.ReplicationRequest, o.Internal.ReplicationStatus = true, minio.ReplicationStatusReplica
				check(t, from.s3.RemoveObject(from.ctx, bucket, key, o))
			}
			from.settle(0)
			to.wantCurrent(map[string]string{"old": "forged", "new": "forged"})
			undo()
			from.settle(0)
			to.wantCurrent(map[string]string{"old": "true", "new": ""})
		})
	}
}

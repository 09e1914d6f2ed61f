package features

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// otherStoreRows copy a bucket from or to another store, whose own processor time does not count.
func otherStoreRows() []row {
	objects, largeObject := linear(3000, "objects"), linear(400, mib)
	replication := []step{inOtherStore(createBucket), fill,
		timed(bySide(replicate, command("mc mirror -q s/$bucket other/$bucket"))), inOtherStore(isStored)}
	source := inOtherStore(inOrder(createBucket, fill))
	return []row{
		newRow("replicate-small", objects, realMC, replication...),
		newRow("replicate-large", largeObject, realMC, replication...),
		newRow("import-small", objects, rclone, source, timed(bySide(importBucket, copyWithRclone)), isStored),
		newRow("import-large", largeObject, realMC,
			source, timed(bySide(importBucket, command("mc mirror -q other/$bucket s/$bucket"))), isStored),
	}
}

// inOtherStore runs a step in the other store, and gives that store the alias other.
func inOtherStore(s step) step {
	return func(t *trial) error {
		other, err := t.stores.get(t.ctx, otherStore)
		if err != nil {
			return err
		}
		t.env = []string{"MC_HOST_other=" + withKeys(other.Endpoint)}
		there := *t
		there.use(other)
		return s(&there)
	}
}

func createBucket(t *trial) error { return t.put(t.bucket, nil) }

func (t *trial) other() *store { return t.stores.running[otherStore] }

func importBucket(t *trial) error {
	return t.runFrom(strings.NewReader(harness.RootPassword+"\n"),
		fmt.Sprintf("ozone s3 import --from %s --access-key %s --endpoint $endpoint $bucket",
			t.other().Endpoint, harness.RootUser))
}

func copyWithRclone(t *trial) error {
	const remote = ":s3,provider=Minio,env_auth=true,endpoint='%s':$bucket"
	return t.run(fmt.Sprintf("rclone copy --transfers 16 --fast-list "+remote+" "+remote,
		t.other().Endpoint, t.store.Endpoint))
}

// replicate returns when the backlog is empty. "ozone replicate wait" would also download all copies, which the peer
// does not.
func replicate(t *trial) error {
	if err := t.run("ozone replicate add $bucket " + withKeys(t.other().Endpoint) + "/$bucket"); err != nil {
		return err
	}
	// The backlog is also empty before the store has found the objects, so first the last one must arrive.
	last := t.path(t.content().Count - 1)
	err := until(t.ctx, func() (bool, error) {
		r := t.other().s3.Do(t.ctx, http.MethodHead, last, nil)
		return r.OK(), r.Err
	})
	return cmp.Or(err, until(t.ctx, func() (bool, error) {
		err := t.run("ozone replicate backlog $bucket")
		return t.printed.lines == 0, err
	}))
}

package standalone

import (
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestErasedVersionReturnsBelowAWriteDuringTheUndo(t *testing.T) {
	c := start(t, Options{DataDir: testenv.FastTempDir(t)})
	ctx, store, bucket, url := t.Context(), c.Client(), openBucket(t, c), c.Endpoint()+"/bucket"
	do(t, "PUT", url+"/k", []byte("original"))
	do(t, "PUT", url+"?versioning", []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
	if _, err := store.CreateSnapshot(ctx, bucket, "before", client.PointInTime{}); err != nil {
		t.Fatal(err)
	}
	do(t, "DELETE", url+"/k?versionId=null", nil)
	plan, err := store.PlanUndo(ctx, bucket, client.UndoOptions{At: client.PointInTime{Snapshot: "before"}})
	if err != nil {
		t.Fatal(err)
	}
	do(t, "PUT", url+"/k", []byte("new"))
	done, err := store.Restore(ctx, bucket, plan.Steps, "")
	if err != nil {
		t.Fatal(err)
	}
	if len(done.Errs) != 1 {
		t.Fatalf("the steps end with %v, want one error", done.Errs)
	}
	if !errors.Is(done.Errs[0], ozerr.PreconditionFailed) {
		t.Fatalf("the step ends with %v, want %v", done.Errs[0], ozerr.PreconditionFailed)
	}
	for id, content := range map[string]string{"": "new", "null": "original"} {
		o, err := store.GetObject(ctx, client.KeyRef{BucketRef: bucket, Key: "k", VersionID: id}, "")
		if err != nil {
			t.Errorf("version %q: %v", id, err)
		} else if int(o.Size) != len(content) {
			t.Errorf("version %q: size = %v, want %v", id, int(o.Size), len(content))
		}
	}
}

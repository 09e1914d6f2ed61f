package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// move renames a key of the bucket "one" as S3 clients do.
func (r *rig) move(from, toBucket, to string) {
	r.change(ompb.New(&ompb.CopyKey{Source: ref("one"), SourceKey: from, Ref: ref(toBucket), Key: to}))
	r.remove("one", from)
}

func (r *rig) warns() bool {
	r.work()
	return len(r.MassChanges()) > 0
}

func TestRenameIsNoMassChange(t *testing.T) {
	testenv.Medium(t)
	for _, versioning := range []string{"", "Enabled"} {
		r := newRigInThePast(t, 10*time.Second)
		if versioning != "" {
			r.set("one", &ompb.SetBucket{Change: &ompb.SetBucket_Versioning{Versioning: versioning}})
		}
		var names []string
		for i := range leastMassChange {
			r.put("one", fmt.Sprint("old/full", i))
			names = append(names, fmt.Sprint("full", i), fmt.Sprint("empty", 2*i), fmt.Sprint("empty", 2*i+1))
		}
		r.putMany("one", "old/empty", 2*leastMassChange)
		for _, name := range names {
			r.move("old/"+name, "one", "new/"+name)
		}
		if r.warns() {
			t.Errorf("versioning %q: after the rename: %q", versioning, r.MassChanges())
		}
		for _, name := range names {
			r.remove("one", "new/"+name)
		}
		if !r.warns() {
			t.Errorf("versioning %q: no warning after the deletion of the copies", versioning)
		}
	}
}

func TestRenamesHideNoLoss(t *testing.T) {
	testenv.Medium(t)
	for name, lose := range map[string]func(r *rig, key string){
		"to another bucket": func(r *rig, key string) { r.move(key, "two", key) },
		"all to one key":    func(r *rig, key string) { r.move(key, "one", "sink") },
		"one at a time": func(r *rig, key string) {
			r.move(key, "one", "new/"+key)
			r.work()
			r.remove("one", "new/"+key)
		},
	} {
		t.Run(name, func(t *testing.T) {
			const objects = 2 * leastMassChange
			r := newRig(t)
			for i := range objects {
				r.put("one", fmt.Sprint(i))
			}
			for i := range objects {
				lose(r, fmt.Sprint(i))
				r.work()
			}
			if !r.warns() {
				t.Error("the loss causes no warning of a mass change")
			}
		})
	}
}

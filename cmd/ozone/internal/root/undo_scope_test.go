package root

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func (w *compromise) putAll(user string, names ...string) {
	w.Helper()
	for _, name := range names {
		w.put(user, name)
	}
}

func (w *compromise) deleteAll(user string, names ...string) {
	w.Helper()
	var keys []client.DeleteKey
	for _, name := range names {
		keys = append(keys, client.DeleteKey{Key: name})
	}
	w.must(w.c.DeleteObjects(w.as(user), w.ref, keys, ""))
}

// addLine writes objects and deletes them.
func (w *compromise) addLine(user string, names ...string) {
	w.Helper()
	w.putAll(user, names...)
	w.deleteAll(user, names...)
}

// fillList hides all earlier lines with fewer than three objects.
func (w *compromise) fillList() {
	w.Helper()
	for i := range ompb.LatestChangeSets + ompb.LargestChangeSets {
		w.addLine(fmt.Sprint("job", i), "jobs/a", "jobs/b", "jobs/c")
	}
}

// follow runs the command that an output prints after a label.
func (w *compromise) follow(out, label string, want ...string) string {
	w.Helper()
	_, command, found := strings.Cut(out, label+": ozone ")
	if !found {
		w.Fatalf("no command follows %q: %s", label, out)
	}
	command, _, _ = strings.Cut(command, "\n")
	return w.ozone(strings.ReplaceAll(command, "'", ""), "yes\n", 0, want...)
}

func (w *compromise) wantKeys(want ...string) {
	w.Helper()
	listing, err := w.c.ListObjects(w.Context(), w.ref, client.ListOptions{})
	w.must(nil, err)
	var got []string
	for _, o := range listing.Objects {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, want) {
		w.Fatalf("the bucket has %q, want %q", got, want)
	}
}

func TestUndoOfOneObjectOrFolder(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.addLine("alice", "hello.txt", "hello.txt.bak", "dir/a", "dir2/b", "both", "both/c")
	for _, bucket := range []string{"photos", "s3://photos", "/s3v/photos"} {
		out := w.ozone("undo -y "+bucket+"/hello.txt", "", 0, "Restored 1 key")
		w.wantKeys("hello.txt")
		w.ozone("undo -y "+bucket+"/hello.txt", "", 0, "Nothing to undo")
		w.follow(out, "To take this undo back")
		w.wantKeys()
	}
	w.ozone("undo -y s3://photos/dir", "1\n", 0)
	w.ozone("undo -y photos/both/", "1\n", 0)
	w.wantKeys("both/c", "dir/a")
	w.ozone("undo -y photos/both --at 1h --om om2", "", 0, `For the folder, name "both/"`, "--exact --om")
	w.wantKeys("both", "both/c", "dir/a")
}

func TestUndoRefusesWhatItCannotFind(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.put("alice", "intact")
	w.addLine("alice", "hello.txt")
	for _, arguments := range []string{"photos/helo.txt", "photos/hello --at 1h", "photos/dir/ --at 1h"} {
		w.ozone("undo -y "+arguments, "", 255, "check the name")
	}
	w.ozone("undo -y photos/intact", "", 255, "no earlier content")
	w.ozone("undo -y photos/hello.txt --by bob", "", 255, "no earlier content", "by bob")
	w.put("bob", "intact")
	w.ozone("undo -y photos/intact --at 1h", "", 255, "leave out --at")
	w.ozone("sh snapshot create s3v/photos late", "", 0)
	w.ozone("undo -y photos --at late --until 1h", "", 255, "ends before it begins")
	w.wantKeys("intact")
}

func TestLineOfTheListStandsForACommand(t *testing.T) {
	w := newCompromise(t)
	w.addLine("bob", "withdrawn")
	w.addLine("", "a", "b")
	w.fillList()
	out := w.ozone("undo photos --by anonymous --dry-run", "1\n", 0, "anonymous deleted 2 objects")
	w.addLine("", "later")
	w.follow(out, "Line 1 stands for", "Restored 2 keys")
	w.wantKeys("a", "b")
}

// A sync from the wrong folder overwrites one object, and deletes the others.
func TestUndoMentionsEarlierChangesOfItsUser(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	old := strings.Fields("0 1 2 3 4 5 6 7 8 9")
	w.putAll("alice", append(old, "index.html")...)
	w.put("sync", "index.html")
	nextSecond(t)
	nextSecond(t)
	w.deleteAll("sync", old...)
	out := w.ozone("undo photos", "1\nyes\n", 0, "as part of line 2", "Restored 10 keys", "sync overwrote index.html")
	if out := w.follow(out, "To include them", "0 deleted, 1 overwritten"); strings.Contains(out, "Earlier changes") {
		t.Errorf("there are no earlier changes: %s", out)
	}
}

func TestUndeleteSaysThatReplicationHasEnded(t *testing.T) {
	w := newCompromise(t)
	w.put("alice", "a")
	w.must(w.c.SetTarget(w.as("alice"), w.ref, 0, client.TargetAddress{URL: "http://127.0.0.1:1", Bucket: "mirror"}))
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
	if out := w.ozone("sh bucket undelete s3v/photos", "", 0, "replicate add photos"); strings.Contains(out, "apply again") {
		t.Error(out)
	}
}

func TestUndeleteAsksBeforeItPutsOldObjectsUnderANewPolicy(t *testing.T) {
	w := newCompromise(t)
	w.put("alice", "secret")
	before := nextSecond(t).UTC().Format(time.RFC3339)
	w.put("thief", "secret")
	w.set("thief", policyChange("public"))
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
	refused := runWith(w.c, "", "sh", "bucket", "undelete", "photos", "--at", before)
	w.wantKeys()
	w.follow(refused.err, "restore its objects")
	w.wantKeys("secret")
	w.wantPolicy("")
}

func TestPreviewNamesObjectsThatLoseTheirPublicACL(t *testing.T) {
	w := newCompromise(t)
	w.putAll("alice", "private", "secret")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	public := client.ACL{Grants: []client.Grant{{URI: identity.AllUsers, Permission: "READ"}}}
	w.must(w.c.SetObjectACL(w.as("thief"), w.key("secret"), public, ""))
	w.deleteAll("thief", "private", "secret")
	w.ozone("undo photos --at before --dry-run", "", 0, "without their public ACL", "the whole time: secret.")
}

func TestUndoFailsForAMistypedUser(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.putAll("app", "manifest", "segment")
	w.must(w.c.SetUser(t.Context(), client.UserChange{Name: "idle"}))
	w.ozone("sh snapshot create /s3v/photos before", "", 0)
	w.deleteAll("thief", "manifest")
	w.put("mole", "note")
	w.set("editor", client.BucketChange{Versioning: "Enabled"})
	for _, flags := range []string{"", "--at before", "--at before -y --exact --settings", "--at before --dry-run"} {
		out := w.ozone("undo photos --by theif "+flags, "", 255, `no user "theif"`)
		if strings.Contains(out, "Nothing to undo") {
			t.Errorf("with %q, the error follows %q", flags, out)
		}
	}
	for _, user := range []string{"thief", "mole", "editor", "app", "idle", "anonymous"} {
		for range 2 {
			w.ozone("undo photos --at before -y --exact --settings --by "+user, "", 0)
		}
	}
}

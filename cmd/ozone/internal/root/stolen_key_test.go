package root

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// compromise is a store with the bucket "photos".
type compromise struct {
	*testing.T
	c   *client.Client
	ref client.BucketRef
}

func newCompromise(t *testing.T, options ...ozonetest.Option) *compromise {
	w := &compromise{t, standalone.ClientOf(ozonetest.Start(t, options...)), client.S3Bucket("photos")}
	o := client.CreateBucketOptions{Volume: "s3alice", Bucket: "photos", Owner: "alice", S3: true}
	w.must(w.c.CreateBucket(t.Context(), o))
	return w
}

func (w *compromise) must(_ any, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *compromise) as(user string) context.Context {
	return client.WithOrigin(client.WithCaller(w.Context(), user), client.Origin{AccessKey: user + "-key"})
}

func (w *compromise) key(name string) client.KeyRef {
	return client.KeyRef{BucketRef: w.ref, Key: name}
}

func (w *compromise) ozone(line, in string, code int, want ...string) string {
	w.Helper()
	r := runWith(w.c, in, strings.Fields(line)...)
	for _, text := range append(want, "") {
		if r.code != code {
			w.Fatalf("%v: exit code: got %v, want %v\n%v", line, r.code, code, r)
		}
		if !strings.Contains(r.out+r.err, text) {
			w.Fatalf("%v: output: got %q, want it to contain %q", line, r.out+r.err, text)
		}
	}
	return r.out
}

func (w *compromise) set(user string, changes ...client.BucketChange) {
	w.Helper()
	for _, change := range changes {
		w.must(w.c.SetBucket(w.as(user), w.ref, change, ""))
	}
}

func (w *compromise) put(user, key string) {
	w.Helper()
	w.must(w.c.PutObject(w.as(user), w.key(key), strings.NewReader(""), client.PutOptions{}))
}

func (w *compromise) lockByDefault(user string, days int) {
	w.Helper()
	w.set(user, client.BucketChange{Versioning: "Enabled"},
		client.BucketChange{ObjectLock: &client.ObjectLock{Mode: "COMPLIANCE", Days: days}})
}

func (w *compromise) lock(user, key string, change client.LockChange) {
	w.Helper()
	w.must(w.c.SetObjectLock(w.as(user), w.key(key), change, ""))
}

// erase lets the thief delete the current version of a key by its id.
func (w *compromise) erase(key string) {
	w.Helper()
	o, err := w.c.GetObject(w.Context(), w.key(key), "")
	w.must(nil, err)
	keys := []client.DeleteKey{{Key: key, VersionID: cmp.Or(o.VersionID, "null"), BypassGovernance: true}}
	done, err := w.c.DeleteObjects(w.as("thief"), w.ref, keys, "")
	w.must(nil, err)
	w.must(nil, done[0].Err)
}

func (w *compromise) enableLocks(user string) {
	w.Helper()
	w.set(user, client.BucketChange{Versioning: "Enabled"}, client.BucketChange{ObjectLock: &client.ObjectLock{}})
}

func governed(days int) client.LockChange {
	until := time.Now().Add(time.Duration(days) * 24 * time.Hour)
	return client.LockChange{Retention: &client.Retention{Mode: "GOVERNANCE", Until: until}, BypassGovernance: true}
}

func (w *compromise) wantLocks(key string, days int, held bool) {
	w.Helper()
	o, err := w.c.GetObject(w.Context(), w.key(key), "")
	got := 0
	if o.Retention != nil {
		got = int(time.Until(o.Retention.Until).Hours()+12) / 24
	}
	if err != nil {
		w.Fatalf("%s: %v", key, err)
	}
	if got != days {
		w.Fatalf("%s is retained for %d days, want %d", key, got, days)
	}
	if o.LegalHold != held {
		w.Fatalf("%s has a legal hold: %t, want %t", key, o.LegalHold, held)
	}
}

func policyChange(text string) client.BucketChange {
	return client.BucketChange{Document: &client.Document{Kind: client.DocumentPolicy, Content: []byte(text)}}
}

func (w *compromise) wantPolicy(text string) {
	w.Helper()
	if d, err := w.c.GetBucketDocument(w.Context(), w.ref, client.DocumentPolicy, ""); string(d.Content) != text {
		w.Fatalf("the policy is %q, want %q: %v", d.Content, text, err)
	}
}

func TestUndoTakesBackSettings(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.set("alice", policyChange("good"), client.BucketChange{PublicAccessBlock: &client.PublicAccessBlock{}})
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.set("thief", policyChange(""), policyChange("public"), client.BucketChange{NoPublicAccessBlock: true},
		client.BucketChange{ACL: &client.ACL{}}, client.BucketChange{Encryption: &client.DefaultEncryption{Algorithm: "AES256"}})
	w.ozone("undo photos", "", 0, "thief changed settings: policy, ACL")
	w.ozone("undo photos --at before --settings", "no\n", 255, "by thief, would be reverted")
	for _, flag := range []string{"", "--exact", "--settings --by alice"} {
		w.ozone("undo photos --at before -y "+flag, "", 0, "by thief, stays")
	}
	w.ozone("undo photos --at 1h --settings -y", "", 0, "did not exist")
	w.wantPolicy("public")

	out := w.ozone("undo photos --at before --by thief --settings", "yes\n", 0, "by thief, is reverted")
	w.wantPolicy("good")
	w.ozone("undo photos --at before --settings -y", "", 0, "Nothing to undo")
	_, back, _ := strings.Cut(strings.ReplaceAll(out, "'", ""), "undo back: ozone ")
	w.ozone(back, "yes\n", 0)
	w.wantPolicy("public")

	w.set("", policyChange("worse"))
	w.ozone("sh bucket setquota s3v/photos --space-quota 1GB", "", 0)
	w.ozone("undo photos --at before --settings --by thief -y", "", 0, "anonymous, stays: it was changed again")
	w.ozone("undo photos --at before --settings -y", "", 0, `Setting "quota"`)
	w.ozone("undo photos --at before --settings -y", "", 0, "Nothing to undo")
	w.wantPolicy("good")
}

func TestUndoTakesBackReplication(t *testing.T) {
	w := newCompromise(t)
	replicate := func(user, bucket string) uint64 {
		target, err := w.c.SetTarget(w.as(user), w.ref, 0, client.TargetAddress{URL: "http://127.0.0.1:1", Bucket: bucket})
		w.must(nil, err)
		w.must(nil, w.c.SetReplicationRules(w.as(user), w.ref, []byte(bucket), []client.ReplicationRule{{Target: target.ID}}, ""))
		return target.ID
	}
	mirror := replicate("alice", "mirror")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	replicate("thief", "loot")
	w.ozone("undo photos --at before --settings -y", "", 0, "replication rules", "replication targets")
	w.ozone("undo photos --at before --settings -y", "", 0, "Nothing to undo")

	// The rules of the thief end even if the earlier ones cannot come back.
	replicate("thief", "loot")
	w.must(nil, w.c.RemoveTarget(w.as("thief"), w.ref, mirror))
	w.ozone("undo photos --at before --settings -y", "", 255, "add http://127.0.0.1:1/mirror again")
	if left, err := w.c.ListTargets(t.Context(), w.ref); err != nil {
		t.Errorf("ListTargets: got error %v, want none", err)
	} else if len(left) > 0 {
		t.Errorf("remaining targets: got %v, want none", left)
	}
}

func TestUndeleteNamesChangedSettings(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.put("alice", "a")
	before := nextSecond(t).UTC().Format(time.RFC3339)
	w.set("thief", policyChange("public"))
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
	w.ozone("sh bucket undelete s3v/photos", "", 0, "thief changed settings: policy")
	w.ozone("undo photos --by thief -y --settings --at "+before, "", 0)
	w.wantPolicy("")
}

// lockEverything overwrites the key "a" and adds "junk", under a new default retention.
func (w *compromise) lockEverything() {
	w.put("alice", "a")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.lockByDefault("thief", 36500)
	w.put("thief", "a")
	w.put("thief", "junk")
}

func TestExactUndoTakesBackObjectLock(t *testing.T) {
	w := newCompromise(t)
	w.lockEverything()
	w.ozone("undo photos --at before -y", "", 0, "Restored 1 key")
	w.wantLocks("a", 0, false)
	w.ozone("undo photos --at before --settings -y", "", 0, "only --exact turns it off")
	w.ozone("undo photos --at before --settings --exact -y", "", 255, "it stays on", "ozone admin locks release ACCESS-KEY")
	w.ozone("admin locks release thief-key -y", "", 0, "2 versions") // the copy that the undo has made has no lock
	w.ozone("undo photos --at before --settings --exact -y", "", 0)
	b, err := w.c.GetBucket(t.Context(), w.ref, "")
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "object lock", b.ObjectLock, nil)
	wantEqual(t, "versioning", b.Versioning, "Suspended")
	w.ozone("sh snapshot delete s3v/photos before", "", 0)
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
}

func TestRegulatedStoreReleasesNothing(t *testing.T) {
	w := newCompromise(t, ozonetest.Set("mini.om.lock.release", "false"))
	w.lockEverything()
	w.ozone("admin locks release thief -y", "", 255, "mini.om.lock.release")
	w.ozone("undo photos --at before --settings --exact -y", "", 255, "mini.om.lock.release", "Restored 1 key")
	w.wantLocks("a", 0, false)
	w.ozone("sh snapshot delete s3v/photos before", "", 0)
	w.ozone("sh bucket delete -r -y s3v/photos", "", 255, "KEY_LOCKED")
}

func TestReleaseLeavesTheLocksOfOthers(t *testing.T) {
	w := newCompromise(t)
	w.lockByDefault("alice", 30)
	for _, key := range []string{"extended", "lifted", "held twice"} {
		w.put("alice", key)
	}
	w.lock("thief", "extended", client.LockChange{Retention: &client.Retention{Mode: "COMPLIANCE", Until: time.Now().AddDate(99, 0, 0)}})
	w.lock("thief", "extended", client.LockChange{LegalHold: true})
	w.lock("alice", "lifted", client.LockChange{LegalHold: true})
	w.lock("thief", "lifted", client.LockChange{})
	w.lock("thief", "held twice", client.LockChange{LegalHold: true})
	w.lock("alice", "held twice", client.LockChange{LegalHold: true})
	for range 210 { // more than a page
		w.put("thief", "junk")
	}
	w.lockByDefault("thief", 36000)
	w.lockByDefault("thief", 36500)
	w.put("alice", "innocent")

	w.ozone("admin locks list", "", 0, "photos: 213 versions (0 B) by thief, access key thief-key")
	w.ozone("admin locks release thief-key", "no\n", 255, "214 versions", "still applies to new versions")
	w.wantLocks("junk", 30, false)
	w.ozone("admin locks release thief-key", "yes\n", 0, "are released")
	w.ozone("admin locks release --user thief -y", "", 0, "Nothing to release")
	w.wantLocks("junk", 0, false)
	w.wantLocks("extended", 30, false)
	w.wantLocks("lifted", 30, true)
	w.wantLocks("held twice", 30, true)
	w.wantLocks("innocent", 30, false)
}

func TestReleaseAndUndoWorkInEitherOrder(t *testing.T) {
	const release, undo = "admin locks release thief-key -y", "undo photos --at before --settings --exact -y"
	for _, commands := range [][]string{{release, undo}, {undo, release}} {
		w := newCompromise(t)
		w.enableLocks("alice")
		w.put("alice", "free")
		w.put("alice", "held")
		w.lock("alice", "held", client.LockChange{LegalHold: true})
		w.set("alice", client.BucketChange{ObjectLock: &client.ObjectLock{Mode: "GOVERNANCE", Days: 1}})
		w.put("alice", "retained")
		w.lock("alice", "retained", governed(300))
		w.ozone("sh snapshot create s3v/photos before", "", 0)

		w.lock("thief", "free", governed(36500))
		w.erase("free")
		w.lock("thief", "held", client.LockChange{})
		w.erase("held")
		w.lock("thief", "retained", client.LockChange{Retention: &client.Retention{}, BypassGovernance: true})
		w.put("thief", "retained")
		for _, command := range commands {
			w.ozone(command, "", 0)
		}
		w.wantLocks("free", 0, false)
		w.wantLocks("held", 0, true)
		w.wantLocks("retained", 300, false)
	}
}

// hideLock leaves a lock that only the history has.
func (w *compromise) hideLock(key string) {
	w.enableLocks("thief")
	w.lock("thief", key, governed(36500))
	w.erase(key)
}

func TestObjectLockStaysOnForLocksInTheHistory(t *testing.T) {
	w := newCompromise(t)
	w.put("alice", "a")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.hideLock("a")
	w.ozone("admin locks list", "", 0, "thief-key, and 1 in the history")
	w.ozone("undo photos --at before --settings --exact -y", "", 255, "it stays on", "Restored 1 key")
	w.ozone("admin locks release thief-key -y", "", 0)
	w.ozone("undo photos --at before --settings --exact -y", "", 0)
	w.put("alice", "a")
}

func TestReleaseReachesDeletedBuckets(t *testing.T) {
	w := newCompromise(t)
	w.put("alice", "a")
	w.hideLock("a")
	w.must(nil, w.c.DeleteBucket(w.as("thief"), w.ref, ""))
	w.ozone("admin locks release thief-key", "yes\n", 0, "are released")
	w.ozone("sh bucket undelete s3v/photos", "", 0)
	w.wantLocks("a", 0, false)
}

func TestOnlyWhatIsNamedIsReleased(t *testing.T) {
	w := newCompromise(t)
	w.enableLocks("alice")
	w.put("alice", "a")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.lockByDefault("alice", 30)
	w.lock("alice", "a", client.LockChange{LegalHold: true})
	w.ozone("undo photos --at before --settings --exact -y", "", 0)
	w.ozone("admin locks release alice -y", "", 0, "Nothing to release")
	w.ozone("admin locks release --user alice-key -y", "", 0, "Nothing to release")
	w.wantLocks("a", 0, true)
	w.ozone("admin locks release --user alice -y", "", 0)
	w.wantLocks("a", 0, false)
}

func TestReleaseAppliesARemovedDefault(t *testing.T) {
	w := newCompromise(t)
	w.lockByDefault("alice", 30)
	w.enableLocks("thief")
	w.put("alice", "backup")
	w.put("thief", "junk")
	w.ozone("admin locks release thief-key -y", "", 0, "still applies to new versions")
	w.wantLocks("backup", 30, false)
	w.wantLocks("junk", 0, false)
}

func TestOneKeyCannotUseUpTheChangesOfALock(t *testing.T) {
	w := newCompromise(t)
	w.enableLocks("alice")
	w.put("alice", "a")
	for i := range 51 {
		_, err := w.c.SetObjectLock(w.as("thief"), w.key("a"), client.LockChange{LegalHold: i%2 == 0}, "")
		if (err != nil) != (i == 50) {
			t.Fatalf("change %d: %v", i, err)
		}
	}
	w.lock("alice", "a", client.LockChange{LegalHold: true})
}

func TestUndoNamesSuspendedVersioning(t *testing.T) {
	w := newCompromise(t)
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.set("thief", client.BucketChange{Versioning: "Suspended"})
	w.ozone("undo photos --at before --settings --exact -y", "", 0, "by thief, stays: it is suspended")
}

func TestUndoDoesNotFillASwappedBucket(t *testing.T) {
	for _, lastPolicy := range []string{"", "public"} {
		w := newCompromise(t)
		w.put("alice", "a")
		w.set("thief", policyChange(lastPolicy))
		w.set("alice", client.BucketChange{Owner: "alice"})
		w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
		again := client.CreateBucketOptions{Volume: "s3alice", Bucket: "photos", Owner: "alice", S3: true}
		w.must(w.c.CreateBucket(w.as("thief"), again))
		w.set("thief", policyChange("public"))
		w.ozone("undo photos -y", "1\n", 255, "by thief.", "other settings: policy.", "nothing was changed")
		w.ozone("undo photos -y --keep-settings", "1\n", 0, "Restored 1 key")
	}
}

// beginUpload creates an upload with one part, and returns the function that completes it.
func (w *compromise) beginUpload(user, key string) (complete func(user string)) {
	w.Helper()
	upload, err := w.c.CreateUpload(w.as(user), w.key(key), client.UploadOptions{LegalHold: true})
	w.must(nil, err)
	ref := client.UploadRef{KeyRef: w.key(key), ID: upload.ID}
	part, err := w.c.PutPart(w.as(user), ref, 1, strings.NewReader("part"), client.PutOptions{})
	w.must(nil, err)
	return func(user string) {
		w.must(w.c.CompleteUpload(w.as(user), ref, []client.Part{part}, client.CompleteOptions{ExpectedSize: part.Size}))
	}
}

func TestLocksOfAnUploadBelongToItsCreator(t *testing.T) {
	w := newCompromise(t)
	w.lockByDefault("alice", 30)
	w.beginUpload("alice", "backup")("thief")
	w.beginUpload("thief", "junk")("alice")
	w.ozone("admin locks release thief-key -y", "", 0)
	w.wantLocks("backup", 30, true)
	w.wantLocks("junk", 0, false)
}

func TestUndoNamesUnfinishedUploads(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	w.enableLocks("alice")
	w.beginUpload("thief", "earlier")
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.beginUpload("alice", "backup")
	w.beginUpload("thief", "junk")
	w.ozone("undo photos --at before --exact -y", "", 0, "Unfinished uploads", ": backup by alice and 1 other.")
	w.ozone("undo photos --at before --by thief -y", "", 0, ": junk by thief.")
}

func TestUndoCountsKeysAndVersionsSeparately(t *testing.T) {
	w := newCompromise(t)
	w.enableLocks("alice")
	for range 3 {
		w.put("alice", "a")
	}
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	for range 3 {
		w.erase("a")
	}
	w.must(w.c.PutObject(w.as("thief"), w.key("a"), strings.NewReader(""), client.PutOptions{Modified: time.Unix(1, 0)}))
	w.ozone("undo photos --at before --exact -y", "", 0, "Restored 1 key ", "Restored 2 versions", "Deleted 1 version")
}

func TestUndoNamesTargetsThatItCannotCorrect(t *testing.T) {
	c, replies := connect(t, ozonetest.Start(t))
	replies.edit = func(r *ompb.Response) { // the history has lost deletions that were not replicated
		if plan := r.GetUndoPlan(); plan != nil {
			plan.LostDeletions = true
		}
	}
	w := &compromise{t, c, client.S3Bucket("photos")}
	w.ozone("sh bucket create s3v/photos", "", 0)
	w.must(w.c.SetTarget(w.as("alice"), w.ref, 0, client.TargetAddress{URL: "http://127.0.0.1:1", Bucket: "mirror"}))
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	r := runWith(w.c, "", strings.Fields("undo photos --at before --exact -y")...)
	if r.code != 255 {
		t.Errorf("undo: exit code: got %v, want 255\n%v", r.code, r)
	}
	if !strings.Contains(r.err, "not sent to http://127.0.0.1:1/mirror") {
		t.Errorf("undo: stderr: got %q, want it to contain %q", r.err, "not sent to http://127.0.0.1:1/mirror")
	}
}

func TestMergeRefusesAForkThatExpires(t *testing.T) {
	w := newCompromise(t)
	w.set("alice", client.BucketChange{Owner: "alice"}, client.BucketChange{Versioning: "Enabled"})
	w.must(w.c.CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3alice", Bucket: "empty", Owner: "alice", S3: true}))
	w.put("alice", "a")
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
	w.ozone("sh bucket fork s3v/empty s3v/photos --expires 2h", "", 0)
	w.ozone("sh bucket undelete s3v/photos --merge", "yes\n", 255, "gets no older versions", "a fork that expires")
}

// The settings of a thief's bucket could publish the objects.
func TestMergeAsksBeforeItUsesOtherSettings(t *testing.T) {
	w := newCompromise(t)
	w.put("alice", "a")
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
	w.ozone("sh bucket create s3v/photos", "", 0)
	w.set("thief", client.BucketChange{Versioning: "Enabled"})
	w.ozone("sh bucket undelete s3v/photos --merge", "", 255,
		"other settings", "nothing was changed", "--as photos-old")
	w.ozone("sh bucket undelete s3v/photos --merge", "yes\n", 0, "Restored 1 key")
}

func TestReleaseCountsNoVersionThatNeverHadALock(t *testing.T) {
	w := newCompromise(t)
	w.enableLocks("alice")
	w.putAll("thief", "free", "held")
	w.ozone("admin locks release thief-key --dry-run", "", 0, "Nothing to release")
	w.lock("thief", "held", client.LockChange{LegalHold: true})
	w.ozone("admin locks release thief-key -y", "", 0, "photos: 1 version (")
	w.wantLocks("held", 0, false)
}

// A revocation lists such a version until it is released.
func TestReleaseCountsAVersionThatMissedARemovedDefault(t *testing.T) {
	w := newCompromise(t)
	w.lockByDefault("alice", 30)
	w.enableLocks("thief")
	w.put("thief", "junk")
	w.ozone("admin locks release thief-key", "yes\n", 0, "are released")
}

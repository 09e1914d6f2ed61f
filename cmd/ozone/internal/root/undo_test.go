package root

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// The commands go through all pages, and the command that an undo prints undoes it.
func TestUndoOfManyKeys(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	c, ref := standalone.ClientOf(ozonetest.Start(t)), client.BucketRef{Volume: "vol1", Bucket: "many"}
	ozone := func(line, in, want string) string {
		t.Helper()
		r := runWith(c, in, strings.Fields(line)...)
		if r.code != 0 {
			t.Fatalf("%v: exit code: got %v, want 0\n%.2000v", line, r.code, r)
		}
		if !strings.Contains(r.out, want) {
			t.Fatalf("%v: want %q on stdout, got:\n%.2000v", line, want, r)
		}
		return r.out
	}
	ozone("sh volume create vol1", "", "")
	ozone("sh bucket create vol1/many", "", "")
	ozone("sh key put vol1/many/notes -", "old", "")
	var puts errgroup.Group
	puts.SetLimit(200)
	for i := range 1100 {
		puts.Go(func() error {
			key := client.KeyRef{BucketRef: ref, Key: fmt.Sprint("dir/", i)}
			_, err := c.PutObject(t.Context(), key, strings.NewReader(""), client.PutOptions{})
			return err
		})
	}
	if err := puts.Wait(); err != nil {
		t.Fatal(err)
	}
	ozone("sh snapshot create vol1/many full", "", "")
	for _, answer := range []string{"", "n\n"} {
		r := runWith(c, answer, "fs", "-rm", "-r", "-safely", "/vol1/many/dir")
		if r.code != 1 {
			t.Fatalf("-safely, answered %q: exit code: got %v, want 1\n%v", answer, r.code, r)
		}
		if !strings.Contains(r.err, "Proceed deleting 1100 files?") {
			t.Fatalf("-safely, answered %q: stderr: got %q, want it to contain %q",
				answer, r.err, "Proceed deleting 1100 files?")
		}
	}
	ozone("fs -rm -r -safely /vol1/many/dir", "Y\n", "Deleted")
	ozone("sh key put vol1/many/notes -", "new", "")
	if out := ozone("sh snapshot diff vol1/many full", "", "M\t./notes"); strings.Count(out, "-\t") != 1100 {
		t.Errorf("the difference has %d deleted keys", strings.Count(out, "-\t"))
	}
	ozone("sh bucket undo vol1/many --at full --dry-run", "", "Would restore 1,101 keys")
	out := ozone("sh bucket undo vol1/many --at full", "", "1,100 deleted, 1 overwritten")
	ozone("sh key cat vol1/many/notes", "", "old")
	_, back, _ := strings.Cut(strings.ReplaceAll(out, "'", ""), "undo back: ozone ")
	ozone(back, "", "0 deleted, 1 overwritten.\nDeleted 1,100 keys")
	ozone("sh key cat vol1/many/notes", "", "new")
	ozone("sh bucket purge-history vol1/many/dir/ --snapshots -y", "", "Erased 2,200 soft-deleted objects")
	ozone("sh key cat vol1/many/.snapshot/full/notes", "", "old")
}

// "ozone undo" shows what has happened, and changes nothing without an answer.
func TestUndoAsks(t *testing.T) {
	t.Parallel()
	c := standalone.ClientOf(ozonetest.Start(t))
	ozone := func(line, in string, code int, want ...string) string {
		t.Helper()
		r := runWith(c, in, strings.Fields(line)...)
		for _, text := range append(want, "") {
			if r.code != code {
				t.Fatalf("%v: exit code: got %v, want %v\n%v", line, r.code, code, r)
			}
			if !strings.Contains(r.out+r.err, text) {
				t.Fatalf("%v: output: got %q, want it to contain %q", line, r.out+r.err, text)
			}
		}
		return r.out
	}
	create := func() {
		o := client.CreateBucketOptions{Volume: "s3alice", Bucket: "photos", Owner: "alice", S3: true}
		if _, err := c.CreateBucket(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	create()
	ozone("undo photos", "", 0, "has no deleted or overwritten objects")
	ozone("undo fotos", "", 255, "BUCKET_NOT_FOUND")
	for _, key := range []string{"holiday/beach", "holiday/hills", "notes"} {
		ozone("sh key put s3v/photos/"+key+" -", "good", 0)
	}
	if _, err := c.PutObject(client.WithCaller(t.Context(), "backup"),
		client.KeyRef{BucketRef: client.S3Bucket("photos"), Key: "notes"}, strings.NewReader("bad"), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	ozone("fs -rm -r /s3v/photos/holiday", "", 0)

	for _, name := range []string{"photos", "s3://photos", "/s3v/photos", "s3v/photos"} {
		ozone("undo "+name, "", 255, " 1  today ", "deleted 2 objects (8 B) in holiday/", "backup overwrote notes (4 B)", "nothing was changed")
	}
	ozone("undo photos", "3\n", 255, "answer with a number")
	ozone("undo photos/holiday", "1\nno\n", 255, "holiday/beach", "Would restore 2 keys", "nothing was changed")
	ozone("undo photos --exact", "2\nno\n", 255, "--until @", "--exact", "Would restore 1 key")
	ozone("undo photos/holiday --exact", "1\nno\n", 255, "--prefix", "--exact")
	ozone("undo photos --at 5m --dry-run", "", 0, "overwritten in the period: notes", "Would restore 2 keys")
	ozone("undo photos --at 5m --prefix notes", "", 0, "backup overwrote notes")
	ozone("undo photos --at 5m --exact -y", "", 255, "exists only since")
	out := ozone("undo s3://photos", "1\nyes\n", 0, "Restored 2 keys", "To take this undo back: ozone undo /s3v/photos --at @")
	ozone("sh key cat s3v/photos/notes", "", 0, "bad")
	_, back, _ := strings.Cut(strings.ReplaceAll(out, "'", ""), "undo back: ozone ")
	back, _, _ = strings.Cut(back, "\n")
	ozone(back, "yes\n", 0, "Would delete 2 keys", "Deleted 2 keys")
	ozone("undo photos --by backup -y", "1\n", 0, "Restored 1 key")
	ozone("sh key cat s3v/photos/notes", "", 0, "good")

	ozone("sh bucket delete -r -y s3v/photos", "", 0)
	ozone("undo photos", "1\nyes\n", 0, "deleted the bucket", "Bucket /s3v/photos is back")
	ozone("sh bucket delete -r -y s3v/photos", "", 0)
	create()
	ozone("undo photos", "1\nyes\n", 0, "The bucket exists again")
	ozone("sh key cat s3v/photos/notes", "", 0, "good")

	ozone("sh bucket delete -r -y s3v/photos", "", 0)
	create()
	ozone("sh key put s3v/photos/notes -", "encrypted", 0)
	ozone("undo photos", "1\nyes\n", 255, "has another object there: notes", "--as photos-old")
	ozone("undo photos --at 5m -y", "", 255, "was deleted after that point in time", "undelete /s3v/photos --at")
	ozone("sh bucket delete -r -y s3v/photos", "", 0)
	ozone("sh bucket undelete s3v/photos --at "+time.Now().Add(-5*time.Minute).UTC().Format(time.RFC3339), "", 0)
	ozone("sh key cat s3v/photos/notes", "", 0, "good")

	ozone("sh bucket fork /s3v/photos /s3v/photos-test --expires 2h", "", 0)
	ozone("undo photos-test --at 5m -y", "", 0, "The bucket is a fork that expires at")
}

// undoCommands returns a function that runs a command in a new store with the bucket vol1/photos.
func undoCommands(t *testing.T) func(line, in string, code int, want string) string {
	c := standalone.ClientOf(ozonetest.Start(t))
	ozone := func(line, in string, code int, want string) string {
		t.Helper()
		r := runWith(c, in, strings.Fields(line)...)
		if r.code != code {
			t.Fatalf("%v: exit code: got %v, want %v\n%v", line, r.code, code, r)
		}
		if !strings.Contains(r.out+r.err, want) {
			t.Fatalf("%v: output: got %q, want it to contain %q", line, r.out+r.err, want)
		}
		return r.out + r.err
	}
	ozone("sh volume create vol1", "", 0, "")
	ozone("sh bucket create vol1/photos", "", 0, "")
	return ozone
}

func TestUndeleteLeavesOutLockFiles(t *testing.T) {
	ozone := undoCommands(t)
	ozone("sh key put vol1/photos/locks/1 -", "held", 0, "")
	ozone("sh key put vol1/photos/notes -", "good", 0, "")
	ozone("sh bucket delete -r -y vol1/photos", "", 0, "")
	out := ozone("sh bucket undelete vol1/photos", "", 0, "Left out as lock files: locks/1")
	ozone("sh key cat vol1/photos/locks/1", "", 255, "")
	_, command, _ := strings.Cut(out, "To bring them back: ozone ")
	ozone(command, "", 0, "Restored 1 key")
	ozone("sh key cat vol1/photos/locks/1", "", 0, "held")
}

// nextSecond waits until the next second has begun, and returns it. An undo names whole seconds.
func nextSecond(t *testing.T) time.Time {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	testenv.EventuallyWithin(t, time.Minute, "the next second", func() (any, bool) {
		return nil, time.Now().After(next)
	})
	return next
}

// A thief encrypts an object, deletes the bucket, and creates it again. Each piece of advice leads to the original.
func TestUndoInARecreatedBucket(t *testing.T) {
	ozone := undoCommands(t)
	ozone("sh key put vol1/photos/notes -", "good", 0, "")
	at := nextSecond(t).UTC().Format(time.RFC3339)
	ozone("sh key put vol1/photos/notes -", "encrypted", 0, "")
	ozone("sh bucket delete -r -y vol1/photos", "", 0, "")
	nextSecond(t)
	ozone("sh bucket create vol1/photos", "", 0, "")

	list := ozone("undo /vol1/photos", "1\nyes\n", 0, "Each key gets its last version")
	ozone("sh key cat vol1/photos/notes", "", 0, "encrypted")
	line := regexp.MustCompile(`(\d)  today .* overwrote 1`).FindStringSubmatch(list)
	if line == nil {
		t.Fatalf("the overwrite is not listed: %s", list)
	}
	ozone("undo /vol1/photos", line[1]+"\nyes\n", 0, "Restored 1 key")
	ozone("sh key cat vol1/photos/notes", "", 0, "good")

	ozone("sh key put vol1/photos/notes -", "ransom note", 0, "")
	advice := ozone("undo /vol1/photos --exact -y --at "+at, "", 255, "an earlier bucket with this name was deleted")
	for _, command := range regexp.MustCompile(`"ozone (.*?)"`).FindAllStringSubmatch(advice, -1) {
		ozone(command[1], "yes\n", 0, "")
	}
	ozone("sh key cat vol1/photos/notes", "", 0, "good")
}

// An attacker can let lifecycle rules do the deleting. The undo names those objects, and a command that restores them.
func TestUndoByUserNamesExpiredObjects(t *testing.T) {
	t.Parallel()
	c := standalone.ClientOf(ozonetest.Start(t))
	ozone := func(line, want string) string {
		t.Helper()
		r := runWith(c, "content", strings.Fields(line)...)
		if r.code != 0 {
			t.Fatalf("%v: exit code: got %v, want 0\n%v", line, r.code, r)
		}
		if !strings.Contains(r.out, want) {
			t.Fatalf("%v: stdout: got %q, want it to contain %q", line, r.out, want)
		}
		return r.out
	}
	ozone("sh volume create vol1", "")
	ozone("sh bucket create vol1/photos", "")
	ozone("sh key put vol1/photos/beach -", "")
	ozone("sh snapshot create vol1/photos before", "")
	if _, err := c.SetUser(t.Context(), client.UserChange{Name: "app"}); err != nil {
		t.Fatal(err)
	}
	lifecycle := client.WithOrigin(t.Context(), client.Origin{Actor: ompb.LifecycleActor})
	ref := client.BucketRef{Volume: "vol1", Bucket: "photos"}
	if _, err := c.DeleteObjects(lifecycle, ref, []client.DeleteKey{{Key: "beach"}}, ""); err != nil {
		t.Fatal(err)
	}
	out := ozone("sh bucket undo vol1/photos --at before --exact --by app", "which app may have caused: beach.")
	_, advice, _ := strings.Cut(out, "overwritten: ozone ")
	advice, _, _ = strings.Cut(advice, "\n")
	ozone(advice, "Restored 1 key")
	ozone("sh key cat vol1/photos/beach", "content")
}

func TestUndoRefusesAPolicyForAnEarlierName(t *testing.T) {
	const deny = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::%s/*"]}}`
	w := newCompromise(t)
	w.set("alice", policyChange(fmt.Sprintf(deny, "photos")))
	w.ozone("sh snapshot create s3v/photos before", "", 0)
	w.set("alice", policyChange(""))
	w.ozone("undo photos --at before -y --settings", "", 0, "is reverted")
	w.set("alice", policyChange(""), client.BucketChange{S3Name: "pictures"})
	w.ref = client.S3Bucket("pictures")
	w.set("alice", policyChange(fmt.Sprintf(deny, "pictures")))
	for _, flag := range []string{"--dry-run", "-y"} {
		w.ozone("undo pictures --at before --settings "+flag, "", 255, `refers to the name "photos"`, "leave out --settings")
	}
	w.ozone("undo pictures --at before -y", "", 0)
	w.wantPolicy(fmt.Sprintf(deny, "pictures"))
}

func TestUndeleteNamesWhatAnotherUserHasDeleted(t *testing.T) {
	w := newCompromise(t)
	w.put("alice", "kept")
	w.put("alice", "withdrawn")
	w.must(w.c.DeleteObjects(w.as("bob"), w.ref, []client.DeleteKey{{Key: "withdrawn"}}, ""))
	w.ozone("sh bucket delete -r -y s3v/photos", "", 0)
	w.ozone("sh bucket undelete s3v/photos", "", 0, "deleted by different users: withdrawn.")
}

func TestTwoUndosAreTakenBackInTurn(t *testing.T) {
	t.Parallel()
	w := newCompromise(t)
	for _, snapshot := range []string{"first", "second", "third"} {
		w.put("app", "k")
		w.ozone("sh snapshot create s3v/photos "+snapshot, "", 0)
	}
	var reversals []string
	for _, snapshot := range []string{"second", "first"} {
		_, command, _ := strings.Cut(w.ozone("undo photos -y --at "+snapshot, "", 0), "To take this undo back: ozone ")
		reversals = append(reversals, strings.ReplaceAll(command, "'", ""))
	}
	w.ozone(reversals[1], "yes\n", 0, "Restored 1 key")
	w.ozone(reversals[0], "yes\n", 0, "Restored 1 key")
	w.ozone("undo photos -y --at third", "", 0, "Nothing to undo")
}

func TestPurgeOfAllBuckets(t *testing.T) {
	t.Parallel()
	c := standalone.ClientOf(ozonetest.Start(t))
	ozone := func(line, want string) {
		t.Helper()
		r := runWith(c, "text", strings.Fields(line)...)
		if !strings.Contains(fmt.Sprintf("%s%s exit %d", r.out, r.err, r.code), want) {
			t.Fatalf("%s: got %v, want %q", line, r, want)
		}
	}
	const success = "exit 0"
	ozone("sh volume create vol1", success)
	ozone("sh volume create vol2", success)
	for _, bucket := range []string{"vol1/live", "vol2/gone", "s3v/photos", "s3v/test"} {
		ozone("sh bucket create "+bucket, success)
		ozone("sh key put "+bucket+"/old -", success)
		ozone("sh key delete "+bucket+"/old", success)
	}
	ozone("sh key put vol1/live/current -", success)
	ozone("sh bucket delete s3v/test", success)
	ozone("sh bucket delete vol2/gone", success)
	ozone("sh volume delete vol2", success)

	ozone("sh bucket purge-history -y", "name one bucket, or use --all")
	ozone("sh bucket purge-history vol1/live --all -y", "name one bucket, or use --all")
	ozone("sh bucket purge-history --all", "nothing was deleted")
	ozone("sh bucket purge-history --all -y", "Erased 4 soft-deleted objects")
	ozone("sh key cat vol1/live/current", "text")
	ozone("sh key rename vol1/live current renamed", success)
	ozone("sh bucket purge-history --all -y", "The bytes of 1 soft-deleted object may remain in copies")
}

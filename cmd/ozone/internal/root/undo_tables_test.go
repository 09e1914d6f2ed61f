// These tests send the S3 requests with which Spark 4.1 and pandas 3.1 were seen to write tables.

package root

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// lake is a store with the bucket "lake".
type lake struct {
	*compromise
	s3 *s3raw.Client
}

func newLake(t *testing.T) *lake {
	store := ozonetest.Start(t)
	l := &lake{&compromise{t, standalone.ClientOf(store), client.S3Bucket("lake")}, s3raw.New(store.Endpoint())}
	l.s3.MustPut(t, "/lake", nil)
	return l
}

func (l *lake) write(keys ...string) {
	l.Helper()
	for _, key := range keys {
		content := "PAR1"
		if strings.HasSuffix(key, "/") || strings.HasSuffix(key, "_SUCCESS") {
			content = ""
		}
		l.s3.MustPut(l.T, "/lake/"+key, []byte(content))
	}
}

func (l *lake) list(prefix string) (keys []string) {
	l.Helper()
	page, err := l.s3.Do(l.Context(), http.MethodGet, "/lake?list-type=2&prefix="+url.QueryEscape(prefix), nil).Page()
	l.must(nil, err)
	for _, object := range page.Contents {
		keys = append(keys, object.Key)
	}
	return keys
}

func (l *lake) remove(keys ...string) {
	l.Helper()
	for _, key := range keys {
		l.must(nil, l.s3.Do(l.Context(), http.MethodDelete, "/lake/"+key, nil).Expect(http.StatusNoContent))
	}
}

// move renames a folder as S3A does.
func (l *lake) move(from, to string) {
	l.Helper()
	keys := l.list(from)
	for _, key := range keys {
		target := "/lake/" + to + strings.TrimPrefix(key, from)
		copied := l.s3.Do(l.Context(), http.MethodPut, target, nil, "X-Amz-Copy-Source", "/lake/"+key)
		l.must(nil, copied.Expect(http.StatusOK))
	}
	l.remove(keys...)
}

// sparkAppend runs a job with Hadoop's default committer on the table t/. Each task writes one file.
func (l *lake) sparkAppend(job int, files ...string) {
	l.Helper()
	const work = "t/_temporary/0/"
	l.write(work)
	for i, name := range files {
		attempt := fmt.Sprintf("%s_temporary/attempt_%d_m_%d/", work, job, i)
		l.write(attempt + name)
		l.move(attempt, fmt.Sprintf("%stask_%d_m_%d/", work, job, i))
	}
	for _, key := range l.list(work + "task_") { // whichever job has written the task
		task, _, _ := strings.Cut(strings.TrimPrefix(key, work), "/")
		l.move(work+task+"/", "t/")
	}
	l.remove(l.list("t/_temporary/")...)
	l.write("t/_SUCCESS")
}

func (l *lake) sparkOverwrite(job int, files ...string) {
	l.Helper()
	l.remove(l.list("t/")...)
	l.sparkAppend(job, files...)
}

// pandasOverwrite is to_parquet with delete_matching, for three partitions of the table db/sales/.
func (l *lake) pandasOverwrite(run string) {
	l.Helper()
	for p := range 3 {
		partition := fmt.Sprintf("db/sales/p=%d/", p)
		l.remove(l.list(partition)...)
		l.write("db/", "db/sales/", partition, partition+run+"-0.parquet")
	}
}

// wantFiles checks the files that a reader takes for the content of a folder.
func (l *lake) wantFiles(folder string, want ...string) {
	l.Helper()
	var got []string
	for _, key := range l.list(folder) {
		if !strings.Contains(key, "/_") && !strings.HasSuffix(key, "/") {
			got = append(got, strings.TrimPrefix(key, folder))
		}
	}
	if !slices.Equal(got, want) {
		l.Errorf("%s has the files %q, want %q", folder, got, want)
	}
}

func (l *lake) wantSaid(out, text string, times int) {
	l.Helper()
	if got := strings.Count(out, text); got != times {
		l.Errorf("%q is said %d times, want %d: %s", text, got, times, out)
	}
}

func TestSparkJobAfterAnUndoAddsOnlyItsOwnRows(t *testing.T) {
	l := newLake(t)
	l.sparkAppend(1, "day=mon/a")
	l.ozone("sh snapshot create s3v/lake monday", "", 0)
	l.sparkOverwrite(2, "day=wrong/b0", "day=wrong/b1")
	l.ozone("undo lake --at monday --prefix t/ -y", "", 0, "Left out as temporary files of Hadoop or Spark",
		"2 newer objects stay beside the restored ones in t/,")
	l.remove(l.list("t/day=wrong/")...)
	l.sparkAppend(3, "day=wed/c")
	l.wantFiles("t/", "day=mon/a", "day=wed/c")
}

// The line restores only the old partition, and the new one has another name.
func TestLineOfASparkOverwriteLeadsToTheOldTable(t *testing.T) {
	l := newLake(t)
	l.sparkAppend(1, "day=mon/a")
	l.sparkOverwrite(2, "day=wrong/b")
	out := l.ozone("undo lake -y", "1\n", 0, "2 newer objects stay beside the restored ones in t/,")
	l.follow(out, "To return t/ to how it was, without the newer objects of any user")
	l.sparkAppend(3, "day=wed/c")
	l.wantFiles("t/", "day=mon/a", "day=wed/c")
}

func TestLineOfAPandasOverwriteLeadsToTheOldTable(t *testing.T) {
	for command, warning := range map[string]string{
		"undo lake":         "3 newer objects stay beside the restored ones in db/sales/, such as db/sales/p=0/new-0",
		"undo lake --exact": "1 newer object stays beside the restored ones in db/sales/: db/sales/p=2/new-0",
	} {
		t.Run(command, func(t *testing.T) {
			l := newLake(t)
			l.write("db/customers/old", "db/", "db/sales/")
			for p := range 3 {
				l.write(fmt.Sprintf("db/sales/p=%d/old-0.parquet", p))
			}
			l.pandasOverwrite("new")
			l.write("db/customers/new", "notes")

			out := l.ozone(command, "1\nyes\n", 0)
			l.wantSaid(out, warning, 2) // in the preview and in the result
			l.wantSaid(out, "Not emptied", 0)
			out = l.follow(out, "To return db/sales/ to how it was, without the newer objects of any user")
			l.wantSaid(out, "newer object", 0)
			l.wantFiles("", "db/customers/new", "db/customers/old", "db/sales/p=0/old-0.parquet",
				"db/sales/p=1/old-0.parquet", "db/sales/p=2/old-0.parquet", "notes")
		})
	}
}

func TestUndoNamesNoFolderBesideThoseThatItRestores(t *testing.T) {
	l := newLake(t)
	l.write("a/old", "b/old", "c/old")
	l.remove("a/old", "c/old")
	l.write("a/new", "b/new")
	out := l.ozone("undo lake -y", "1\n", 0, "Restored 2 keys", "in a/: a/new")
	l.wantSaid(out, "in b/", 0)
	l.wantSaid(out, "in c/", 0)
	l.wantSaid(out, "That matters only if all of the bucket is one table", 1)
}

// The undo restores one partition, and cannot know whether the folders around that partition are the table.
func TestUndoReportsANewPartitionBesideTheRestoredOne(t *testing.T) {
	for table, title := range map[string]string{"db/sales/": "db/sales/", "": "the bucket"} {
		t.Run(title, func(t *testing.T) {
			l := newLake(t)
			l.write(table+"p=0/old", table+"p=1/old")
			l.remove(table + "p=1/old")
			l.write(table+"p=1/new", table+"p=2/new")
			out := l.ozone("undo lake -y", "1\n", 0, "2 newer objects stay beside the restored ones in "+title)
			l.wantSaid(out, "That matters only if", 1)
			l.follow(out, "To return "+title+" to how it was, without the newer objects of any user")
			l.wantFiles(table, "p=0/old", "p=1/old")
		})
	}
}

func TestLineOfACompactionSaysThatItBeginsInsideTheJob(t *testing.T) {
	l := newLake(t)
	l.write("t/a", "t/b", "t/compacted")
	l.remove("t/a", "t/b")
	l.ozone("undo lake -y", "1\n", 0, "Restored 2 keys", "use --exact with an --at from before that job")
}

func TestUndeletedBucketWithTwoGenerationsOfATable(t *testing.T) {
	l := newLake(t)
	l.write("t/old")
	l.remove("t/old")
	l.write("t/new")
	l.remove("t/new")
	l.must(nil, l.s3.Do(l.Context(), http.MethodDelete, "/lake", nil).Expect(http.StatusNoContent))
	out := l.ozone("sh bucket undelete s3v/lake", "", 0, "1 newer object stays beside the restored ones in t/: t/new")
	l.follow(out, "To return t/ to how it was, without the newer objects of any user")
	l.wantFiles("t/", "old")
}

func TestExactUndoWithAnIncompleteHistoryCountsWhatItKeeps(t *testing.T) {
	l := newLake(t)
	l.write("t/old", "customers/7")
	l.remove("t/old", "customers/7")
	l.write("t/new")
	at := regexp.MustCompile(`--at @\d+`).FindString(l.ozone("undo lake --dry-run", "1\n", 0))
	l.ozone("sh bucket purge-history s3v/lake --prefix customers/", "yes\n", 0)
	l.ozone("undo lake/t/ --exact -y "+at, "", 255, "1 newer object stays beside the restored ones in t/: t/new")
}

func TestUndoOfAPartlyPurgedTableFails(t *testing.T) {
	l := newLake(t)
	l.write("t/p=0/a", "t/p=1/a")
	l.remove("t/p=0/a", "t/p=1/a")
	at := regexp.MustCompile(`--at @\d+`).FindString(l.ozone("undo lake --dry-run", "1\n", 0))
	l.ozone("sh bucket purge-history s3v/lake --prefix t/p=0/", "yes\n", 0)
	l.ozone("undo lake -y "+at, "", 255, "incomplete")
	l.wantFiles("t/", "p=1/a")
}

func TestRenamedFilesAreNoHistory(t *testing.T) {
	l := newLake(t)
	l.sparkAppend(1, "day=mon/a")
	l.write("gone")
	l.remove("gone")
	const want = uint64(len("PAR1"))
	testenv.EventuallyWithin(t, time.Minute, "only the deleted object is history", func() (any, bool) {
		status, err := l.c.Status(t.Context())
		l.must(nil, err)
		bucket, err := l.c.GetBucket(t.Context(), l.ref, "")
		l.must(nil, err)
		got := []uint64{status.PastBytes, status.Use.Largest[0].History, bucket.History.Bytes}
		return got, slices.Equal(got, []uint64{want, want, want})
	})
}

package replication_test

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var versionCount = flag.Int("versions", 40, "how many versions the key has in the tests of many versions")

// forEachOrder runs a test with the dates of the versions of one key, in the order in which the versions are written.
// The dates differ by less than the millisecond that listings show.
func forEachOrder(t *testing.T, test func(t *testing.T, dates []time.Time)) {
	t.Parallel()
	start, count := time.Now().Add(-time.Hour), *versionCount
	shuffled := rand.New(rand.NewPCG(testenv.Seed(t), 2)).Perm(count)
	for name, rank := range map[string]func(i int) int{
		"rising":  func(i int) int { return i },
		"falling": func(i int) int { return count - i },
		"random":  func(i int) int { return shuffled[i] },
		"equal":   func(int) int { return 0 },
	} {
		dates := make([]time.Time, count)
		for i := range dates {
			dates[i] = start.Add(time.Duration(rank(i)) * 300 * time.Microsecond)
		}
		t.Run(name, func(t *testing.T) { test(t, dates) })
	}
}

// writeDated writes a version of one key for each date.
func (s *site) writeDated(dates []time.Time) {
	defer logDuration(s.t, "writing")()
	for i, date := range dates {
		// Mini Ozone takes a date only from an import, and MinIO replicates no import.
		dated := minio.AdvancedPutOptions{SourceMTime: date, ReplicationRequest: s.store != nil}
		s.put("key", strconv.Itoa(i), minio.PutObjectOptions{Internal: dated})
	}
}

func logDuration(t testing.TB, what string) (end func()) {
	began := time.Now()
	return func() { t.Logf("%s took %v", what, time.Since(began).Round(time.Millisecond)) }
}

// history returns the id, the date in seconds, the ETag and the bytes of each version, in the order of the listing.
func (s *site) history() (lines []string) {
	defer logDuration(s.t, "reading")()
	for _, o := range s.versions("") {
		check(s.t, o.Err)
		body, _, _, err := s.s3.GetObject(s.ctx, bucket, o.Key, minio.GetObjectOptions{VersionID: o.VersionID})
		check(s.t, err)
		lines = append(lines, fmt.Sprintf("%s %d %s %q latest=%v", strings.ReplaceAll(o.VersionID, "-", ""),
			o.LastModified.Unix(), o.ETag, must(io.ReadAll(body))(s.t), o.IsLatest))
		check(s.t, body.Close())
	}
	return lines
}

func wantSameHistory(t *testing.T, source, copies []string) {
	t.Helper()
	if len(source) != *versionCount {
		t.Fatalf("the source has %d versions, want %d", len(source), *versionCount)
	}
	if len(copies) != *versionCount {
		t.Fatalf("the destination has %d versions, want %d", len(copies), *versionCount)
	}
	for i := range source {
		if source[i] != copies[i] {
			t.Fatalf("version %d of the listing is\n%s at the source, and\n%s at the destination", i, source[i], copies[i])
		}
	}
}

// awaitCount waits until a count reaches the number of versions, for as long as the count changes.
func awaitCount(t *testing.T, what string, count func() int) {
	t.Helper()
	defer logDuration(t, "waiting")()
	for now := count(); now < *versionCount; {
		before := now
		testenv.Eventually(t, fmt.Sprint("more than ", before, " ", what), func() bool {
			now = count()
			return now != before
		})
	}
}

// createVersioned creates the bucket with versioning and without object lock.
func (s *site) createVersioned() *site {
	check(s.t, s.create(false).s3.EnableVersioning(s.ctx, bucket))
	return s
}

// TestManyVersionsAreImported: the copies have the order of MinIO's listing, and the check of the import agrees.
func TestManyVersionsAreImported(t *testing.T) {
	forEachOrder(t, func(t *testing.T, dates []time.Time) {
		from, to := realMinIO(t).createVersioned(), ozone(t)
		from.writeDated(dates)
		end := logDuration(t, "the import")
		to.importFrom(from)
		end()
		wantSameHistory(t, from.history(), to.history())
	})
}

// TestManyVersionsReachMinIO: the versions exist before the rule, so the newest is sent first.
func TestManyVersionsReachMinIO(t *testing.T) {
	forEachOrder(t, func(t *testing.T, dates []time.Time) {
		to, from := realMinIO(t).createVersioned(), ozone(t).createVersioned()
		from.writeDated(dates)
		from.replicateTo(to.url)
		wantReplicated(t, from, to)
	})
}

// TestManyVersionsOfAClientReachMinIO: the rule exists before the versions, so the oldest is sent first.
func TestManyVersionsOfAClientReachMinIO(t *testing.T) {
	t.Parallel()
	to, from := realMinIO(t).createVersioned(), ozone(t).createVersioned()
	from.replicateTo(to.url)
	for i := range *versionCount {
		from.put("key", strconv.Itoa(i))
	}
	wantReplicated(t, from, to)
}

func wantReplicated(t *testing.T, from, to *site) {
	t.Helper()
	awaitCount(t, "versions are sent", func() int { return int(from.target().Sent) })
	from.settle(0)
	wantSameHistory(t, from.history(), to.history())
}

// TestManyVersionsComeFromMinIO uses MinIO's own replication.
func TestManyVersionsComeFromMinIO(t *testing.T) {
	forEachOrder(t, func(t *testing.T, dates []time.Time) {
		from, to := realMinIO(t).createVersioned(), ozone(t).createVersioned()
		mc := mcOf(t)
		mc("", "alias", "set", "theirs", from.url, rootKey, rootSecret)
		mc("", "replicate", "add", "theirs/"+bucket, "--remote-bucket", to.remoteBucket())
		from.writeDated(dates)
		awaitCount(t, "versions have arrived", func() int { return len(to.versions("")) })
		wantSameHistory(t, from.history(), to.history())
	})
}

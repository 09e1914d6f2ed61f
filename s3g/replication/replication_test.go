package replication_test

import (
	"bytes"
	"context"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func openOzone(t testing.TB) *site { return ozone(t, ozonetest.Set("ozone.security.enabled", "false")) }

// TestBothSitesEndEqual replicates existing and new objects of every kind, and then changes of them, while the first
// response to each change is lost. A rename makes an older version the current one.
func TestBothSitesEndEqual(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	secure := func(t testing.TB) *site { return ozone(t) }
	for name, c := range map[string]struct {
		target                func(testing.TB) *site
		source, copies, plain bool // the buckets have versioning; the target is no Mini Ozone or MinIO
	}{
		"versions to Mini Ozone":   {secure, true, true, false},
		"versions to MinIO":        {realMinIO, true, true, false},
		"objects to Mini Ozone":    {secure, false, true, false},
		"objects to MinIO":         {realMinIO, false, false, false},
		"objects to another store": {openOzone, true, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := c.target(t).create(c.copies)
			from, l, versions := ozone(t).create(c.source), linkTo(to), c.source && !c.plain
			l.set(func() { l.plain = c.plain })
			from.write("old/", c.source)
			if target := from.replicateTo(l.url); target.Versions != versions {
				t.Fatalf("the target %s", replication.DescribeScope(target))
			}
			l.set(func() { l.lost = map[string]bool{} })
			from.write("new/", c.source)
			from.settle(0)
			wantEqual(from, to, versions)
			from.change("old/", c.source)
			from.settle(0)
			wantEqual(from, to, versions)
			old, young := from.status("old/parts"), from.status("new/plain")
			if old != "COMPLETED" {
				t.Errorf("status of old/parts = %q, want COMPLETED", old)
			}
			if young != "COMPLETED" {
				t.Errorf("status of new/plain = %q, want COMPLETED", young)
			}
		})
	}
}

// TestVersionsFromBeforeVersioning: the null version keeps its name and its position.
func TestVersionsFromBeforeVersioning(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]func(testing.TB) *site{"Mini Ozone": openOzone, "MinIO": realMinIO} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := target(t).create(true)
			from := ozone(t).create(false)
			from.put("a", "null")
			from.put("b", "null")
			from.put("folder/", "")
			check(t, from.s3.EnableVersioning(t.Context(), bucket))
			from.put("a", "newer")
			from.put("to rename", "older")
			from.put("renamed", "newer")
			check(t, standalone.ClientOf(from.store).RenameObject(t.Context(), client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: "to rename"},
				"renamed", client.RenameOptions{Replace: true}))
			from.replicateTo(to.url)
			from.settle(0)
			wantEqual(from, to, true)
			from.tag("a", "null", map[string]string{"a": "b"})
			from.tag("renamed", from.versions("renamed")[1].VersionID, map[string]string{"a": "b"})
			from.remove("b", "null")
			from.settle(0)
			wantEqual(from, to, true)
			if err := from.s3.SuspendVersioning(t.Context(), bucket); minio.ToErrorResponse(err).Code != "InvalidBucketState" {
				t.Errorf("suspend versioning: %v", err)
			}
		})
	}
}

// TestTwoDirections: each site gets the changes of the other, also those of copies, and sends nothing back.
func TestTwoDirections(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, versions := range map[string]bool{"versions": true, "objects": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := ozone(t).create(versions), ozone(t).create(versions)
			a.replicateTo(b.url)
			b.replicateTo(a.url)
			a.settle(0)
			b.settle(0)
			a.write("", versions)
			a.settle(0)
			b.settle(0)
			if back := b.target(); back.Sent > 0 {
				t.Fatalf("copies sent back = %v, want 0", back.Sent)
			}
			for row, err := range replication.Backlog(t.Context(), standalone.ClientOf(b.store), b.target(), false) {
				check(t, err)
				if row.Key != "deleted" && row.Key != "to rename" { // b may have asked before these deletions arrived
					t.Errorf("%q counts as missing at its own sender: %s", row.Key, row.Error)
				}
			}
			if got := b.status("plain"); got != "REPLICA" {
				t.Fatalf("status of the copy = %q, want REPLICA", got)
			}
			sent := a.target().Sent
			b.change("", versions)
			b.settle(0)
			wantEqual(a, b, versions)
			a.settle(0)
			if forth := a.target(); forth.Sent != sent {
				t.Errorf("%d changes of copies were sent back", forth.Sent-sent)
			}
		})
	}
}

// TestImportThenReplicate: nothing is copied twice, and an id from one site works at the other.
func TestImportThenReplicate(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	from, to := ozone(t).create(true), ozone(t)
	id := from.put("key", "first")
	from.put("key", "second")
	from.remove("key", "")
	to.importFrom(from)
	from.replicateTo(to.url)
	from.settle(0)
	wantEqual(from, to, true)
	if sent := from.target().SentBytes; sent > 0 {
		t.Errorf("%d bytes were sent again", sent)
	}
	there := must(to.s3.StatObject(t.Context(), bucket, "key", minio.StatObjectOptions{VersionID: id}))(t)
	if here := must(from.s3.StatObject(t.Context(), bucket, "key", minio.StatObjectOptions{VersionID: there.VersionID}))(t); here.VersionID != id {
		t.Errorf("the id %s names the version %s, and not %s", there.VersionID, here.VersionID, id)
	}
}

// TestOutage: while the target is away nothing fails, the status says why, and a restart loses nothing. The files of
// the store do not contain the secret of the target.
func TestOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	from, to := ozone(t, ozonetest.DataDir(dir)).create(true), ozone(t).create(true)
	l := linkTo(to)
	from.replicateTo(l.url)
	l.set(func() { l.down = true })
	from.write("", true)
	testenv.Eventually(t, "the status names the target", func() bool {
		jobs := must(standalone.ClientOf(from.store).Status(t.Context()))(t).Jobs
		return len(jobs) == 1 && jobs[0].Waiting > 0 && strings.Contains(jobs[0].Error, l.url)
	})
	if status := from.status("plain"); status != "PENDING" {
		t.Errorf("status = %q, want PENDING", status)
	} else if target := from.target(); target.Failed > 0 {
		t.Errorf("%v changes have failed, want none: %s", target.Failed, replication.Summary(target))
	}
	check(t, from.store.Close())
	check(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && bytes.Contains(must(os.ReadFile(path))(t), []byte(rootSecret)) {
			t.Errorf("%s has the secret", path)
		}
		return err
	}))
	from = ozone(t, ozonetest.DataDir(dir))
	testenv.Eventually(t, "the target is missed again", func() bool { return from.target().Trouble != "" })
	l.set(func() { l.down = false })
	from.settle(0)
	wantEqual(from, to, true)
}

// Nobody probes a target without a rule, so an outage from before would never end.
func TestTargetWithoutRulesHasNoOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	from, to := ozone(t).create(true), ozone(t).create(true)
	l := linkTo(to)
	from.replicateTo(l.url)
	l.set(func() { l.down = true })
	from.put("key", "content")
	testenv.Eventually(t, "the target is missed", func() bool { return from.target().Trouble != "" })
	check(t, from.s3.RemoveBucketReplication(t.Context(), bucket))
	if trouble := from.target().Trouble; trouble != "" {
		t.Errorf("the target still has the trouble %q", trouble)
	}
}

// TestFailuresDelayNothingElse: what cannot be sent as it is has the status FAILED, and is not at the target.
func TestFailuresDelayNothingElse(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	from, to := ozone(t).create(true), openOzone(t).create(true)
	l := linkTo(to)
	l.set(func() { l.drop = "X-Amz-Server-Side-Encryption" })
	from.replicateTo(l.url)
	sse := encrypt.NewSSE()
	from.put("encrypted", "secret", minio.PutObjectOptions{ServerSideEncryption: sse})
	from.put("encrypted parts", strings.Repeat("secret", 1e6), minio.PutObjectOptions{PartSize: 5 << 20, ServerSideEncryption: sse})
	must(standalone.ClientOf(to.store).SetQuota(t.Context(), client.UsageScope{Bucket: client.S3Bucket(bucket)}, client.QuotaChange{Bytes: new(uint64(100))}))(t)
	from.put("refused", strings.Repeat("large", 100))
	from.put("works", "small")
	from.settle(3)
	for key, want := range map[string]string{"encrypted": "FAILED", "encrypted parts": "FAILED", "refused": "FAILED", "works": "COMPLETED"} {
		if got := from.status(key); got != want {
			t.Errorf("%s: status = %q, want %q", key, got, want)
		} else if copies := to.versions(key); (len(copies) > 0) != (want == "COMPLETED") {
			t.Errorf("%s: the target has %v, want a copy: %t", key, copies, want == "COMPLETED")
		}
	}
	status := must(standalone.ClientOf(from.store).Status(t.Context()))(t)
	if len(status.Problems) == 0 {
		t.Error("got no problems, want one about replication")
	} else if status.Problems[0].Title != "Replication is incomplete" {
		t.Errorf("first problem = %q, want %q", status.Problems[0].Title, "Replication is incomplete")
	}
	// A new address starts the sender again, which otherwise tries again after a minute.
	must(standalone.ClientOf(to.store).SetQuota(t.Context(), client.UsageScope{Bucket: client.S3Bucket(bucket)}, client.QuotaChange{Bytes: new(uint64(0))}))(t)
	must(replication.Register(t.Context(), standalone.ClientOf(from.store), client.S3Bucket(bucket), from.target().ID,
		client.TargetAddress{URL: to.url, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}))(t)
	testenv.Eventually(t, "the failed changes are sent", func() bool { return from.target().Failed == 0 })
	from.settle(0)
	wantEqual(from, to, true)
}

// TestNoPlainCopyStays: a target that gets only the current objects may have versions of its own.
func TestNoPlainCopyStays(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(false), openOzone(t).create(true)
	l := linkTo(to)
	l.set(func() { l.drop = "X-Amz-Server-Side-Encryption" })
	from.replicateTo(l.url)
	must(standalone.ClientOf(from.store).PutObject(t.Context(), client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: "of the client"},
		strings.NewReader(""), client.PutOptions{Encryption: &client.Encryption{Kind: "SSE-C", Algorithm: "AES256",
			WrappedKey: []byte("key"), Chunk: 1 << 16, Overhead: 16}}))(t)
	from.put("encrypted", "secret", minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()})
	from.settle(2)
	if len(to.versions("")) > 0 {
		t.Errorf("the target has %q, want nothing", to.contents(true))
	} else if failure := from.target().Failure; !strings.Contains(failure, "SSE-C") {
		t.Errorf("failure = %q, want it to name SSE-C", failure)
	}
}

func TestKeysThatMinIORefuses(t *testing.T) {
	t.Parallel()
	to := realMinIO(t).create(true)
	from := ozone(t).create(true)
	from.replicateTo(to.url)
	ids := map[string]string{}
	for _, key := range []string{"p//q", "/works", "works", "x__XLDIR__"} {
		ids[key] = from.put(key, key)
	}
	from.settle(3)
	switch {
	case from.status("p//q") != "FAILED":
		t.Errorf("from.status(p//q) = %q, want %q", from.status("p//q"), "FAILED")
	case from.status("works") != "COMPLETED":
		t.Errorf("from.status(works) = %q, want %q", from.status("works"), "COMPLETED")
	case len(to.versions("")) != 1:
		t.Errorf("len(to.versions()) = %v, want 1", len(to.versions("")))
	}
	from.remove("p//q", ids["p//q"])
	from.remove("/works", ids["/works"])
	from.settle(3) // the deletions do not fail too
}

// frozenGateway is the store of a gateway that freezes when it reads an object. When it thaws its lease has ended,
// but no timer has told it yet.
type frozenGateway struct {
	storage.Store
	freeze        sync.Once
	frozen, thaw  chan struct{}
	expired, sent atomic.Bool
	lateProbes    atomic.Int32
	ended         chan struct{}
}

type frozenLease struct {
	context.Context
	g *frozenGateway
}

func (l frozenLease) Err() error {
	if l.g.expired.Load() {
		return client.ErrJobLeaseLost
	}
	return l.Context.Err()
}

func (g *frozenGateway) RunWithLease(ctx context.Context, _ string, _ func() client.JobReport, work func(context.Context) error) error {
	return work(frozenLease{ctx, g})
}

func (g *frozenGateway) ReadObject(ctx context.Context, o client.Object, off, n int64) client.Reader {
	r := g.Store.ReadObject(ctx, o, off, n)
	g.freeze.Do(func() {
		_ = r.Ready()
		close(g.frozen)
		<-g.thaw
		context.AfterFunc(ctx, func() { close(g.ended) }) // of the attempt
	})
	return r
}

// RoundTrip notes requests after the end of the lease. The goroutine that probes the target's bucket is not frozen, so
// one probe may have been under way when the lease ended.
func (g *frozenGateway) RoundTrip(r *http.Request) (*http.Response, error) {
	if g.expired.Load() {
		isRead := r.Method == http.MethodHead || r.Method == http.MethodGet
		isProbe := isRead && strings.Trim(r.URL.Path, "/") == bucket
		if !isProbe || g.lateProbes.Add(1) > 1 {
			g.sent.Store(true)
		}
	}
	return http.DefaultTransport.RoundTrip(r)
}

// TestLateCopyRevivesNothing freezes a gateway in the middle of a copy. The version is deleted, and another gateway
// sends that.
func TestLateCopyRevivesNothing(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(true), ozone(t).create(true)
	l := linkTo(to)
	from.replicateTo(l.url)
	from.settle(0)
	l.set(func() { l.down = true })
	id := from.put("key", "content")

	g := &frozenGateway{Store: standalone.ClientOf(from.store), frozen: make(chan struct{}), thaw: make(chan struct{}), ended: make(chan struct{})}
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		(&replication.Service{Store: g, Encryption: encryption.New(encryption.MasterKeys{}, g, nil), Transport: g,
			Memory: memory.Ample}).Run(ctx)
	})
	<-g.frozen
	g.expired.Store(true)
	from.remove("key", id)
	l.set(func() { l.down = false })
	from.settle(0)
	close(g.thaw)
	<-g.ended
	if left := to.versions(""); len(left) > 0 {
		t.Errorf("the target has %v, want nothing", left)
	} else if g.sent.Load() {
		t.Error("the gateway has sent a request without its lease")
	}
}

// atBoth runs a test with a Mini Ozone as the target, and with the real MinIO.
func atBoth(t *testing.T, test func(*testing.T, *site)) {
	t.Parallel()
	t.Run("Mini Ozone", func(t *testing.T) { test(t, ozone(t)) })
	t.Run("MinIO", func(t *testing.T) { test(t, realMinIO(t)) })
}

func TestMarkerAtSuspendedTargetFails(t *testing.T) {
	atBoth(t, func(t *testing.T, to *site) {
		from := ozone(t).createVersioned()
		check(t, to.create(false).s3.EnableVersioning(t.Context(), bucket))
		from.replicateTo(to.url)
		from.put("key", "content")
		from.settle(0)
		check(t, to.s3.SuspendVersioning(t.Context(), bucket))
		from.remove("key", "")
		from.settle(1)
	})
}

func TestGovernanceBecomesCompliance(t *testing.T) {
	atBoth(t, func(t *testing.T, to *site) {
		from, until := ozone(t).create(true), time.Now().Add(time.Hour).Truncate(time.Second)
		from.replicateTo(to.create(true).url)
		id := from.put("key", "content", minio.PutObjectOptions{Mode: minio.Governance, RetainUntilDate: until, SendContentMd5: true})
		from.settle(0)
		check(t, from.s3.PutObjectRetention(t.Context(), bucket, "key", minio.PutObjectRetentionOptions{VersionID: id,
			Mode: new(minio.Compliance), RetainUntilDate: &until, GovernanceBypass: true}))
		from.settle(0)
		if mode, _, err := to.s3.GetObjectRetention(t.Context(), bucket, "key", ""); err != nil {
			t.Error(err)
		} else if *mode != minio.Compliance {
			t.Errorf("mode = %v, want %v", *mode, minio.Compliance)
		}
	})
}

// TestTargetWithObjectsOfItsOwn: a scan deletes nothing and compares the metadata, and without deletions a deleted
// version stays at the target.
func TestTargetWithObjectsOfItsOwn(t *testing.T) {
	atBoth(t, func(t *testing.T, to *site) {
		from := ozone(t).createVersioned()
		to.create(false).put("deleted here", "own")
		from.put("deleted here", "other")
		from.remove("deleted here", "")
		old := minio.AdvancedPutOptions{SourceMTime: time.Now().Add(-time.Hour), ReplicationRequest: true}
		to.put("type", "same", minio.PutObjectOptions{ContentType: "text/old", Internal: old})
		from.put("type", "same", minio.PutObjectOptions{ContentType: "text/new"})
		to.put("more", "same", minio.PutObjectOptions{UserMetadata: map[string]string{"Only": "there"}, Internal: old})
		from.put("more", "same")
		to.put("equal", "the same in everything")
		from.put("equal", "the same in everything")
		target := from.replicateTo(to.url)
		from.settle(0)
		stat := func(key string) minio.ObjectInfo {
			return must(to.s3.StatObject(t.Context(), bucket, key, minio.StatObjectOptions{}))(t)
		}
		switch {
		case stat("deleted here").Size != 3:
			t.Errorf("stat(deleted here).Size = %v, want 3", stat("deleted here").Size)
		case stat("type").ContentType != "text/new":
			t.Errorf("stat(type).ContentType = %q, want %q", stat("type").ContentType, "text/new")
		case len(stat("more").UserMetadata) > 0:
			t.Errorf("len(stat(more).UserMetadata) = %v, want 0", len(stat("more").UserMetadata))
		case from.target().SentBytes != 8:
			t.Errorf("from.target().SentBytes = %v, want 8", from.target().SentBytes)
		}
		check(t, replication.AddRule(t.Context(), standalone.ClientOf(from.store), target, replication.RuleOptions{KeepsDeleted: true}))
		from.put("kept", "1")
		id := from.put("kept", "22")
		from.settle(0)
		from.remove("kept", id)
		from.settle(0)
		if got := stat("kept").Size; got != 2 {
			t.Errorf("the deleted version was replaced: size = %v, want 2", got)
		}
	})
}

// TestResyncReplacesNothingNewer changes copies at the target in ways that leave their size as it is. The others must
// count as equal, whatever their ETags are.
func TestResyncReplacesNothingNewer(t *testing.T) {
	testenv.Medium(t)
	atBoth(t, func(t *testing.T, to *site) {
		from, sse := ozone(t).create(false), minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()}
		target := from.replicateTo(to.create(true).url)
		from.write("same/", false)
		from.put("encrypted", "old", sse)
		from.put("encrypted there", "old")
		from.put("metadata", "old")
		from.put("tags", "old", minio.PutObjectOptions{UserTags: map[string]string{"a": "old"}})
		from.put("more tags", "old")
		from.put("lost", "old")
		from.settle(0)
		to.remove("lost", to.versions("lost")[0].VersionID)
		to.put("encrypted", "new", sse)
		to.put("encrypted there", "new", sse)
		to.put("metadata", "old", minio.PutObjectOptions{UserMetadata: map[string]string{"camera": "new"}})
		to.tag("tags", "", map[string]string{"a": "new"})
		to.tag("more tags", "", map[string]string{"a": "new"})
		before := to.contents(true)
		check(t, standalone.ClientOf(from.store).ResyncTarget(t.Context(), target.Source, target.ID))
		from.settle(5)
		to.remove("lost", to.versions("lost")[0].VersionID)
		if after := to.contents(true); !slices.Equal(before, after) {
			t.Errorf("the target had\n%s\nand has\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
		}
	})
}

// TestResyncKeepsLegalHolds: only a change of the hold here replaces the one at the target.
func TestResyncKeepsLegalHolds(t *testing.T) {
	atBoth(t, func(t *testing.T, to *site) {
		from := ozone(t).create(true)
		target := from.replicateTo(to.create(true).url)
		hold := func(s *site, key string, status minio.LegalHoldStatus) {
			check(t, s.s3.PutObjectLegalHold(t.Context(), bucket, key, minio.PutObjectLegalHoldOptions{Status: &status}))
		}
		for key, status := range map[string]minio.LegalHoldStatus{"held": "OFF", "released": "ON"} {
			from.put(key, "content")
			from.settle(0)
			hold(from, key, status)
		}
		from.settle(0)
		hold(to, "held", "ON")
		hold(to, "released", "OFF")
		before := to.contents(true)
		check(t, standalone.ClientOf(from.store).ResyncTarget(t.Context(), target.Source, target.ID))
		from.settle(2)
		if !slices.Equal(before, to.contents(true)) {
			t.Errorf("the target had %q, and has %q", before, to.contents(true))
		}
		hold(from, "held", "OFF")
		hold(from, "released", "ON")
		from.settle(2) // the failed ones are tried again only after a minute
		wantEqual(from, to, true)
	})
}

// TestCopyRevivesNothing lets a site scan its copies while the deletion of one of them has not arrived.
func TestCopyRevivesNothing(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a, b := ozone(t).create(true), ozone(t).create(true)
	l := linkTo(b)
	a.replicateTo(l.url)
	id := a.put("key", "content")
	a.settle(0)
	l.set(func() { l.down = true })
	a.remove("key", id)
	check(t, standalone.ClientOf(b.store).ResyncTarget(t.Context(), client.S3Bucket(bucket), b.replicateTo(a.url).ID))
	b.settle(1)
	l.set(func() { l.down = false })
	a.settle(0)
	if len(a.versions(""))+len(b.versions("")) > 0 {
		t.Errorf("the sites have %q and %q", a.contents(true), b.contents(true))
	}
}

// TestTargetKeepsItsVersions: neither a deletion that the rule no longer sends nor a forged copy changes them.
func TestTargetKeepsItsVersions(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(true), ozone(t).create(true)
	l := linkTo(to)
	target := from.replicateTo(l.url)
	deleted := from.put("deleted", "content")
	from.put("hidden", "content")
	from.put("forged", "content")
	from.settle(0)
	before := to.contents(true)
	l.set(func() { l.down = true })
	from.remove("deleted", deleted)
	from.remove("hidden", "")
	check(t, replication.AddRule(t.Context(), standalone.ClientOf(from.store), target, replication.RuleOptions{KeepsDeleted: true}))
	id := to.versions("forged")[0].VersionID
	from.put("forged", "ransom", minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{SourceVersionID: id,
		SourceMTime: time.Now(), ReplicationRequest: true}})
	if _, err := from.s3.PutObject(t.Context(), bucket, "forged", strings.NewReader("x"), 1, "", "",
		minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{SourceVersionID: id, ReplicationRequest: true}}); err == nil {
		t.Error("a copy without a date has replaced the version")
	}
	from.tag("forged", "", map[string]string{"a": "b"})
	testenv.Eventually(t, "the gateway knows the new rule", func() bool { return !from.target().Scanning })
	l.set(func() { l.down = false })
	testenv.Eventually(t, "only the forged version is left", func() bool {
		t := from.target()
		return t.Failed > 0 && t.Waiting == 0
	})
	if after := to.contents(true); !slices.Equal(before, after) {
		t.Errorf("the target had %q, and has %q", before, after)
	}
}

func TestThirdSiteIsNotUpToDateWithoutReplicas(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a, b, c := ozone(t).create(true), ozone(t).create(true), ozone(t).create(true)
	b.replicateTo(c.url)
	b.settle(0)
	a.replicateTo(b.url)
	a.put("key", "content")
	a.settle(0)
	b.settle(0)
	noticed := time.Now()
	if got, want := replication.Summary(b.target()), "it lacks 1 version"; !strings.Contains(got, want) {
		t.Errorf("summary = %q, want it to contain %q", got, want)
	}
	time.Sleep(100 * time.Millisecond) // so that "complete until now" would differ from the time of the write
	job := must(standalone.ClientOf(b.store).Status(t.Context()))(t).Jobs[0]
	if job.Complete.After(noticed.Add(50*time.Millisecond)) || job.Waiting != 1 || job.Failed != 0 {
		t.Errorf("status = %q, want 1 waiting, and complete only up to that version", job.Summary())
	}
	if got := c.versions(""); len(got) > 0 {
		t.Errorf("the third site has %v without a resync, want nothing", got)
	}

	check(t, standalone.ClientOf(b.store).ResyncTarget(t.Context(), client.S3Bucket(bucket), b.target().ID))
	b.settle(0)
	wantEqual(b, c, true)
}

func TestImportedObjectsAreReplicated(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, versions := range []bool{false, true} {
		source, here, target := ozone(t).create(versions), ozone(t).create(versions), ozone(t).create(versions)
		source.put("key", "first")
		id := source.put("key", "second")
		source.put("gone", "content")
		source.remove("gone", "")
		here.replicateTo(target.url)
		here.settle(0)
		here.importFrom(source)
		here.settle(0)
		wantEqual(source, target, versions)

		here.tag("key", id, map[string]string{"a": "b"})
		here.settle(0)
		wantEqual(here, target, versions)
	}
}

// TestSecondDirectionSendsNoReplicas adds it while a newer object has not arrived. What was imported is sent, though.
func TestSecondDirectionSendsNoReplicas(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a, b := ozone(t).create(false), ozone(t).create(false)
	l := linkTo(b)
	a.replicateTo(l.url)
	parts := minio.PutObjectOptions{PartSize: 5 << 20}
	a.put("key", "old")
	a.put("parts", strings.Repeat("old", 2<<20), parts)
	a.settle(0)
	b.put("imported", "content", minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{SourceMTime: time.Now(), ReplicationRequest: true}})
	l.set(func() { l.down = true })
	a.put("key", "newer")
	a.put("parts", "newer")
	b.put("seeded", "old", minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{SourceMTime: time.Now().Add(-time.Hour), ReplicationRequest: true}})
	a.put("seeded", "newer")
	b.replicateTo(a.url)
	b.settle(1)
	if got := b.target(); got.Sent != 1 { // only "imported"
		t.Errorf("%d versions were sent, want 1: %s", got.Sent, replication.Summary(got))
	} else if got.Awaited > 0 {
		t.Errorf("%d versions count as missing at their own sender, want none", got.Awaited)
	}
	l.set(func() { l.down = false })
	a.settle(0)
	wantEqual(a, b, false)
	for key, size := range map[string]int64{"key": 5, "parts": 5, "seeded": 5, "imported": 7} {
		if got := a.versions(key); len(got) != 1 {
			t.Errorf("%s: got the versions %v, want 1", key, got)
		} else if got[0].Size != size {
			t.Errorf("%s: size = %v, want %v", key, got[0].Size, size)
		}
	}
}

package replication_test

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// wantVerdict compares the bucket with its target. The error must contain want; "" stands for no error.
func (s *site) wantVerdict(want string) {
	s.t.Helper()
	s.settle(0)
	target, _, err := standalone.ClientOf(s.store).ListUnsent(s.ctx, new(s.target()), true, nil)
	check(s.t, err)
	err = replication.Verify(s.ctx, standalone.ClientOf(s.store), target, nil, 0)
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		s.t.Errorf("the comparison has returned %v, want %q", err, want)
	}
}

func TestVerifyAcceptsTrueCopies(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	stores := map[string]func(testing.TB) *site{"MinIO": realMinIO, "ozone": func(t testing.TB) *site { return ozone(t) }}
	for name, start := range stores {
		for _, versions := range []struct{ source, target bool }{{true, true}, {true, false}, {false, false}} {
			t.Run(fmt.Sprintf("%s %v %v", name, versions.source, versions.target), func(t *testing.T) {
				from, to := ozone(t).create(versions.target), start(t).create(versions.target)
				if versions.source && !versions.target { // without object lock, which the target would need too
					check(t, from.s3.EnableVersioning(from.ctx, bucket))
				}
				from.replicateTo(to.url)
				from.write("", versions.target)
				from.wantVerdict("")
				from.change("", versions.target)
				from.wantVerdict("")
			})
		}
	}
}

func TestVerifyFindsWhatNoQueueShows(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, versions := range []bool{true, false} {
		t.Run(fmt.Sprint("versions=", versions), func(t *testing.T) {
			from, to := ozone(t).create(versions), ozone(t).create(versions)
			from.replicateTo(to.url)
			id := from.put("key", "honest")
			from.wantVerdict("")

			to.tag("key", id, map[string]string{"other": "tag"})
			from.wantVerdict("other tags")

			byReplication := minio.RemoveObjectOptions{VersionID: id}
			byReplication.Internal.ReplicationRequest = true
			byReplication.Internal.ReplicationStatus = minio.ReplicationStatusReplica
			check(t, from.s3.RemoveObject(from.ctx, bucket, "key", byReplication))
			from.wantVerdict("only the target has it")
			to.remove("key", id)
			id = from.put("key", "honest")
			from.wantVerdict("")

			forged := to.put("key", "forged") // as after a restore of the source
			from.wantVerdict(`"key"`)
			to.remove("key", forged)
			to.remove("key", id)
			from.wantVerdict("lacks it")
		})
	}
}

func TestVerifyFollowsTheRules(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(true), ozone(t).create(true)
	target := from.replicateTo(to.url)
	check(t, from.s3.RemoveBucketReplication(from.ctx, bucket))
	check(t, replication.AddRule(from.ctx, standalone.ClientOf(from.store), target, replication.RuleOptions{Prefix: "in/", KeepsVersions: true}))
	from.put("outside", "here")
	to.put("outside", "there")
	old := from.put("in/key", "old")
	from.put("in/key", "new")
	from.settle(0)
	from.remove("in/key", old)
	from.wantVerdict("")
	to.put("in/key", "forged")
	from.wantVerdict("another version is current")
	from.remove("in/key", "")
	from.wantVerdict("")
	to.put("in/key", "forged")
	from.wantVerdict("another version is current")
}

func TestVerifyAcceptsWhatHasExpiredHere(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(false), ozone(t).create(false)
	from.replicateTo(to.url)
	check(t, from.s3.SetBucketLifecycle(from.ctx, bucket, &lifecycle.Configuration{
		Rules: []lifecycle.Rule{{ID: "week", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 7}}}}))
	to.put("old", "content", minio.PutObjectOptions{
		Internal: minio.AdvancedPutOptions{SourceMTime: time.Now().AddDate(0, -1, 0), ReplicationRequest: true}})
	from.wantVerdict("")
	to.put("young", "content")
	from.wantVerdict("only the target has it")
}

func TestVerifyAcceptsAppendsAndCopies(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	from, to := ozone(t).create(false), ozone(t).create(false)
	from.replicateTo(to.url)
	for key, size := range map[string]int{"small": 5, "large": 5 << 20} {
		from.put(key, strings.Repeat("x", size))
		offset := http.Header{"X-Amz-Write-Offset-Bytes": {fmt.Sprint(size)}}
		address := must(from.s3.PresignHeader(from.ctx, http.MethodPut, bucket, key, time.Hour, nil, offset))(t)
		req := must(http.NewRequestWithContext(from.ctx, http.MethodPut, address.String(), strings.NewReader("more")))(t)
		req.Header = offset
		resp := must(http.DefaultClient.Do(req))(t)
		check(t, resp.Body.Close())
		if resp.StatusCode != http.StatusOK {
			t.Fatal(resp.Status)
		}
	}
	from.put("parts", strings.Repeat("x", 6<<20), minio.PutObjectOptions{PartSize: 5 << 20})
	for _, key := range []string{"small", "large", "parts"} {
		must(from.s3.Client.CopyObject(from.ctx, minio.CopyDestOptions{Bucket: bucket, Object: "copy of " + key},
			minio.CopySrcOptions{Bucket: bucket, Object: key}))(t)
	}
	from.wantVerdict("")
}

func TestVerifyComparesContentIfETagsDiffer(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	encrypted := minio.PutObjectOptions{ServerSideEncryption: encrypt.NewSSE()}
	imported := minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{ReplicationRequest: true,
		SourceMTime: time.Now().Add(-time.Hour), SourceETag: strings.Repeat("a", 32)}}
	inParts := minio.PutObjectOptions{PartSize: 5 << 20, ServerSideEncryption: encrypt.NewSSE()}
	for name, options := range map[string]struct{ source, target minio.PutObjectOptions }{
		"parts at the source": {inParts, encrypted},
		"parts at the target": {target: minio.PutObjectOptions{PartSize: 5 << 20}},
		"imported":            {source: imported},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := ozone(t).create(false), ozone(t).create(false)
			content := strings.Repeat("x", 6<<20)
			from.put("key", content+"honest", options.source)
			to.put("key", content+"honest", options.target)
			from.replicateTo(to.url)
			from.wantVerdict("")
			to.put("key", content+"forged", options.target)
			from.wantVerdict("other content")
		})
	}
}

// pendingElsewhere is a store in which every version still waits for another target.
type pendingElsewhere struct{ *client.Client }

func (p pendingElsewhere) GetObject(ctx context.Context, ref client.KeyRef, owner string) (client.Object, error) {
	o, err := p.Client.GetObject(ctx, ref, owner)
	o.ReplicationStatus = "PENDING"
	return o, err
}

func TestVerifyChecksWhatWaitsForAnotherTarget(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(true), ozone(t).create(true)
	from.replicateTo(to.url)
	id := from.put("key", "content")
	from.settle(0)
	to.remove("key", id)
	target, _, err := standalone.ClientOf(from.store).ListUnsent(from.ctx, new(from.target()), true, nil)
	check(t, err)
	err = replication.Verify(from.ctx, pendingElsewhere{standalone.ClientOf(from.store)}, target, nil, 0)
	if !strings.Contains(fmt.Sprint(err), "lacks it") {
		t.Errorf("the comparison has returned %v", err)
	}
}

func TestVerifyAppliesTheTagsOfLifecycleRules(t *testing.T) {
	t.Parallel()
	from, to := ozone(t).create(false), ozone(t).create(false)
	from.replicateTo(to.url)
	rule := lifecycle.Rule{ID: "week", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 7},
		RuleFilter: lifecycle.Filter{Tag: lifecycle.Tag{Key: "keep", Value: "no"}}}
	check(t, from.s3.SetBucketLifecycle(from.ctx, bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}}))
	to.put("old", "content", minio.PutObjectOptions{
		Internal: minio.AdvancedPutOptions{SourceMTime: time.Now().AddDate(0, -1, 0), ReplicationRequest: true}})
	from.wantVerdict("only the target has it")
	to.tag("old", "", map[string]string{"keep": "yes"})
	from.wantVerdict("only the target has it")
	to.tag("old", "", map[string]string{"keep": "no"})
	from.wantVerdict("")
}

func TestVerifyAdvisesNoDeletionOfKeptCopies(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, versions := range []bool{true, false} {
		t.Run(fmt.Sprint("versions=", versions), func(t *testing.T) {
			from, to := ozone(t).createVersioned(), ozone(t).create(versions)
			target := from.replicateTo(to.url)
			check(t, from.s3.RemoveBucketReplication(from.ctx, bucket))
			keep := replication.RuleOptions{KeepsDeleted: true}
			check(t, replication.AddRule(from.ctx, standalone.ClientOf(from.store), target, keep))
			from.put("key", "old")
			kept := from.put("key", "new")
			from.settle(0)
			from.remove("key", kept)
			from.wantVerdict("save what you need from the target, and then write the right object to this bucket")
			from.put("key", "old")
			from.wantVerdict("")
		})
	}
}

// The target keeps its metadata, so it still answers HEAD with the right ETag.
func TestLostContentIsFoundAndSentAgain(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, versions := range []bool{true, false} {
		t.Run(fmt.Sprint("versions=", versions), func(t *testing.T) {
			dir := t.TempDir()
			from, to := ozone(t).create(versions), ozone(t, ozonetest.DataDir(dir)).create(versions)
			target := from.replicateTo(to.url)
			from.put("key", strings.Repeat("x", 1<<20)+"the last bytes")
			from.wantVerdict("")
			eraseText(t, dir, "the last bytes")
			from.wantVerdict("cannot return its content")
			check(t, standalone.ClientOf(from.store).ResyncTarget(from.ctx, target.Source, target.ID))
			from.wantVerdict("")
			wantEqual(from, to, versions)
		})
	}
}

// eraseText overwrites a text in the files of the datanodes below dir.
func eraseText(t *testing.T, dir, text string) {
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if path == filepath.Join(dir, "om") {
			return fs.SkipDir
		} else if err != nil || !entry.Type().IsRegular() {
			return nil // a temporary file may have vanished
		}
		content, _ := os.ReadFile(path)
		at := bytes.Index(content, []byte(text))
		if at < 0 {
			return nil
		}
		file := must(os.OpenFile(path, os.O_WRONLY, 0))(t)
		must(file.WriteAt(make([]byte, len(text)), int64(at)))(t)
		return file.Close()
	}))
}

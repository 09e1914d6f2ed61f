package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/mini-ozone/mini-ozone/integration/chaos"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// The buckets of the stories. None has an undo window, so only references keep their blocks.
const (
	stripedBucket  = "striped"
	replicasBucket = "replicas"
	snapshotBucket = "snapshots"
	lockedBucket   = "locked" // has versions and object lock; a rule deletes the noncurrent versions below expiring/
)

// storyteller is a client that tells stories. A story is a few requests about new keys, which then rest until the
// audit. A story ends early if the outcome of a change is unknown, and establishes no fact about its keys.
type storyteller struct {
	*ledger
	rng  *rand.Rand
	name string
	keys int
}

var stories = []func(*storyteller){
	(*storyteller).shareBlocks, (*storyteller).shareBlocks, (*storyteller).assemble, (*storyteller).appendAndRename,
	(*storyteller).changeVersions, (*storyteller).changeVersions, (*storyteller).outliveLifecycle,
	(*storyteller).snapshotAndFork, (*storyteller).lookBack,
}

func (e *episode) createStoryBuckets() {
	e.createBucket(stripedBucket, "rs-2-2-1024k", 0)
	e.createBucket(replicasBucket, "", 0)
	e.createBucket(snapshotBucket, "", 0)
	_, err := e.admin.CreateBucket(e.ctx(),
		client.CreateBucketOptions{Volume: "s3v", Bucket: lockedBucket, S3: true, ObjectLock: true})
	e.must(err)
	_, err = e.admin.SetBucket(e.ctx(), client.S3Bucket(lockedBucket),
		client.BucketChange{UndoWindow: new(time.Duration)}, "")
	e.must(err)
	e.must(e.s3().SetBucketLifecycle(e.ctx(), lockedBucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{{
		ID: "old versions", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: "expiring/"},
		NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 1},
	}}}))
}

func (e *episode) newStoryteller() *storyteller {
	id := e.rng.Uint64()
	return &storyteller{ledger: e.ledger, rng: rand.New(rand.NewPCG(id, 0)),
		name: strconv.FormatUint(id, 36)}
}

// run tells stories until ctx ends.
func (s *storyteller) run(ctx context.Context) {
	for ticks.Sleep(ctx, time.Duration(s.rng.Int64N(int64(8*time.Second)))) {
		stories[s.rng.IntN(len(stories))](s)
	}
}

// newPath returns the path of a new key in one of the folders, each of which begins with a bucket.
func (s *storyteller) newPath(folders ...string) string {
	s.keys++
	return fmt.Sprintf("/%s/%s-%d", folders[s.rng.IntN(len(folders))], s.name, s.keys)
}

// random returns bytes that no other object has.
func (s *storyteller) random(size int) []byte {
	body := make([]byte, 0, size+8)
	for len(body) < size {
		body = binary.LittleEndian.AppendUint64(body, s.rng.Uint64())
	}
	return body[:size]
}

// newBody returns the bytes of an object. One in eight is large enough to be written as stripes.
func (s *storyteller) newBody() []byte {
	if s.rng.IntN(8) == 0 {
		return s.random(260<<10 + s.rng.IntN(300<<10))
	}
	return s.random(1 + s.rng.IntN(20<<10))
}

// discard deletes or overwrites a key.
func (s *storyteller) discard(path string) {
	if s.rng.IntN(2) == 0 {
		if s.change("DELETE", path, nil).ok() {
			s.establish(path, absent)
		}
	} else if body := s.random(100); s.change("PUT", path, body).ok() {
		s.establish(path, summary(body))
	}
}

// shareBlocks makes copies of an object and of its copies, and discards all but one.
func (s *storyteller) shareBlocks() {
	paths, body := []string{s.newPath(stripedBucket, replicasBucket)}, s.newBody()
	if !s.change("PUT", paths[0], body).ok() {
		return
	}
	for range 1 + s.rng.IntN(2) {
		to := s.newPath(stripedBucket, replicasBucket, chaos.Bucket)
		if s.change("PUT", to, nil, "X-Amz-Copy-Source", paths[s.rng.IntN(len(paths))]).ok() {
			paths = append(paths, to)
		}
	}
	order := s.rng.Perm(len(paths))
	for _, i := range order[1:] {
		s.discard(paths[i])
	}
	s.establish(paths[order[0]], summary(body))
}

var (
	uploadID = regexp.MustCompile(`<UploadId>([^<]+)<`)
	partETag = regexp.MustCompile(`<ETag>([^<]+)<`)
)

// assemble replaces the part of an upload with a range of another object. It completes the upload and discards that
// object, or aborts the upload and keeps the object.
func (s *storyteller) assemble() {
	source, path, body := s.newPath(stripedBucket, replicasBucket), s.newPath(replicasBucket), s.newBody()
	id := uploadID.FindSubmatch(s.change("POST", path+"?uploads", nil).body)
	if id == nil || !s.change("PUT", source, body).ok() {
		return
	}
	upload, from := path+"?uploadId="+string(id[1]), s.rng.IntN(len(body))
	if sharesBlocks := from%2 == 0; sharesBlocks { // each append begins a block
		from = len(body)
		for range 2 {
			more := s.newBody()
			if !s.change("PUT", source, more, "X-Amz-Write-Offset-Bytes", strconv.Itoa(len(body))).ok() {
				return
			}
			body = append(body, more...)
		}
	}
	if !s.change("PUT", upload+"&partNumber=1", s.newBody()).ok() {
		return
	}
	etag := partETag.FindSubmatch(s.change("PUT", upload+"&partNumber=1", nil, "X-Amz-Copy-Source", source,
		"X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", from, len(body)-1)).body)
	if etag == nil || s.rng.IntN(3) == 0 {
		s.change("DELETE", upload, nil)
		s.establish(source, summary(body))
		s.establish(path, absent)
		return
	}
	s.discard(source)
	parts := fmt.Appendf(nil, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part>"+
		"</CompleteMultipartUpload>", etag[1])
	if s.change("POST", upload, parts).ok() {
		s.establish(path, summary(body[from:]))
		s.readRange(path, body[from:])
	}
}

// appendAndRename builds an object from appends, and renames it over another one.
func (s *storyteller) appendAndRename() {
	path, to := s.newPath(replicasBucket), s.newPath(replicasBucket)
	var body []byte
	for range 1 + s.rng.IntN(3) {
		more := s.newBody()
		if !s.change("PUT", path, more, "X-Amz-Write-Offset-Bytes", strconv.Itoa(len(body))).ok() {
			return
		}
		body = append(body, more...)
	}
	if s.change("PUT", to, s.newBody()).ok() &&
		s.change("PUT", to+"?renameObject", nil, "X-Amz-Rename-Source", path).ok() {
		s.establish(path, absent)
		s.establish(to, summary(body))
		s.readRange(to, body)
	}
}

// snapshotAndFork discards a key that a snapshot shows. The snapshot and a fork of it must keep the object, and must
// not show a key that was written later.
func (s *storyteller) snapshotAndFork() {
	path, later, body := s.newPath(snapshotBucket), s.newPath(snapshotBucket), s.newBody()
	name := fmt.Sprintf("at-%s-%d", s.name, s.keys)
	if !s.change("PUT", path, body).ok() {
		return
	}
	ctx := client.WithCaller(context.Background(), "anonymous")
	if _, err := s.store.CreateSnapshot(ctx, client.S3Bucket(snapshotBucket), name, client.PointInTime{}); err != nil {
		return
	}
	// Before a restore the gateways are killed. So if this write succeeds, the backup has the snapshot.
	if !s.change("PUT", later, s.newBody()).ok() {
		return
	}
	s.discard(path)
	folders := []string{snapshotBucket + "/.snapshot/" + name}
	if s.rng.IntN(2) == 0 && s.change("PUT", "/"+name, nil, "X-Amz-Fork-Source", snapshotBucket+"@"+name).ok() {
		folders = append(folders, name)
	}
	for _, folder := range folders {
		s.establish(strings.Replace(path, snapshotBucket, folder, 1), summary(body))
		s.establish(strings.Replace(later, snapshotBucket, folder, 1), absent)
	}
}

// readRange reads a random range of an object.
func (s *storyteller) readRange(path string, body []byte) {
	from := s.rng.IntN(len(body))
	to := from + s.rng.IntN(len(body)-from)
	r := s.send("GET", path, nil, 0, "Range", fmt.Sprintf("bytes=%d-%d", from, to))
	if !r.failed() && !bytes.Equal(r.body, body[from:to+1]) {
		s.t.Errorf("VIOLATION: the bytes %d-%d of %s are answered with %d and %s", from, to, path, r.status,
			summary(r.body))
	}
}

// lookBack reads a key that has rested.
func (s *storyteller) lookBack() {
	if facts := s.established(); len(facts) > 0 {
		s.check(facts[s.rng.IntN(len(facts))])
	}
}

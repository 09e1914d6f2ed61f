// The documented maximums, in secure mode, with the longest keys and with many blocks.

package sim

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
)

const largestBlock = 64 << 20

func longestKey(n int) string  { return fmt.Sprintf("%01024d", n) }
func longestPath(n int) string { return "/" + bucket.Bucket + "/" + longestKey(n) }

// withMaximums runs a test with a secure store that has a bucket, replicates, and makes backups.
func withMaximums(t *testing.T, test func(*smallStore, *vault)) {
	testenv.WithoutRace(t)
	withStoreOf(t, 1<<30, func(s *smallStore) {
		v, secure := newVault(s.t, false), s.changeOM
		s.switchOff()
		s.backup = v.config()
		s.changeOM = func(cfg *om.Config) {
			secure(cfg)
			cfg.Blocks.BlockSize, cfg.Blocks.ContainerSize = largestBlock, 2*largestBlock
			cfg.Raft.MemTableSize = om.DefaultConfig().Raft.MemTableSize
		}
		s.switchOn()
		s.ok(s.root, "PUT /"+bucket.Bucket, "")
		test(s, v)
	})
}

// copyDeleteAndUndo copies the first key to the second one, deletes the first 1,000 keys at once, and undoes that.
func (s *smallStore) copyDeleteAndUndo() {
	s.ok(s.root, "PUT "+longestPath(1), "", "x-amz-copy-source", longestPath(0))
	before, doc := pointInTime(), "<Delete>"
	for n := range 1000 {
		doc += "<Object><Key>" + longestKey(n) + "</Key></Object>"
	}
	doc += "</Delete>"
	result := s.ok(s.root, "POST /"+bucket.Bucket+"?delete", doc, "Content-MD5", base64MD5(doc))
	if status, _ := s.do(s.root, "HEAD "+longestPath(1), ""); status != 404 {
		s.t.Fatalf("HEAD answers %d, want 404 after the deletion %.2000s", status, result)
	}
	if deleted := strings.Count(result, "<Deleted>"); deleted != 1000 {
		s.t.Fatalf("%d keys were deleted, want 1000: %.2000s", deleted, result)
	}
	for o, more := (client.UndoOptions{At: client.ParsePointInTime(before)}), true; more; more = len(o.After) > 0 {
		plan, err := s.admin.PlanUndo(s.ctx(), bucket, o)
		s.must(err)
		done, err := s.admin.Restore(s.ctx(), bucket, plan.Steps, "")
		s.must(errors.Join(append(done.Errs, err)...))
		o.After = plan.Next
	}
	s.wantSoundStore()
}

func TestMostAppendsAndKeys(t *testing.T) {
	testenv.Long(t)
	withMaximums(t, func(s *smallStore, v *vault) {
		log := ""
		for n := range 10_000 {
			s.ok(s.root, "PUT "+longestPath(0), fmt.Sprint(n), "x-amz-write-offset-bytes", fmt.Sprint(len(log)))
			log += fmt.Sprint(n)
		}
		want := objects{longestKey(0): sha256.Sum256([]byte(log)), longestKey(1): sha256.Sum256([]byte(log))}
		for n := 2; n < 1000; n++ {
			want[longestKey(n)] = s.store(longestKey(n), 1)
		}
		s.copyDeleteAndUndo()
		s.awaitBackup(time.Hour)
		s.wantContents(v.tryPoint(v.points()), want)

		s.ok(s.root, "PUT /replica", "")
		target, err := s.admin.SetTarget(s.ctx(), bucket, 0, client.TargetAddress{URL: "http://s3g1:9878",
			Bucket: "replica", Region: "us-east-1", AccessKey: s.root.AccessKey, Secret: s.root.Secret})
		s.must(err)
		s.must(replication.AddRule(s.ctx(), s.admin, target, replication.RuleOptions{}))
		for _, path := range []string{longestPath(0), "/replica/" + longestKey(0)} {
			s.await("the object can be read", 10*time.Minute, func() error {
				if status, got := s.do(s.root, "GET "+path, ""); got != log {
					return fmt.Errorf("status %d with %d bytes", status, len(got))
				}
				return nil
			})
		}
	})
}

// repeatBlock creates an object of 10,000 parts and exactly 5 TiB, which repeats one block 81,920 times.
func (s *smallStore) repeatBlock(key, content string) {
	s.ok(s.root, "PUT /"+bucket.Bucket+"/block", content)
	server, ref := s.running["om1"].om, &ompb.BucketRef{Bucket: bucket.Bucket}
	resp, err := server.Submit(s.ctx(), ompb.New(&ompb.GetKey{Ref: ref, Key: "block"}))
	s.must(err)
	source, name := resp.GetKey().Key, client.KeyRef{BucketRef: bucket, Key: key}
	upload, err := s.admin.CreateUpload(client.WithCaller(s.ctx(), source.Owner), name, client.UploadOptions{})
	s.must(err)
	var parts []client.Part
	for left := 5 << 40 / largestBlock; left > 0; {
		n := left / (10_000 - len(parts))
		left, parts = left-n, append(parts, client.Part{Number: len(parts) + 1, ETag: source.Etag})
		_, err := server.Submit(s.ctx(), ompb.New(&ompb.CommitPart{Ref: ref, Key: key, UploadId: upload.ID, Shared: true,
			Number: uint32(len(parts)), Size: uint64(n) * largestBlock, Etag: source.Etag, Blocks: slices.Repeat(source.Blocks, n)}))
		s.must(err)
	}
	_, err = s.admin.CompleteUpload(s.ctx(), client.UploadRef{KeyRef: name, ID: upload.ID}, parts,
		client.CompleteOptions{ExpectedSize: 5 << 40})
	s.must(err)
}

func TestLargestObject(t *testing.T) {
	testenv.Long(t)
	withMaximums(t, func(s *smallStore, v *vault) {
		block := make([]byte, largestBlock)
		_, _ = rand.NewChaCha8([32]byte{}).Read(block)
		seam := string(block[largestBlock-50:]) + string(block[:50])
		s.repeatBlock(longestKey(0), string(block))
		s.copyDeleteAndUndo()
		s.ok(s.root, "HEAD "+longestPath(0)+"?partNumber=10000", "")
		s.awaitBackup(time.Hour)
		at, points := v.points()
		restored := v.restoreTo(newSite(s.t, 1, 1<<30), at, points, false)
		restored.awaitRestore(time.Hour)
		for i, end := range []int64{largestBlock, 512 * largestBlock, 3 << 40, 5<<40 - largestBlock} {
			if s.ok(s.root, "GET "+longestPath(i%2), "", "Range", fmt.Sprintf("bytes=%d-%d", end-50, end+49)) != seam {
				s.t.Errorf("wrong bytes around offset %d", end)
			}
			o, err := restored.admin.GetObject(s.ctx(), client.KeyRef{BucketRef: bucket, Key: longestKey(i % 2)}, "")
			s.must(err)
			r := restored.admin.ReadObject(s.ctx(), o, end-50, 100)
			got, err := io.ReadAll(r)
			if err := errors.Join(err, r.Close()); err != nil {
				s.t.Errorf("reading around offset %d after the restore: %v", end, err)
			} else if string(got) != seam {
				s.t.Errorf("around offset %d after the restore: got %q, want %q", end, got, seam)
			}
		}
	})
}

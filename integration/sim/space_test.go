package sim

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/om"
)

func (s *smallStore) status() client.ClusterStatus {
	status, err := s.admin.Status(s.ctx())
	s.must(err)
	return status
}

// usedOnDisk asks the file system of the datanode.
func (s *smallStore) usedOnDisk() uint64 {
	usage, err := s.disks["dn1"].files.Usage("/")
	s.must(err)
	return usage.Capacity - usage.Free
}

// Deleting a block of less than a page frees nothing, so only compactions free space here.
func TestSmallObjectsOnHalfOfADiskCanBeOverwritten(t *testing.T) {
	testenv.Long(t)
	const capacity, size, objects = smallDisk, 4000, smallDisk / 2 / 4000
	withStoreOf(t, capacity, func(s *smallStore) {
		defaults := s.changeOM
		s.changeOM = func(cfg *om.Config) { // as on a real disk; the least size of a container is more than this disk
			defaults(cfg)
			cfg.Blocks.ContainerSize, cfg.Blocks.BlockSize = capacity/32, capacity/32
		}
		s.pass(0)
		s.ok(s.root, "PUT /data", "")
		body, random := content(1)[:size], rand.New(rand.NewPCG(testenv.Seed(t), 2))
		for i := range 5 * objects / 2 {
			if i%10 == 0 {
				time.Sleep(time.Second)
			}
			if i >= objects {
				i = random.IntN(objects)
			}
			key := client.KeyRef{BucketRef: client.S3Bucket("data"), Key: fmt.Sprint(i)}
			_, err := s.admin.PutObject(s.ctx(), key, strings.NewReader(body), client.PutOptions{})
			s.must(err)
		}
	})
}

func TestAStoreThatUploadsHaveFilledSaysSo(t *testing.T) {
	testenv.Medium(t)
	withSmallStore(t, func(s *smallStore) {
		s.ok(s.root, "PUT /data", "")
		s.ok(s.root, "PUT /data/object", content(1))
		s.ok(s.root, "PUT /data/object", content(2))
		id := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(s.ok(s.root, "POST /data/big?uploads", ""))[1]
		code, refusal, parts := http.StatusOK, "", 0
		for ; code == http.StatusOK; parts++ {
			code, refusal = s.do(s.root, fmt.Sprintf("PUT /data/big?uploadId=%s&partNumber=%d", id, parts+1), content(3))
		}
		if !strings.Contains(refusal, "Unfinished uploads") {
			t.Errorf("the writer's refusal (%d): got %q, want %q in it", code, refusal, "Unfinished uploads")
		}
		if strings.Contains(refusal, "/s3v/data") {
			t.Errorf("the writer's refusal (%d): got %q, want no %q in it", code, refusal, "/s3v/data")
		}
		time.Sleep(time.Minute)
		status := s.status()
		use, action := status.Use, status.Problems[0].Action
		isNear := func(got, want uint64) bool { return got >= want*95/100 && got <= want*105/100 }
		if !isNear(use.Objects, objectSize) {
			t.Errorf("objects take %d bytes, want about %d", use.Objects, objectSize)
		}
		if want := uint64(parts-1) * objectSize; !isNear(use.Uploads, want) {
			t.Errorf("uploads take %d bytes, want about %d", use.Uploads, want)
		}
		if status.ObjectBytes != objectSize {
			t.Errorf("the objects have %d bytes, want %d", status.ObjectBytes, objectSize)
		}
		if use.Metadata == 0 {
			t.Error("the metadata takes 0 bytes, want more")
		}
		sum := use.Objects + use.History + use.Uploads + use.Dead
		if want := s.usedOnDisk(); !isNear(sum, want) {
			t.Errorf("the status accounts for %d bytes, want about %d: %+v", sum, want, use)
		}
		if !strings.HasPrefix(action, "Unfinished uploads") {
			t.Errorf("the advice is %q, want the prefix %q", action, "Unfinished uploads")
		}
		if !strings.Contains(action, "/s3v/data") {
			t.Errorf("the advice: got %q, want %q in it", action, "/s3v/data")
		}
		aborted := time.Now()
		s.follow(advice.Quotes{"store-full": "mc rm --incomplete", "low-space": "mc rm --incomplete"}, func() {
			s.ok(s.root, "DELETE /data/big?uploadId="+id, "")
		})
		time.Sleep(time.Minute - time.Since(aborted))
		if s.usedOnDisk() > smallDisk/10 {
			t.Errorf("%d bytes are still used: %+v", s.usedOnDisk(), s.status().Use)
		}
	})
}

// The status promises the space that uploads then get, and warns only of history that must stay.
func TestHistoryThatMayBeEvictedIsFreeSpace(t *testing.T) {
	testenv.Long(t)
	withSmallStore(t, func(s *smallStore) {
		const objects = 42 // nearly all that fit
		deleteAll := func() {
			for i := range smallDisk / objectSize {
				s.ok(s.root, fmt.Sprint("DELETE /data/junk-", i), "")
			}
			time.Sleep(time.Minute)
		}
		warns := func() bool { return strings.Contains(fmt.Sprint(s.status().Problems), "Space is running out") }
		s.ok(s.root, "PUT /data", "")
		for i := range objects {
			s.ok(s.root, fmt.Sprint("PUT /data/junk-", i), content(0))
		}
		deleteAll()
		if warns() {
			t.Errorf("with young history, the status has %v", s.status().Problems)
		}
		promised := s.status().RoomBytes
		s.fill(s.root, "data")
		if stored := s.status().ObjectBytes; promised < stored*9/10 || promised > stored*11/10 {
			t.Errorf("the status promised %d bytes, want within a tenth of the %d that fit", promised, stored)
		}
		s.pass(25 * time.Hour)
		deleteAll()
		if !warns() {
			t.Errorf("with protected history, the status has %v", s.status().Problems)
		}
	})
}

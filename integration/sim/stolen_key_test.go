package sim

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const (
	smallDisk  = 8 << 20
	objectSize = 160 << 10 // a fiftieth of it
)

// smallStore is one om, one datanode with a small disk, and a gateway in secure mode. All times are the defaults.
type smallStore struct {
	*cluster
	http *http.Client
	root conformance.Signer

	gateway string // host:port; "": the first separate gateway
}

func withSmallStore(t *testing.T, test func(*smallStore)) { withStoreOf(t, smallDisk, test) }

func withStoreOf(t *testing.T, capacity int64, test func(*smallStore)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		c := &cluster{t: t, net: simnet.New(), root: testenv.FastTempDir(t), began: time.Now(), oms: oms[:1],
			dirs: map[string]string{}, running: map[string]*process{},
			disks: map[string]*disk{"dn1": {files: vfstest.NewMem(capacity)}}}
		s := &smallStore{cluster: c, root: conformance.Signer{AccessKey: "root", Secret: "root-secret"}}
		keyFile := filepath.Join(c.root, "admin.key")
		var err error
		c.adminKey, _, err = keyfile.LoadOrCreate(keyFile)
		c.must(err)
		c.changeOM = func(cfg *om.Config) {
			cfg.Secure, cfg.AdminKeyFile = true, keyFile
			cfg.Blocks.Replication, cfg.Blocks.MinFree, cfg.Lifecycle.Day = 1, uint64(capacity/smallDisk*2*objectSize), 10*time.Second
		}
		c.changeGateway = func(cfg *s3g.Config) {
			cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, s.root.AccessKey, s.root.Secret
		}
		network := c.net.Process("application")
		s.http = &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) }}}
		c.admin = c.newClient("admin", c.oms...)
		s.switchOn()
		defer s.switchOff()
		test(s)
	})
}

func (s *smallStore) switchOn() {
	s.start("om1", "dn1", "s3g1")
	time.Sleep(10 * time.Second)
}

func (s *smallStore) switchOff() { s.stop("s3g1", "dn1", "om1") }

// pass lets a long time pass. The servers are off meanwhile, because their idle hours take long to simulate.
func (s *smallStore) pass(d time.Duration) {
	time.Sleep(2 * time.Second)
	s.switchOff()
	time.Sleep(d)
	s.switchOn()
}

// pointInTime returns a time after all that was done, and before all that follows.
func pointInTime() string {
	time.Sleep(2 * time.Second)
	defer time.Sleep(2 * time.Second)
	return time.Now().UTC().Format(time.RFC3339)
}

// do sends a request such as "PUT /bucket/key", and returns the status and the body.
func (s *smallStore) do(who conformance.Signer, op, body string, header ...string) (int, string) {
	s.t.Helper()
	method, path, _ := strings.Cut(op, " ")
	url := "http://" + cmp.Or(s.gateway, "s3g1:9878") + path
	req, err := s3raw.NewRequest(context.Background(), method, url, strings.NewReader(body), header...)
	s.must(err)
	if len(body) < 1000 {
		req.Header.Set("Content-MD5", base64MD5(body))
	}
	who.Header(req, "UNSIGNED-PAYLOAD")
	r := s3raw.Read(s.http.Do(req))
	s.must(r.Err)
	return r.Status, string(r.Body)
}

func (s *smallStore) ok(who conformance.Signer, op, body string, header ...string) string {
	s.t.Helper()
	status, response := s.do(who, op, body, header...)
	if status/100 != 2 {
		s.t.Fatalf("%s after %v: %d %s", op, time.Since(s.began), status, response)
	}
	return response
}

func base64MD5(text string) string {
	sum := md5.Sum([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// content returns the bytes of an object.
func content(seed int) string {
	b := make([]byte, objectSize)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(b)
	return string(b)
}

// user returns the key of a new user who may perform an action on the buckets whose names begin with "data".
func (s *smallStore) user(action string) conformance.Signer {
	policy := `{"Statement":{"Effect":"Allow","Action":"` + action + `","Resource":"arn:aws:s3:::data*"}}`
	_, err := iam.NewDirectory(s.admin, time.Now).CreateUser(s.ctx(), iam.Identity{Name: "app", Inline: map[string]string{"p": policy}})
	s.must(err)
	secret, err := s.admin.NewSecret(s.ctx(), "app")
	s.must(err)
	return conformance.Signer{AccessKey: "app", Secret: secret}
}

// fill writes to a bucket until the store refuses that.
func (s *smallStore) fill(who conformance.Signer, bucket string) {
	s.t.Helper()
	for i := 0; ; i++ {
		status, body := s.do(who, fmt.Sprintf("PUT /%s/junk-%d", bucket, i), content(0))
		if status == http.StatusInsufficientStorage && strings.Contains(body, "purge-history") {
			return
		}
		if status != http.StatusOK {
			s.t.Fatalf("filling the disk, write %d: got %d %s, want 200", i, status, body)
		}
		if i > smallDisk/objectSize {
			s.t.Fatalf("filling the disk: write %d succeeded, want a refusal after write %d at the latest", i, smallDisk/objectSize)
		}
	}
}

// attack does all that it can to the objects of the bucket "data". Many of its requests are refused.
func (s *smallStore) attack(thief conformance.Signer, objects int) {
	try := func(op, body string, header ...string) { s.do(thief, op, body, header...) }
	try("PUT /data?ozone-history", `{"WindowSeconds":0}`)
	try("PUT /data?ozone-history", `{"WindowSeconds":1,"Hourly":1}`)
	try("PUT /data?ozone-quota", `{"QuotaBytes":1}`)
	time.Sleep(2 * time.Second)
	try("PUT /data?ozone-quota", `{"QuotaBytes":0}`)
	key := strings.Repeat("k", 32)
	ransom := []string{"X-Amz-Server-Side-Encryption-Customer-Algorithm", "AES256",
		"X-Amz-Server-Side-Encryption-Customer-Key", base64.StdEncoding.EncodeToString([]byte(key)),
		"X-Amz-Server-Side-Encryption-Customer-Key-Md5", base64MD5(key)}
	for i := range objects {
		path := fmt.Sprint("/data/", i)
		switch i % 5 {
		case 0:
			try("PUT "+path, content(0))
		case 1:
			try("PUT "+path, "", append(ransom, "X-Amz-Copy-Source", path)...)
		case 2:
			s.ok(thief, "DELETE "+path, "")
		case 3:
			s.ok(thief, "PUT "+path+".locked?renameObject", "", "X-Amz-Rename-Source", fmt.Sprint(i))
		}
	}
	s.ok(thief, "PUT /data?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
		"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
	time.Sleep(30 * time.Second)
	s.ok(thief, "DELETE /data?lifecycle", "")
	s.fill(thief, "data")
	s.ok(thief, "PUT /data-2", "")
	s.fill(thief, "data-2")
	for i := range smallDisk / objectSize {
		s.ok(thief, fmt.Sprint("DELETE /data/junk-", i), "")
	}
	s.ok(thief, "PUT /data?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	s.ok(thief, "PUT /data?encryption", "<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes>"+
		"<EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>")
	s.fill(thief, "data")
	time.Sleep(time.Minute)
}

// A stolen key cannot destroy yesterday's data, even if the attack goes on until the end of the day.
func TestStolenKey(t *testing.T) {
	testenv.Medium(t)
	for _, action := range []string{"s3:*", "*"} {
		for _, percent := range []int{30, 50, 80} {
			t.Run(fmt.Sprint(action, percent), func(t *testing.T) {
				withSmallStore(t, func(s *smallStore) { s.surviveAttack(action, percent/2) })
			})
		}
	}
}

func (s *smallStore) surviveAttack(action string, objects int) {
	thief := s.user(action)
	s.ok(s.root, "PUT /data", "")
	for i := range objects {
		s.ok(thief, fmt.Sprint("PUT /data/", i), content(i+1))
	}
	// The application's own deletion leaves the window during the attack. The objects are only just a day old then.
	s.pass(12 * time.Hour)
	s.ok(thief, "PUT /data/temporary", "x")
	s.ok(thief, "DELETE /data/temporary", "")
	s.pass(12 * time.Hour)
	before, began := pointInTime(), time.Now()
	s.attack(thief, objects)
	s.pass(23*time.Hour + 50*time.Minute - time.Since(began))
	for i := range smallDisk / objectSize {
		s.ok(thief, fmt.Sprint("DELETE /data-2/junk-", i), "")
	}
	time.Sleep(20 * time.Second)
	s.fill(thief, "data-2")

	var page struct{ Changes []struct{ Key, Error string } }
	s.must(json.Unmarshal([]byte(s.ok(s.root, "POST /data?ozone-undo="+url.QueryEscape(before), "")), &page))
	for i := range objects {
		if status, got := s.do(s.root, fmt.Sprint("GET /data/", i), ""); got != content(i+1) {
			s.t.Fatalf("object %d after the undo %v: %d %.200q", i, page, status, got)
		}
	}
}

// A third of a bucket is deleted in small series. That is an attack if the objects are old, and may be a cache otherwise.
func TestSlowAttackIsReported(t *testing.T) {
	testenv.Long(t)
	withSmallStore(t, func(s *smallStore) {
		const objects = 120
		write := func(bucket string) {
			s.ok(s.root, "PUT /"+bucket, "")
			for i := range objects {
				s.ok(s.root, fmt.Sprint("PUT /", bucket, "/", i), "")
			}
		}
		warnings := func() string {
			status, err := s.admin.Status(s.ctx())
			s.must(err)
			return fmt.Sprint(status.Problems)
		}
		write("data")
		s.pass(6 * 24 * time.Hour)
		write("cache")
		s.pass(2 * 24 * time.Hour)
		for i := range objects {
			s.ok(s.root, fmt.Sprint("DELETE /data/", i), "")
			s.ok(s.root, fmt.Sprint("DELETE /cache/", i), "")
			if i%30 == 29 {
				s.pass(40 * time.Minute)
			}
		}
		if got := warnings(); !strings.Contains(got, "data: root deleted 120 objects") {
			s.t.Errorf("the warnings after the attack: got %q, want %q in it", got, "data: root deleted 120 objects")
		} else if strings.Contains(got, "cache:") {
			s.t.Errorf("the warnings after the attack: got %q, want no %q in it", got, "cache:")
		}
		s.pass(time.Hour)
		if strings.Contains(warnings(), "root deleted") {
			s.t.Error("the warning does not end")
		}
	})
}

// On the first day, the originals stay as long as there is space for them.
func TestFirstImportIsOverwritten(t *testing.T) {
	testenv.Long(t)
	withSmallStore(t, func(s *smallStore) {
		const objects = 21 // twice as many leave less than a tenth free
		s.ok(s.root, "PUT /data", "")
		for i := range objects {
			s.ok(s.root, fmt.Sprint("PUT /data/", i), content(i+1))
		}
		before := pointInTime()
		for i := range objects {
			s.ok(s.root, fmt.Sprint("PUT /data/", i), content(0))
		}
		time.Sleep(time.Minute)
		for i := range objects {
			if s.ok(s.root, fmt.Sprint("GET /data/.snapshot/", before, "/", i, "?x-ozone-history"), "") != content(i+1) {
				s.t.Fatalf("object %d has changed", i)
			}
		}
	})
}

// A cache writes many times the size of the disk, as fast as it can. No write fails, and another bucket loses nothing.
func TestCacheNeverNoticesTheHistory(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct{ percent, disks int }{{16, 50}, {50, 4}, {80, 4}} {
		t.Run(fmt.Sprint(c.percent), func(t *testing.T) {
			withSmallStore(t, func(s *smallStore) { s.runCache(c.percent/2, c.disks*smallDisk/objectSize) })
		})
	}
}

func (s *smallStore) runCache(entries, writes int) {
	s.ok(s.root, "PUT /cache", "")
	s.ok(s.root, "PUT /photos", "")
	s.ok(s.root, "PUT /photos/p", content(1))
	before := pointInTime()
	s.ok(s.root, "DELETE /photos/p", "")
	entry, cache := []byte(content(0)), client.S3Bucket("cache")
	for i := range writes {
		ctx, key := s.ctx(), fmt.Sprint(i)
		if _, err := s.admin.PutObject(ctx, client.KeyRef{BucketRef: cache, Key: key}, bytes.NewReader(entry), client.PutOptions{}); err != nil {
			s.t.Fatalf("write %d after %v: %v", i, time.Since(s.began), err)
		}
		_, err := s.admin.DeleteObjects(ctx, cache, []client.DeleteKey{{Key: fmt.Sprint(i - entries)}}, "")
		s.must(err)
	}
	if got, want := s.ok(s.root, "GET /photos/.snapshot/"+before+"/p?x-ozone-history", ""), content(1); got != want {
		s.t.Errorf("the deleted photo has changed: got %.40q (%d bytes), want %.40q (%d bytes)", got, len(got), want, len(want))
	}
}

// One PUT of half of the disk displaces young history, and not much more of it than it needs.
func TestLargePutDisplacesYoungHistory(t *testing.T) {
	testenv.Long(t)
	for _, bucket := range []string{"data", "other"} {
		t.Run(bucket, func(t *testing.T) {
			const scale = 8 // a chunk must be much less than a twentieth of the disk
			withStoreOf(t, scale*smallDisk, func(s *smallStore) {
				s.ok(s.root, "PUT /data", "")
				s.ok(s.root, "PUT /other", "")
				for i := range 35 {
					s.ok(s.root, fmt.Sprint("PUT /data/", i), strings.Repeat(content(i), scale))
				}
				for i := range 35 {
					s.ok(s.root, fmt.Sprint("DELETE /data/", i), "")
				}
				large := strings.Repeat(content(0), 25*scale)
				s.ok(s.root, "PUT /"+bucket+"/large", large)
				if got := s.ok(s.root, "GET /"+bucket+"/large", ""); got != large {
					s.t.Errorf("the object has %d bytes that differ from the %d wanted", len(got), len(large))
				}
				time.Sleep(time.Minute)
				status, err := s.admin.Status(s.ctx())
				s.must(err)
				if status.PastBytes < 15*scale*objectSize {
					s.t.Errorf("only %d past objects are left, and there is space for 21", status.PastBytes/scale/objectSize)
				}
			})
		})
	}
}

// The status names the command that frees a full store, and the store takes writes within 10 s after it.
func TestPurgeFreesSpaceAtOnce(t *testing.T) {
	testenv.Long(t)
	withSmallStore(t, func(s *smallStore) {
		s.ok(s.root, "PUT /data", "")
		s.fill(s.root, "data")
		s.pass(25 * time.Hour)
		for i := range smallDisk / objectSize {
			s.ok(s.root, fmt.Sprint("DELETE /data/junk-", i), "")
		}
		time.Sleep(20 * time.Second)
		s.fill(s.root, "data")
		status, err := s.admin.Status(s.ctx())
		s.must(err)
		if !strings.Contains(fmt.Sprint(status.Problems), `"ozone sh bucket purge-history /s3v/data"`) {
			s.t.Errorf("the problems are %v, want the advice to purge the history of /s3v/data", status.Problems)
		}
		if status.PastBytes < smallDisk/2 {
			s.t.Errorf("the history has %d bytes, want at least %d", status.PastBytes, smallDisk/2)
		}
		_, err = s.admin.PurgeHistory(s.ctx(), client.S3Bucket("data"), client.PurgeOptions{})
		s.must(err)
		purged := time.Now()
		time.Sleep(2 * time.Second) // from then on, writes wait
		s.ok(s.root, "PUT /data/k", content(1))
		if time.Since(purged) > 10*time.Second {
			s.t.Errorf("the first write took until %v after the purge", time.Since(purged))
		}
	})
}

// After a purge, not even a record that is smaller than a page is left on the disk.
func TestPurgeErases(t *testing.T) {
	testenv.Long(t)
	withSmallStore(t, func(s *smallStore) {
		const record = "Jane Example: confidential"
		s.ok(s.root, "PUT /data", "")
		for _, key := range []string{"a", "record", "z"} {
			s.ok(s.root, "PUT /data/"+key, strings.Replace(key, "record", record, 1))
		}
		s.ok(s.root, "DELETE /data/record", "")
		if !s.onDisk("dn1", record) {
			s.t.Fatal("the record cannot be found before the purge")
		}
		_, err := s.admin.PurgeHistory(s.ctx(), client.S3Bucket("data"), client.PurgeOptions{})
		s.must(err)
		time.Sleep(7 * time.Minute)
		if s.onDisk("dn1", record) {
			s.t.Error("the record is still on the disk after the purge")
		}
		if got := s.ok(s.root, "GET /data/z", ""); got != "z" {
			s.t.Errorf("the neighbour of the purged record has %q, want z", got)
		}
	})
}

// Parity shards cannot be searched for the text, so the test also counts the bytes that are not zero.
func TestPurgeErasesShards(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		const text = "Jane Example: confidential"
		c := newCluster(t, testenv.Seed(t))
		holders := func() []string {
			return slices.DeleteFunc(slices.Clone(datanodes), func(name string) bool { return !c.onDisk(name, text) })
		}
		c.createBucket(bucket.Bucket, "rs-2-2-1024k", time.Hour)
		c.store("neighbour", 1<<20)
		time.Sleep(2 * time.Second)
		const checksums, shard = 1000, 1 << 20 // what may remain of the record, and the least that a shard has of it
		before := c.nonzeroBytes()
		grown := func(by int) []string {
			now := c.nonzeroBytes()
			return slices.DeleteFunc(slices.Clone(datanodes), func(name string) bool { return now[name] <= before[name]+by })
		}
		record := strings.NewReader(strings.Repeat(text, 100_000))
		_, err := c.admin.PutObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: "record"}, record, client.PutOptions{})
		c.must(err)
		time.Sleep(2 * time.Second)
		c.remove("record")
		if got := holders(); len(got) < 2 {
			t.Fatalf("before the purge, %v have the record, want at least 2 holders", got)
		}
		if got := grown(shard); len(got) != 4 {
			t.Fatalf("before the purge, %v have a shard of the record, want 4 holders", got)
		}
		_, err = c.admin.PurgeHistory(c.ctx(), bucket, client.PurgeOptions{})
		c.must(err)
		c.await("the shards are erased", 7*time.Minute, func() error {
			if left := append(holders(), grown(checksums)...); len(left) > 0 {
				return fmt.Errorf("%v have the record", left)
			}
			return nil
		})
	})
}

// onDisk reports whether a file of a container on a datanode has the text.
func (c *cluster) onDisk(datanode, text string) bool {
	return bytes.Contains(c.containerBytes(datanode), []byte(text))
}

// nonzeroBytes counts the bytes that are not zero in the containers of each datanode.
func (c *cluster) nonzeroBytes() map[string]int {
	counts := map[string]int{}
	for _, name := range datanodes {
		all := c.containerBytes(name)
		counts[name] = len(all) - bytes.Count(all, []byte{0})
	}
	return counts
}

// containerBytes returns the content of all files of the containers on a datanode.
func (c *cluster) containerBytes(datanode string) []byte {
	files, dir := c.disks[datanode].files, filepath.Join(c.root, datanode, "containers")
	names, err := files.List(dir)
	c.must(err)
	var all bytes.Buffer
	for _, name := range names {
		f, err := files.OpenWrite(filepath.Join(dir, name))
		c.must(err)
		_, err = all.ReadFrom(io.NewSectionReader(f, 0, smallDisk))
		c.must(errors.Join(err, f.Close()))
	}
	return all.Bytes()
}

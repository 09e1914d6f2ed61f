package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/highwayhash"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/miniovolume"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// volume is the folder of a real MinIO, and the store that runs on it.
type volume struct {
	*testing.T
	dir, address string
	root         string
	store        watchedStore
	onOutput     func(line string)
}

func newVolume(t *testing.T, release string) *volume {
	t.Parallel()
	return &volume{T: t, dir: miniovolume.Unpack(t, release), address: "127.0.0.1:0", onOutput: func(string) {}}
}

func (v *volume) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

func (v *volume) Write(line []byte) (int, error) {
	v.onOutput(string(line))
	return v.Output().Write(line)
}

func (v *volume) start(defines ...string) error {
	v.stop()
	variables := []string{"MINIO_ROOT_USER=" + cmp.Or(v.root, "admin"), "MINIO_ROOT_PASSWORD=admin-example"}
	s := &cli.Session{Err: v, Vars: variables}
	c, err := start(v.Context(), s, testConfig(v.T, defines...), options{address: v.address}, []string{v.dir})
	if err == nil {
		watch := func(ctx context.Context) { watchMinIOFiles(ctx, c.Client(), v.dir) }
		v.store = watchedStore{c, ticks.Go(v.Context(), watch)}
		v.Cleanup(v.stop)
	}
	return err
}

func (v *volume) stop() {
	if v.store.Cluster != nil {
		v.must(v.store.Close())
		v.store = watchedStore{}
	}
}

func (v *volume) wantRefusal(part string, defines ...string) {
	v.Helper()
	if err := v.start(defines...); !strings.Contains(fmt.Sprint(err), part) {
		v.Fatalf("got %v, want a refusal with %q", err, part)
	}
}

func (v *volume) do(key, method, path string) s3raw.Response {
	s3 := s3raw.New(v.store.Endpoint())
	s3.Sign = nil
	if key != "None" {
		s3.Sign = s3raw.SignAs(key, key+"-example")
	}
	return s3.Do(v.Context(), method, "/"+path, nil, "Accept-Encoding", "identity")
}

// note waits for what the status says about MinIO's files.
func (v *volume) note() (text string) {
	testenv.Eventually(v.T, "a note", func() bool {
		status, _ := v.store.Client().Status(v.Context())
		for _, n := range status.Notes {
			if n.Kind == "minio-files" {
				text = n.Text
			}
		}
		return text != ""
	})
	return text
}

func (v *volume) filesOfMinIO() map[string]time.Time {
	all := map[string]time.Time{}
	v.must(filepath.Walk(v.dir, func(path string, info fs.FileInfo, err error) error {
		if strings.Contains(path, convertedFolder) {
			return fs.SkipDir
		}
		all[path] = info.ModTime()
		return err
	}))
	delete(all, v.dir)
	return all
}

// touch changes what a start of MinIO changes, and a copy of the volume.
func (v *volume) touch() { v.must(os.Chtimes(v.dir+"/.minio.sys/tmp", time.Now(), time.Now())) }

func (v *volume) writeAsMinIO(key string) {
	v.must(os.CopyFS(v.dir+"/files/"+key, os.DirFS(v.dir+"/files/a-b")))
	v.touch()
}

// wantAnswersOfMinIO compares each version, and what each key may read, with what the real server has answered.
func (v *volume) wantAnswersOfMinIO() {
	text, err := os.ReadFile(v.dir + "/../answers.json")
	var answers map[string]any
	v.must(errors.Join(err, json.Unmarshal(text, &answers)))
	answers["files/file/below@null"] = []any{true, answers["hidden object"], map[string]any{}}
	for question, answer := range answers {
		if key, path, isRight := strings.Cut(question, " reads "); isRight {
			if got := v.do(key, "HEAD", path).Status; float64(got) != answer {
				v.Errorf("%s: got %d, want %v", question, got, answer)
			}
		}
		path, id, isVersion := strings.Cut(question, "@")
		if !isVersion {
			continue
		}
		r := v.do("admin", "GET", s3utils.EncodePath(path)+"?versionId="+id)
		want, isObject := answer.([]any)[1].(map[string]any)
		if !isObject {
			v.must(r.Expect(http.StatusMethodNotAllowed))
			continue
		}
		date, _ := http.ParseTime(r.Header.Get("Last-Modified"))
		if tags := len(answer.([]any)[2].(map[string]any)); tags > 0 {
			want["tags"] = fmt.Sprint(tags)
		}
		for name, got := range map[string]string{
			"sha256": fmt.Sprintf("%x", sha256.Sum256(r.Body)), "LastModified": date.Format(time.DateTime) + "+00:00",
			"ETag": r.Header.Get("ETag"), "ContentType": r.Header.Get("Content-Type"),
			"CacheControl": r.Header.Get("Cache-Control"), "tags": r.Header.Get("X-Amz-Tagging-Count"),
			"ObjectLockMode":            r.Header.Get("X-Amz-Object-Lock-Mode"),
			"ObjectLockLegalHoldStatus": r.Header.Get("X-Amz-Object-Lock-Legal-Hold"),
		} {
			if want, _ := want[name].(string); got != want {
				v.Errorf("%s of %s: got %q, want %q", name, question, got, want)
			}
		}
	}
}

func TestStartOnMinIOVolume(t *testing.T) {
	testenv.Medium(t)
	for _, release := range []string{miniovolume.Older, miniovolume.Newer} {
		t.Run(release, func(t *testing.T) {
			v := newVolume(t, release)
			before := v.filesOfMinIO()
			v.must(v.start("mini.s3g.default.buckets=empty"))
			v.wantAnswersOfMinIO()
			if after := v.filesOfMinIO(); !maps.Equal(before, after) {
				t.Errorf("MinIO's files have changed from %v to %v", before, after)
			}

			v.must(v.do("admin", "DELETE", "empty").Expect(204))
			v.touch()
			v.must(v.start())
			v.must(v.do("admin", "HEAD", "empty").Expect(404))

			_, command, _ := strings.Cut(v.note(), "remove them: ")
			v.must(os.WriteFile(v.dir+"/files/a/late.sql", nil, 0o600))
			v.must(exec.CommandContext(t.Context(), "sh", "-c", command).Run())
			v.must(os.Remove(v.dir + "/files/a/late.sql")) // the command has spared it
			v.must(exec.CommandContext(t.Context(), "sh", "-c", command).Run())
			if left := v.filesOfMinIO(); len(left) > 0 {
				t.Errorf("%q has left %v", command, left)
			}
			v.must(os.Mkdir(v.dir+"/new", 0o700))
			v.must(v.start())
			v.must(v.do("admin", "HEAD", "new").Expect(200))
			v.wantAnswersOfMinIO()
		})
	}
}

func TestDamageInAMinIOVolumeCanBeAccepted(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	parts, _ := filepath.Glob(v.dir + "/files/parts/*/part.9")
	v.must(os.WriteFile(parts[0], make([]byte, 109), 0o600))
	v.must(os.Truncate(v.dir+"/files/a-b/xl.meta", 100))
	var lines string
	v.onOutput = func(line string) {
		if strings.Contains(line, " object files/") {
			lines += line
		}
	}
	for _, file := range []string{"a-b/xl.meta", "part.9"} { // only the copying finds the second
		v.wantRefusal(acceptFile)
		if !strings.Contains(lines, file) {
			t.Fatalf("got %q, want %s in it", lines, file)
		}
		v.must(os.WriteFile(filepath.Join(v.dir, acceptFile), []byte(lines), 0o600))
	}
	v.must(v.start())
	v.must(v.do("admin", "GET", "files/parts").Expect(404))
	if note, want := v.note(), "of 2 items: object files/a-b, object files/parts."; !strings.Contains(note, want) {
		t.Errorf("got %q, want %q in it", note, want)
	}
}

func TestLongListOfRefusalsSaysThatItIsCut(t *testing.T) {
	v := newVolume(t, miniovolume.Newer)
	for i := range shownDifferences + 30 {
		v.must(os.Symlink("/etc", fmt.Sprint(v.dir, "/files/link", i)))
	}
	var last string
	v.onOutput = func(line string) { last = line }
	v.wantRefusal(acceptFile)
	if want := "and 30 more"; !strings.Contains(last, want) {
		t.Errorf("got %q, want %q in it", last, want)
	}
}

func TestMinIOVolumeIsRefusedBeforeCopying(t *testing.T) {
	v := newVolume(t, miniovolume.Newer)
	v.wantRefusal("for a copy of MinIO's objects", "mini.disk.capacity=20MB")
	for format, want := range map[string]string{"xl": "several drives", "fs": `format "fs"`} {
		v.must(os.WriteFile(v.dir+"/.minio.sys/format.json", []byte(`{"version":"1","format":"`+format+`"}`), 0o600))
		v.wantRefusal(want)
	}
	if made, _ := filepath.Glob(v.dir + "/" + convertedFolder + "*"); made != nil {
		t.Errorf("the refusals have left %v", made)
	}
}

func TestWritesOfMinIOAreNoticed(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	free, err := net.Listen("tcp", "127.0.0.1:0")
	v.must(err)
	v.address = free.Addr().String()
	v.must(free.Close())
	v.onOutput = func(line string) {
		if isAfterSurvey := strings.HasPrefix(line, "note on 1 unfinished upload"); isAfterSurvey {
			v.writeAsMinIO("during")
			statuses := map[string]int{"/minio/health/live": 200, "/minio/health/ready": 503, "/files/a-b": 503}
			for path, want := range statuses {
				if got := s3raw.StatusOf("http://" + v.address + path); got != want {
					t.Errorf("%s during the conversion: got %d, want %d", path, got, want)
				}
			}
		}
	}
	v.wantRefusal("stop MinIO, and start again")
	v.onOutput = func(string) {}
	v.must(v.start())
	v.must(v.do("admin", "GET", "files/during").Expect(200))

	v.writeAsMinIO("after")
	advice.Status{Problems: func() (all []*ompb.Problem, _ error) {
		status, err := v.store.Client().Status(t.Context())
		for _, p := range status.Problems {
			all = append(all, &ompb.Problem{Kind: p.Kind, Action: p.Action})
			if p.Kind == "minio-has-written" && strings.Contains(fmt.Sprint(status.Notes), "rm -rf") {
				t.Errorf("the status still advises a removal: %v", status.Notes)
			}
		}
		return all, err
	}}.Follow(t, advice.Quotes{"minio-has-written": "restart this server"}, func() {
		v.wantRefusal("delete " + v.dir + "/.mini-ozone/minio.json")
		v.must(os.Remove(v.dir + "/.mini-ozone/minio.json"))
		v.must(v.start())
	})
	v.must(v.do("admin", "GET", "files/after").Expect(404))
}

func TestOutdatedConversionIsNotServed(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	comparisons := 0
	v.onOutput = func(line string) { comparisons += strings.Count(line, "Comparing") }
	v.must(v.start())
	v.must(v.start())
	v.stop()
	v.touch()
	v.must(v.start())
	v.must(v.start())
	if comparisons != 1 {
		t.Errorf("got %d comparisons, want one, after the start of MinIO", comparisons)
	}

	v.stop()
	v.writeAsMinIO("later")
	dir, store := v.dir, filepath.Join(v.dir, convertedFolder)
	for _, v.dir = range []string{dir, store, dir} { // a refusal changes nothing, so it is repeated
		v.wantRefusal("rename " + store + " to .mini-ozone.old")
	}
	v.must(os.Rename(store, store+".old"))
	v.must(v.start())
	v.must(v.do("admin", "GET", "files/later").Expect(200))
}

// After "rm -rf DIR/*", which spares the hidden folders, the store is the only copy.
func TestAdviceAfterAPartialRemovalKeepsTheStore(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.must(v.start())
	v.must(os.RemoveAll(v.dir + "/files"))
	v.must(v.start())
	if note, want := v.note(), "only complete copy: keep it"; !strings.Contains(note, want) {
		t.Errorf("got %q, want %q in it", note, want)
	}
	v.must(os.RemoveAll(v.dir + "/.minio.sys"))
	v.must(v.start())
	v.wantAnswersOfMinIO()
}

func TestPlainFilesInAMinIOVolumeAreKept(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.must(os.WriteFile(v.dir+"/empty/.env", nil, 0o600))
	for i := range 6 {
		v.must(os.WriteFile(fmt.Sprint(v.dir, "/empty/dump", i), nil, 0o600))
	}
	v.must(v.start())
	inOrder := regexp.MustCompile(`only copy of 7 items: the plain file .*, and 2 more. .* is in (\S+)\. .*destroys.*rm -rf`)
	match := inOrder.FindStringSubmatch(v.note())
	if match == nil {
		t.Fatalf("got %q, want it to match %s", v.note(), inOrder)
	}
	list, err := os.ReadFile(match[1])
	v.must(err)
	if got := bytes.Count(list, []byte(`the plain file "empty/`)); got != 7 {
		t.Errorf("the list names %d files, want 7: %s", got, list)
	}
	v.must(os.WriteFile(v.dir+"/files/a/dump.sql", nil, 0o600))
	v.must(v.start())
	if note, want := v.note(), "destroys the added files"; !strings.Contains(note, want) {
		t.Errorf("got %q, want %q in it", note, want)
	}
}

func TestConversionDiscardsAnAttemptThatFillsTheDisk(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	parts, _ := filepath.Glob(v.dir + "/files/parts/*/part.9")
	good, err := os.ReadFile(parts[0])
	v.must(errors.Join(err, os.WriteFile(parts[0], make([]byte, len(good)), 0o600)))
	const capacity = "mini.disk.capacity=100MB"
	v.wantRefusal(acceptFile, capacity)
	v.must(os.WriteFile(parts[0], good, 0o600))
	v.must(os.WriteFile(filepath.Join(v.dir, unfinishedFolder, "dead bytes"), make([]byte, 80<<20), 0o600))
	v.must(v.start(capacity))
	v.wantAnswersOfMinIO()
}

// overwriteMeta writes over the description of a key, from where it has the given text, and corrects its checksum.
func (v *volume) overwriteMeta(key, at, replacement string) {
	path := filepath.Join(v.dir, "files", key, "xl.meta")
	file, err := os.ReadFile(path)
	v.must(err)
	copy(file[bytes.Index(file, []byte(at)):], replacement)
	const start = 13
	end := start + binary.BigEndian.Uint32(file[start-4:])
	binary.BigEndian.PutUint32(file[end+1:], uint32(xxhash.Sum64(file[start:end])))
	v.must(os.WriteFile(path, file, 0o600))
}

// replaceInSetting replaces a text by one of the same length in a small object of MinIO's own, and corrects the hash
// that precedes the content. The content begins with start.
func (v *volume) replaceInSetting(key, start, old, replacement string) {
	path := filepath.Join(v.dir, ".minio.sys", key, "xl.meta")
	file, err := os.ReadFile(path)
	v.must(err)
	begin := bytes.Index(file, []byte(start))
	content := file[begin:]
	copy(content[bytes.Index(content, []byte(old)):], replacement)
	hashKey, err := hex.DecodeString("4be734fa8e238acd263e83e6bb968552040f935da39f441497e09d1322de36a0")
	v.must(err)
	hash := highwayhash.Sum(content, hashKey)
	copy(file[begin-len(hash):], hash[:])
	v.must(os.WriteFile(path, file, 0o600))
}

func TestPassphraseOfAMinIOUserIsKept(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	const file = "config/iam/users/reader/identity.json"
	v.replaceInSetting(file, `{"version"`, "reader-example", "reader-exampl ")
	var lines string
	v.onOutput = func(line string) { lines += line }
	v.wantRefusal(acceptFile)
	if want := "no space at its ends"; !strings.Contains(lines, want) {
		t.Errorf("got %q, want %q in it", lines, want)
	}

	if size := dirsize.Of(filepath.Join(v.dir, unfinishedFolder, "datanode-1")); size > 1<<20 {
		t.Errorf("%d bytes were copied before the refusal", size)
	}

	const passphrase = "mein Paßwort!"
	v.replaceInSetting(file, `{"version"`, "reader-exampl ", passphrase)
	v.must(v.start())
	s3 := s3raw.New(v.store.Endpoint())
	s3.Sign = s3raw.SignAs("reader", passphrase)
	v.must(s3.Do(t.Context(), "HEAD", "/files/a-b", nil).Expect(200))
}

func TestMissingTargetIsRefusedBeforeCopying(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	// The notifications take the 257 bytes of the lifecycle rules.
	doc := "<NotificationConfiguration><QueueConfiguration><Event>s3:ObjectCreated:*</Event>" +
		"<Queue>arn:minio:sqs::OLD:webhook</Queue></QueueConfiguration></NotificationConfiguration>"
	v.replaceInSetting("buckets/files/.metadata.bin", "\x01\x00\x01\x00\xde", "NotificationConfigXML",
		fmt.Sprintf("NotificationConfigXML\xc5\x01\x01%-257s\xb2LifecycleConfigXML\xc4\x00", doc))
	v.wantRefusal(acceptFile)
	if made, _ := filepath.Glob(v.dir + "/" + unfinishedFolder); made != nil {
		t.Error("the refusal has come after the copying")
	}
	v.must(v.start("mini.om.notification.targets=OLD=file:" + filepath.Join(t.TempDir(), "events")))
	if got := v.do("admin", "GET", "files?notification").Body; !bytes.Contains(got, []byte("OLD:webhook")) {
		t.Errorf("got the notifications %s, want those of MinIO", got)
	}
}

func TestMinIOVolumeWithWrongDigests(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.overwriteMeta("a-b", "etag", "etag\xd9\x2000000000") // as after "minio server --no-compat"
	v.overwriteMeta("parts", "etag", "etag\xd9\x2200000000")
	v.overwriteMeta("packed-small.log", "\xbcx-minio-internal-inline",
		"\xb4x-minio-internal-crc\xc4\x0c\x08wrong-crc32")
	v.must(v.start())
	for _, key := range []string{"files/a-b", "files/parts"} {
		if etag := v.do("admin", "GET", key).ETag(); !strings.HasPrefix(etag, "00000000") {
			t.Errorf("%s has the ETag %q, want MinIO's", key, etag)
		}
	}
	v.must(v.do("admin", "GET", "files/packed-small.log").Expect(200))
}

func TestSurveyFindsOddMetadata(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.must(os.CopyFS(v.dir+"/files/tagged", os.DirFS(v.dir+"/files/headers")))
	v.overwriteMeta("tagged", "a=b&c", "aws:c")
	v.overwriteMeta("a-b", "MTime", "MTime\xd3\x70")
	v.overwriteMeta("checksum", "binary/", "\x01")
	v.overwriteMeta("headers", "X-Amz-Meta-", "X-Minio-Meta-")
	v.overwriteMeta("headers", "attachment", " attach\nme")
	var lines string
	v.onOutput = func(line string) { lines += line }
	v.wantRefusal(acceptFile)
	for _, want := range []string{"System tags", "check the clock", "HTTP cannot carry", "x-minio-meta"} {
		if !strings.Contains(lines, want) {
			t.Errorf("got %q, want %q in it", lines, want)
		}
	}
	if made, _ := filepath.Glob(v.dir + "/" + unfinishedFolder); made != nil {
		t.Error("the refusal has come after the copying")
	}
	v.must(os.WriteFile(filepath.Join(v.dir, acceptFile), []byte(lines), 0o600))
	v.must(v.start())
	if got := v.do("admin", "GET", "files/headers").Header.Get("Content-Disposition"); got != "attach me" {
		t.Errorf("got the disposition %q, want it as MinIO serves it", got)
	}
	if note := v.note(); !strings.Contains(note, "metadata of object files/headers") {
		t.Errorf("got %q, want it to name the lost metadata", note)
	}
}

func TestConversionInOpenModeNeedsNoPassword(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.must(v.start("ozone.security.enabled=false", accessKeySetting+"=", secretKeySetting+"="))
}

// MinIO itself ignores such keys and statements, so they must not keep the store from starting.
func TestWhatHasNoEffectOnMinIOIsOnlyNoted(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.root = "other"
	v.replaceInSetting("buckets/files/.metadata.bin", "\x01\x00\x01\x00\xde", `"AWS":["*"]`, `"AWS":["u"]`)
	v.must(v.start())
	for _, want := range []string{"access key ", "(for certain users)"} {
		if note := v.note(); !strings.Contains(note, want) {
			t.Errorf("got %q, want %q in it", note, want)
		}
	}
}

func TestRecordOfAnEarlierBuildIsReplacedOnlyIfItMatches(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.must(v.start())
	store := filepath.Join(v.dir, convertedFolder)
	current, err := readConversion(store)
	v.must(err)
	writeRecord := func(fingerprint uint64) {
		v.stop()
		v.must(os.WriteFile(filepath.Join(store, recordFile), fmt.Appendf(nil, `{"Fingerprint":%d}`, fingerprint), 0o600))
	}

	writeRecord(current.FormerFingerprint + 1)
	v.wantRefusal("have changed since their conversion")
	if got, _ := readConversion(store); got.Fingerprint != 0 {
		t.Error("a record that does not match was replaced")
	}

	writeRecord(current.FormerFingerprint)
	v.must(v.start())
	v.note()
	if got, _ := readConversion(store); got.Fingerprint != current.Fingerprint {
		t.Errorf("the record has the fingerprint %d, want %d", got.Fingerprint, current.Fingerprint)
	}
}

func TestFreeingWhatIsAskedForLeavesRoomForUploads(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	var lines string
	v.onOutput = func(line string) { lines += line }
	for megabytes := 20; ; megabytes++ {
		err := v.start(fmt.Sprint("mini.disk.capacity=", megabytes, "MB"))
		if !strings.Contains(fmt.Sprint(err), "free that much") {
			v.must(err)
			break
		}
	}
	s3 := s3raw.New(v.store.Endpoint())
	s3.Sign = s3raw.SignAs("admin", "admin-example")
	s3.MustPut(t, "/files/new", make([]byte, 1<<20))
	if !strings.Contains(lines, ".mini-ozone.new") {
		t.Errorf("no line names the hidden copy: %s", lines)
	}
}

// A script that repeats its settings at each start of MinIO changes only their dates.
func TestRepeatedSettingsAreNoWritesOfMinIO(t *testing.T) {
	testenv.Medium(t)
	v := newVolume(t, miniovolume.Newer)
	v.must(v.start())
	v.replaceInSetting("config/iam/users/reader/identity.json", `{"version"`, `"updatedAt":"20`, `"updatedAt":"21`)
	v.replaceInSetting("buckets/files/.metadata.bin", "\x01\x00\x01\x00\xde",
		"PolicyConfigUpdatedAt\xc7\x0c\x05", "PolicyConfigUpdatedAt\xc7\x0c\x05\x00\x00\x00\x01")
	v.must(v.start())
	v.note()
}
